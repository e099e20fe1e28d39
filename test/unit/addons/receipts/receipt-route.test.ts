import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { PriceDayProof } from '../../../../src/protocol/days/day-proof.ts'
import type { SignedVersion } from '../../../../src/protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import type { Attestation, Round, StatementId } from '../../../../src/protocol/statement.ts'
import { getVerdict } from '../../../helpers/addons/receipts/check-files.ts'
import { VERSION } from '../../../helpers/addons/receipts/price-files.ts'
import { proveByDay } from '../../../helpers/protocol/signed-days.ts'
import { alice, attest, bob, carol, dave, price, statement, testSigner } from '../../../helpers/protocol/statements.ts'
import { createCommittedRow, startApi } from '../../../helpers/api/test-api.ts'
import { firstVersion, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'

interface StoredData {
  readonly attestation?: Attestation
  readonly excluded?: boolean
  readonly signedDay?: PriceDayProof
  readonly versions?: readonly SignedVersion[]
}

const SIGNERS = [alice, bob, carol]
const SIGNED = attest(statement(), ...SIGNERS)

async function requestReceipt(t: TestContext, data: StoredData) {
  const { attestation = SIGNED, excluded = false, signedDay, versions = [] } = data
  const { request, table, node } = await startApi(t)
  table.rows = [createCommittedRow(0, { attestation, excluded })]
  table.findDayProof = async () => signedDay
  node.chain = versions
  // A receipt with this stored version would be invalid.
  table.listVersions = async () => [toSignedVersionJson(signVersion(VERSION.version, [dave]))]
  return request(`/v1/prices/${attestation.id}/receipt`)
}

describe('/v1/prices/{id}/receipt', () => {
  it('returns a valid receipt for every kind of honest row', async (t) => {
    const successors = [dave, testSigner(5), testSigner(6)]
    const members = successors.map(({ address }) => ({ signer: address, name: '' }))
    const replacement = { members, firstRound: SIGNED.statement.round + 1 }
    const repeated = { ...replacement, number: 3, firstRound: replacement.firstRound + 1 }
    const others = ['a', 'b'].map((digit) => `0x${digit.repeat(64)}` as StatementId)
    const cases: Readonly<Record<string, StoredData>> = {
      'no signed day and no versions, as in release 0.1': {},
      'a single signer of an open network': { attestation: attest(statement(), alice) },
      disputed: { excluded: true },
      'disputed after its day was signed': { excluded: true, signedDay: proveByDay(SIGNED) },
      proposal: { signedDay: proveByDay(SIGNED, { others }) },
      'former signers': {
        signedDay: proveByDay(SIGNED, { laterSigners: successors }),
        versions: [VERSION, nextVersion(VERSION, replacement, SIGNERS)],
      },
      'a change of members that was repeated': {
        versions: [VERSION, nextVersion(VERSION, repeated, SIGNERS)],
      },
      'a name with a character of a later version of Unicode': {
        versions: [firstVersion(SIGNERS.map((signer) => [signer, 'oslo \u{3FFFD}']))],
      },
      'older than the first version of a statically configured network': {
        versions: [signVersion({ ...VERSION.version, firstRound: replacement.firstRound as Round }, SIGNERS)],
      },
    }
    for (const [name, data] of Object.entries(cases)) {
      const { status, body } = await requestReceipt(t, data)
      assert.equal(status, 200, `${name}: ${body}`)
      assert.equal(await getVerdict(body), 'valid', name)
    }
  })

  it('tells a CDN not to change the receipt', async (t) => {
    const { headers } = await requestReceipt(t, {})
    assert.equal(headers['cache-control'], 'no-store, no-transform')
  })

  it('returns 409 with the cause if the stored data is corrupt', async (t) => {
    const other = attest(statement({ price: price('4000') }), ...SIGNERS)
    const cases: readonly (readonly [StoredData, cause: RegExp])[] = [
      [{ attestation: { ...SIGNED, statement: other.statement } }, /is not what was signed/],
      [{ attestation: { ...SIGNED, signatures: other.signatures } }, /signatures/],
      [{ signedDay: proveByDay(other) }, /record/],
      [{ versions: [signVersion(VERSION.version, [alice])] }, /member list/],
    ]
    for (const [data, cause] of cases) {
      const { status, body } = await requestReceipt(t, data)
      assert.equal(status, 409)
      assert.match(body, cause)
      assert.match(body, /gossip-price verify/)
    }
  })
})
