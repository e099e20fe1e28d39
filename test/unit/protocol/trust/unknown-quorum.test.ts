// raised-quorum.test.ts covers the rounds before a network's first version, with every verifier.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkFile } from '../../../../src/addons/receipts/check-file.ts'
import type { CheckPageNetwork } from '../../../../src/addons/receipts/check-page.ts'
import { createBuiltInTrust } from '../../../../src/addons/receipts/page/trust.ts'
import { createClosesPage, createReceipt } from '../../../../src/addons/receipts/write-file.ts'
import { toProvedPriceJson } from '../../../../src/api/formats/price-json.ts'
import { toReportedRules, verifyRow } from '../../../../src/api/web/dashboard/verification/verify-row.ts'
import type { ProvedPrice } from '../../../../src/api/web/site/api-types.ts'
import { type ResolvedPin, toTrustSettings } from '../../../../src/api/web/site/resolve-pin.ts'
import { hasEarlierRowBelowQuorum } from '../../../../src/cli/commands/verify/verify-earlier-quorum.ts'
import type { InvalidRow } from '../../../../src/db/verify/validate-row.ts'
import type { RawRow } from '../../../../src/db/write/raw-row.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { formatPrice } from '../../../../src/protocol/price.ts'
import { parseReportedSigners } from '../../../../src/protocol/signer-set.ts'
import { type Attestation, listSignatures } from '../../../../src/protocol/statement.ts'
import { createTrust, trustVersions } from '../../../../src/protocol/trust/trust.ts'
import { check } from '../../../helpers/addons/receipts/check-files.ts'
import { RAISED_CHAIN } from '../../../helpers/protocol/raised-quorum.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  alice,
  attest,
  bob,
  carol,
  dave,
  statement,
  testSigner,
} from '../../../helpers/protocol/statements.ts'

const network = 'test-network'
const FOUR = [alice, bob, carol, dave].map(({ address }) => address)
const close = statement({ observedAt: OBSERVED_AT + DAY_MS - INTERVAL_MS })
const sign = (...signers: readonly TestSigner[]): Attestation => attest(close, ...signers)

function toRow(attestation: Attestation): ProvedPrice {
  const row = toProvedPriceJson({ attestation, excluded: false, lastSignedAtMs: 0, createdAtMs: 0 })
  return JSON.parse(JSON.stringify(row))
}

/** Writes one day for each price. The first is `close`'s day. */
function writeCloses(...prices: readonly Attestation[]): string {
  const days = prices.map(({ statement: signed, signatures }, index) => ({
    day: (OBSERVED_AT / DAY_MS + index) as DayNumber,
    close: { ...signed, price: formatPrice(signed.price) },
    signatures: listSignatures(signatures),
  }))
  return createClosesPage({ network, pair: close.pair, signed: [], days }, { nowMs: 0 })
}

/** Checks a file on the Check page of a statically configured network with a quorum of 3. */
async function checkOnPage(text: string, signers: readonly string[]): Promise<string> {
  const page = { network, client: { network, signers, minimum: 3, intervalMs: INTERVAL_MS } }
  const { resolveTrust } = createBuiltInTrust(page as unknown as CheckPageNetwork)
  const result = await checkFile(text, { resolveTrust, timestampTrust: { subtle: crypto.subtle, roots: [] } })
  return result.status === 'invalid' && result.mayBeGenuine === true ? 'not-checked' : result.status
}

function checkOnDashboard(row: ProvedPrice, signers: readonly string[] | null): string {
  const getRules = toReportedRules({ network, signers, minimumSigners: 3, intervalMs: INTERVAL_MS })
  const { invalidReason, unmetQuorum } = verifyRow(row, getRules)
  if (invalidReason !== undefined) return 'invalid'
  return unmetQuorum === undefined ? 'valid' : 'not-checked'
}

describe("a price below a static network's present quorum", () => {
  const grown = [alice.address, ...FOUR.slice(1).map((address) => `${address}@${close.round + 1}-`)]
  const cases = [
    ['two signers', sign(alice, bob), FOUR, 'not-checked'],
    ['two signers and an unlisted key', sign(alice, bob, testSigner(9)), FOUR, 'not-checked'],
    ['one key, which may be stolen', sign(alice), FOUR, 'invalid'],
    ['the only signer of that time', sign(alice), grown, 'not-checked'],
    ['two signers, but not its proposer', sign(bob, carol), FOUR, 'invalid'],
    ['a quorum', sign(alice, bob, carol), FOUR, 'valid'],
  ] as const
  for (const [name, price, signers, verdict] of cases) {
    it(`is ${verdict} in a row and in every file, if it is signed by ${name}`, async () => {
      const verdicts = [
        checkOnDashboard(toRow(price), signers),
        await checkOnPage(JSON.stringify(toRow(price)), signers),
        await checkOnPage(createReceipt(price, { disputed: false }), signers),
        await checkOnPage(writeCloses(price), signers),
      ]
      assert.deepEqual(verdicts, [verdict, verdict, verdict, verdict])
    })
  }

  it('is invalid if one of its signatures is corrupt', async () => {
    const row = toRow(sign(alice, bob))
    const corrupt = { signer: carol.address, signature: row.proof.signatures[0]?.signature ?? assert.fail() }
    const edited = { ...row, proof: { ...row.proof, signatures: [...row.proof.signatures, corrupt] } } as ProvedPrice
    assert.equal(checkOnDashboard(edited, FOUR), 'invalid')
    assert.equal(await checkOnPage(JSON.stringify(edited), FOUR), 'invalid')
  })

  it('does not excuse a forged price in the same file', async () => {
    const forged = attest(statement({ observedAt: close.observedAt + DAY_MS }), alice)
    assert.equal(await checkOnPage(writeCloses(sign(alice, bob), forged), FOUR), 'invalid')
  })

  it('is not checked with one signature in an open network, where anybody can make more', () => {
    assert.equal(checkOnDashboard(toRow(sign(alice)), null), 'not-checked')
  })

  it("is not checked with the network's fingerprint, but invalid for a reader who has chosen that quorum", async () => {
    const signers = parseReportedSigners(FOUR)
    const newestSettings = { network, signers, minimumSigners: 3, intervalMs: INTERVAL_MS }
    const pinned = toTrustSettings({ chain: [], newestSettings } as unknown as ResolvedPin)
    const receipt = createReceipt(sign(alice, bob), { disputed: false })
    assert.partialDeepStrictEqual(await check(receipt, pinned), { status: 'invalid', mayBeGenuine: true })
    const chosen = { signers: signers.entries, minimumSigners: 3 }
    assert.partialDeepStrictEqual(await check(receipt, chosen), { status: 'invalid', mayBeGenuine: false })
  })
})

describe('the rows that the repair script spares', () => {
  const trusted = trustVersions(RAISED_CHAIN)
  const { firstRound } = RAISED_CHAIN[0]?.version ?? assert.fail()

  function isSpared(round: number, signerCount: number, ...codes: readonly string[]): boolean {
    const row = { place: '(0,1)', round: String(round), signerCount: String(signerCount) } as RawRow
    const invalidRow = { row, faults: codes.map((code) => ({ code, message: '' })) } as unknown as InvalidRow
    return hasEarlierRowBelowQuorum([invalidRow], [row], trusted)
  }

  it('include one from before the first version with so few signatures that a receipt is called invalid', () => {
    const { lowestLikelyQuorum = 0 } = createTrust(trusted).at((firstRound - 1) as typeof firstRound)
    assert.ok(lowestLikelyQuorum > 1)
    assert.equal(isSpared(firstRound - 1, 1, 'below-threshold'), true)
    assert.equal(isSpared(firstRound - 1, lowestLikelyQuorum, 'below-threshold'), true)
  })

  it('include none with a signed quorum, or with another problem', () => {
    assert.equal(isSpared(firstRound, 2, 'below-threshold'), false)
    assert.equal(isSpared(firstRound - 1, 2, 'below-threshold', 'wrong-id'), false)
  })
})
