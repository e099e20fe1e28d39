import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type ReportedSettings,
  type RowResult,
  type RowToVerify,
  computePinnedRules,
  toReportedRules,
  verifyRow,
} from '../../../../../../src/api/web/dashboard/verification/verify-row.ts'
import type { ProvedPrice } from '../../../../../../src/api/web/site/api-types.ts'
import { isErr, unwrap } from '../../../../../../src/lib/result.ts'
import { toSignedVersionJson } from '../../../../../../src/protocol/members/version-json.ts'
import { type Price, formatPrice } from '../../../../../../src/protocol/price.ts'
import { ANYONE } from '../../../../../../src/protocol/signer-set.ts'
import type { Round } from '../../../../../../src/protocol/statement.ts'
import {
  createExcessSuccessors,
  firstVersion,
  nextVersion,
} from '../../../../../helpers/agreements/members/version-chains.ts'
import { SampleNetwork } from '../../../../../helpers/browser/sample-network.ts'
import { readRepositoryFile } from '../../../../../helpers/documents.ts'
import { INTERVAL_MS, alice, bob, carol } from '../../../../../helpers/protocol/statements.ts'

const VECTORS = 'test/vectors/signed-days.json'
const sample = new SampleNetwork({ rounds: 2 })
const settings = {
  network: sample.network,
  signers: sample.members.map(({ address }) => address),
  minimumSigners: 3,
  intervalMs: INTERVAL_MS,
}
const validRow = getProvedRow(0)
const otherRow = getProvedRow(1)

describe('row verification in the browser', () => {
  it('accepts a valid row, and counts its signers', () => {
    assert.deepEqual(verify(validRow, settings), {
      signers: validRow.signers,
      role: undefined,
      needsRecord: false,
      note: undefined,
    })
  })

  const changes: Readonly<Record<string, Partial<ProvedPrice>>> = {
    price: { price: '3999.5' },
    pair: { pair: 'BTC-USD' },
    network: { network: 'another' },
    source: { source: 'another' },
    round: { round: validRow.round + 1 },
    'time of observation': { observedTime: new Date(Date.parse(validRow.observedTime) + 1).toISOString() },
    proposer: { proposer: otherRow.proposer },
    id: { id: otherRow.id },
  }
  for (const [field, change] of Object.entries(changes))
    it(`rejects a row whose ${field} was changed`, () => {
      assertInvalid(verify({ ...validRow, ...change }, settings), /not what was signed/)
    })

  it('does not count invalid signatures', () => {
    const { signatures } = validRow.proof
    const other = signatures.find(({ signer }) => signer !== validRow.proposer)
    assert.ok(other)
    const swapped = signatures.map(({ signer }) => ({ signer, signature: other.signature }))
    const result = verify(withSignatures(swapped), { ...settings, minimumSigners: 1 })
    assertInvalid(result, /proposer/)
    assertInvalid(verify(withSignatures(swapped), settings), /^It is signed by 1 trusted signer, but needs 3\.$/)
  })

  it("counts the signatures of a row below today's quorum, and rejects it only if the members have signed that quorum", () => {
    const coSigner = validRow.signers.find((signer) => signer !== validRow.proposer)
    const kept = validRow.proof.signatures.filter(({ signer }) => signer === validRow.proposer || signer === coSigner)
    const signers = kept.map(({ signer }) => signer)
    assert.deepEqual(verify(withSignatures(kept), settings), { signers, unmetQuorum: 3 })
    assertInvalid(
      verifyRow(withSignatures(kept), () => ({ signers: ANYONE, minimumSigners: 3 })),
      /^It is signed by 2 trusted signers, but needs 3\.$/,
    )
  })

  it('does not count signers outside the signer set', () => {
    const other = validRow.signers.find((signer) => signer !== validRow.proposer)
    const signers = settings.signers.filter((signer) => signer !== other)
    const { invalidReason, signers: counted } = verify(validRow, { ...settings, signers, minimumSigners: 2 })
    assert.deepEqual([invalidReason, counted], [undefined, validRow.signers.filter((signer) => signer !== other)])
    assertInvalid(verify(validRow, { ...settings, signers: [] }), /^It is signed by 0 trusted signers,/)
    assert.equal(verify(validRow, { ...settings, signers: null }).invalidReason, undefined)
  })

  it('respects the range of rounds in which a signer is in the set', () => {
    for (const range of [`${validRow.round}-`, `-${validRow.round}`, `0-${validRow.round}`])
      assert.equal(verifyWithRounds(range).invalidReason, undefined, range)
    for (const range of [`${validRow.round + 1}-`, `-${validRow.round - 1}`])
      assertInvalid(verifyWithRounds(range), /^It is signed by 0 trusted signers,/)
  })

  it('rejects a row from another network, even with valid signatures', () => {
    assertInvalid(verify(validRow, { ...settings, network: 'another' }), /test-network.* another/)
  })

  it('rejects a row whose proposer has not signed', () => {
    const kept = validRow.proof.signatures.filter(({ signer }) => signer !== validRow.proposer)
    assertInvalid(verify(withSignatures(kept), { ...settings, minimumSigners: 1 }), /proposer/)
  })

  it('counts each signer only once', () => {
    const [first] = validRow.proof.signatures
    assert.ok(first)
    const { signers } = verify(withSignatures([...validRow.proof.signatures, first]), settings)
    assert.deepEqual(signers, validRow.signers)
  })

  it('rejects a price with more than 18 decimals', () => {
    const [, fraction = ''] = validRow.price.split('.')
    assertInvalid(
      verify({ ...validRow, price: `${validRow.price}${'0'.repeat(18 - fraction.length)}1` }, settings),
      /price is invalid/,
    )
  })

  it('rejects a row whose round does not match its observation time', () => {
    assertInvalid(verify(validRow, { ...settings, intervalMs: 60_000 }), / round /)
  })

  it('rejects malformed rows without throwing', () => {
    const malformed: readonly Partial<Record<keyof ProvedPrice, unknown>>[] = [
      { price: '1e9' },
      { price: '<img src=x onerror=alert(1)>' },
      { price: '1.0000000000000000001' },
      { round: -1 },
      { round: 1.5 },
      { observedTime: 'yesterday' },
      { proposer: 'me' },
      { proof: undefined },
      { proof: { typedData: null, signatures: [{}] } },
      { proof: { ...validRow.proof, signatures: [{ signer: null, signature: 7 }] } },
    ]
    for (const change of malformed) {
      assertInvalid(verify({ ...validRow, ...change } as ProvedPrice, settings), /^\w.*\.$/)
    }
  })
})

describe('a row of a signed day', () => {
  const world = new SampleNetwork({ rounds: 150, nodes: 9 })
  const present = world.members.slice(6)
  const { pair, round } = world.table.rows.at(-1)?.attestation.statement ?? assert.fail()
  const { id } = world.getRound(pair, round)
  const ofRound = world.table.rows.filter(({ attestation: { statement } }) => statement.round === round)
  const [price, other] = [true, false].map((isPrice) =>
    ofRound.find(({ attestation }) => (attestation.id === id) === isPrice),
  )
  assert.ok(price && other)
  const own = { ...settings, signers: world.members.map(({ address }) => address) }
  const later = { ...settings, signers: present.map(({ address }) => address) }

  it('shows whether it is the price of its round', () => {
    world.signDays()
    assert.equal(verify(world.toProvedPrice(price), own).role, 'price')
    assert.equal(verify(world.toProvedPrice(other), own).role, 'proposal')
    assertInvalid(verify({ ...world.toProvedPrice(other), isPriceOfRound: true }, own), /different price/)
  })

  it('is valid after its signers have left, if the current signers have signed the day', () => {
    assertInvalid(verify(sample.toProvedPrice(price), later), /^It is signed by \d trusted signers?, but needs 3/)
    world.signDays(present)
    const { invalidReason, role, needsRecord } = verify(world.toProvedPrice(price), later)
    assert.deepEqual([invalidReason, role, needsRecord], [undefined, 'price', true])
  })

  it('counts the same record signatures as all other verifiers', () => {
    const { signers, minimum, interval: intervalMs, signatures, proof } = JSON.parse(readRepositoryFile(VECTORS))
    const [{ observedAt, ...signed }] = proof.prices
    const row = {
      ...signed,
      network: 'vectors',
      price: formatPrice(BigInt(signed.price) as Price),
      round: Number(signed.round),
    }
    const observedTime = new Date(Number(observedAt)).toISOString()
    for (const { what, minimum: minimumSigners = minimum, signatures: listed, valid } of signatures.cases) {
      const signedDay = { ...proof.signedDay, signed: { record: signatures.record, signatures: listed } }
      const { role } = verify(
        { ...row, observedTime, proof: { signatures: [], signedDay } },
        { network: 'vectors', signers, minimumSigners, intervalMs },
      )
      assert.equal(role, valid ? 'price' : undefined, what)
    }
  })

  it('is invalid if its record is invalid', () => {
    world.signDays()
    const row = world.toProvedPrice(price)
    const signedDay = { ...(row.proof.signedDay ?? assert.fail()), path: [] }
    assertInvalid(verify({ ...row, proof: { ...row.proof, signedDay } }, own), /record/)
  })
})

function verify(row: RowToVerify, reported: ReportedSettings): RowResult {
  return verifyRow(row, toReportedRules(reported))
}

function verifyWithRounds(range: string): RowResult {
  return verify(validRow, { ...settings, signers: settings.signers.map((signer) => `${signer}@${range}`) })
}

function getProvedRow(at: number): ProvedPrice {
  return sample.toProvedPrice(sample.table.rows[at] ?? assert.fail())
}

function withSignatures(signatures: ProvedPrice['proof']['signatures']): ProvedPrice {
  return { ...validRow, proof: { ...validRow.proof, signatures } }
}

function assertInvalid(result: RowResult, reason: RegExp): void {
  assert.match(result.invalidReason ?? '', reason)
}

describe('network versions that the dashboard verifies against a pinned version', () => {
  const signers = [alice, bob, carol]
  const first = firstVersion(signers.map((signer) => [signer, '']))
  const second = nextVersion(first, { quietPeriod: 10_000, firstRound: 10 }, signers)
  const other = nextVersion(first, { minimum: 1, firstRound: 10 }, signers)
  const versions = [first, second, other].map(toSignedVersionJson)

  it('are limited in number, so that a node cannot keep the browser busy', () => {
    const { verifiedVersions } = unwrap(
      computePinnedRules({ network: sample.describe(), ...createExcessSuccessors(), knownVersions: [] }),
    )
    assert.equal(verifiedVersions.length, 1)
  })

  it('are rejected if they conflict, unless this browser has already verified one of them', () => {
    const refused = computePinnedRules({ network: sample.describe(), pin: first.id, versions, knownVersions: [] })
    assert.ok(isErr(refused))
    assert.match(refused.error, /contradict .* newer version/)

    const before = unwrap(
      computePinnedRules({
        network: sample.describe(),
        pin: first.id,
        versions: versions.slice(0, 2),
        knownVersions: [],
      }),
    )
    const { getRules, verifiedVersions } = unwrap(
      computePinnedRules({
        network: sample.describe(),
        pin: first.id,
        versions,
        knownVersions: before.verifiedVersions,
      }),
    )
    assert.deepEqual(verifiedVersions, before.verifiedVersions)
    assert.equal(getRules(10 as Round).minimumSigners, 3)
  })
})
