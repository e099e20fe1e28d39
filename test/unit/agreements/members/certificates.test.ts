import assert from 'node:assert/strict'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  type Certificate,
  withCertificate,
  checkCertificate,
  rebaseCertificate,
} from '../../../../src/agreements/members/certificates.ts'
import { NetworkAgreement } from '../../../../src/agreements/members/network-agreement.ts'
import { NextVersion } from '../../../../src/agreements/members/next-version.ts'
import { readNetwork, writeNetwork } from '../../../../src/agreements/members/saved-network.ts'
import { getChangeId, getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import type { SignedVersion, VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import {
  AttackedDrivers,
  FIRST,
  HONEST,
  REMOVAL,
  approveAsDave,
} from '../../../helpers/agreements/members/attacked-drivers.ts'
import { alice, bob, dave, testCurve, testSigner } from '../../../helpers/protocol/statements.ts'
import { createApproval, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'

const [second, repeat] = [2, 3].map((number) =>
  nextVersion(FIRST, { deviation: 9, number, firstRound: number }, HONEST),
) as [SignedVersion, SignedVersion]

function certify(parent: SignedVersion, { number = 5, deviation = 1 } = {}): Certificate {
  const change = { ...getVersionChange(parent.version), deviation }
  const approvals = HONEST.map((signer) => createApproval(signer, { parent, change, number }))
  return { ...nextVersion(parent, { ...change, number, firstRound: 100 }, []), approvals, ancestors: [] }
}

function check(certificate: Certificate, chain: VersionChain): Certificate | undefined {
  return checkCertificate(certificate, chain, new NextVersion({ root: { kind: 'version', id: FIRST.id } }, chain))
}

test('a certificate only counts for its position in the chain, and with enough approvals', () => {
  const valid = certify(second)
  const third = nextVersion(second, { deviation: 8, firstRound: 50 }, HONEST)
  const rival = nextVersion(FIRST, { deviation: 8, firstRound: 50 }, HONEST)
  assert.deepEqual(check(valid, [FIRST, second]), valid)
  const invalid: Record<string, Certificate> = {
    'too few approvals': { ...valid, approvals: valid.approvals.slice(1) },
    'another network': { ...valid, ...signVersion({ ...valid.version, network: 'other' }, []) },
    'an earlier position': certify(FIRST),
    'an earlier position, with its ancestors': { ...certify(FIRST), ancestors: [FIRST.version] },
    'a later position': { ...certify(third), ancestors: [third.version] },
    'a later position, with all ancestors': { ...certify(third), ancestors: [second.version, third.version] },
    'a parent with another change': { ...certify(rival), ancestors: [rival.version] },
    'a repeated parent that is not included': certify(repeat),
  }
  for (const [name, certificate] of Object.entries(invalid))
    assert.equal(check(certificate, [FIRST, second]), undefined, name)
})

test('a certificate is kept without the signatures and approvals that prove nothing', () => {
  const valid = certify(second)
  const change = getVersionChange(valid.version)
  const stranger = testSigner(9)
  const padded = {
    ...valid,
    ...signVersion(valid.version, [alice, stranger]),
    approvals: [
      createApproval(stranger, { parent: second, change }),
      ...valid.approvals,
      createApproval(dave, { parent: second, change, number: 6 }),
    ],
  }
  assert.deepEqual(check(padded, [FIRST, second]), { ...valid, ...signVersion(valid.version, [alice]) })
})

test('a certificate stays valid when its parent is replaced by a repeat', () => {
  const rebased = rebaseCertificate(certify(second), [FIRST, second], [FIRST, repeat])
  assert.deepEqual(check(rebased, [FIRST, repeat])?.ancestors, [second.version])
  assert.deepEqual(check(rebased, [FIRST, second])?.ancestors, [])
})

test('the latest certificates of two different changes are kept', () => {
  let kept: readonly Certificate[] = []
  for (const [number, deviation] of [
    [5, 1],
    [6, 2],
    [8, 3],
    [9, 3],
    [7, 3],
    [4, 4],
  ]) {
    kept = withCertificate(kept, certify(second, { number, deviation }))
  }
  assert.deepEqual(
    kept.map(({ version }) => version.number),
    [9, 6],
  )
})

test('network.json keeps certificates, and a file of release 0.5 keeps its lock', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'certificates-'))
  t.after(() => rm(directory, { recursive: true }))
  const network = new AttackedDrivers()
  await network.approve(REMOVAL, alice, bob)
  await network.send(bob, { approvals: [approveAsDave(network.getDisk(bob).decisions.approval ?? assert.fail())] })
  const { decisions } = network.getDisk(bob)
  assert.equal(decisions.certificates?.length, 1)
  await writeNetwork(directory, network.getDisk(bob))
  assert.deepEqual((await readNetwork(testCurve, directory))?.decisions, decisions)

  const file = join(directory, 'network.json')
  const { change, approval, signed } = decisions
  const json = JSON.parse(await readFile(file, 'utf8'))
  await writeFile(file, JSON.stringify({ ...json, decisions: { change, approval, signed } }))
  const saved = (await readNetwork(testCurve, directory)) ?? assert.fail()
  const { lock } = new NetworkAgreement({ ...saved, localSigner: bob.address })
  assert.deepEqual(lock, { signedNumber: signed?.number, signedChange: getChangeId(REMOVAL) })
})

test("a certificate's ancestors must link to the chain and to each other", () => {
  const unlinked = signVersion({ ...repeat.version, parent: second.id }, [])
  assert.equal(check({ ...certify(unlinked), ancestors: [unlinked.version] }, [FIRST, second]), undefined)

  const [third, repeatedThird] = [second, repeat].map((parent) =>
    nextVersion(parent, { deviation: 8, firstRound: 50 }, HONEST),
  ) as [SignedVersion, SignedVersion]
  const certificate = { ...certify(repeatedThird), ancestors: [repeat.version, repeatedThird.version] }
  assert.deepEqual(check(certificate, [FIRST, second, third]), certificate)
})
