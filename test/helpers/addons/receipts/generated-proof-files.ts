import assert from 'node:assert/strict'
import { DAY_MS, listZoneOffsets } from '../../../../src/lib/time.ts'
import { isMemberName } from '../../../../src/protocol/members/network-version.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import type { MomentsProof } from '../../../../src/protocol/proofs/verify-moments.ts'
import { listSignatures } from '../../../../src/protocol/statement.ts'
import { comparePage } from '../../../../src/addons/receipts/compare-page.ts'
import { createClosesPage, createMomentsPage, createReceipt } from '../../../../src/addons/receipts/write-file.ts'
import { getVerdict } from './check-files.ts'
import * as fc from '../../fast-check.ts'
import { proveCloses, proveWholeDays } from './price-files.ts'
import { proveByDay } from '../../protocol/signed-days.ts'
import { alice, attest, bob, carol, statement } from '../../protocol/statements.ts'
import { HOSTILE_NAMES, firstVersion } from '../../agreements/members/version-chains.ts'

const SIGNERS = [alice, bob, carol]
const TRICKY_NAMES = [
  'Müller GmbH & Co. KG',
  'Acme Pte. Ltd.',
  'a  b\u00a0c',
  '</script><!--',
  '$& $1',
  'a id="price">4<',
]

const memberName = fc.oneof(
  fc.constantFrom('', ...TRICKY_NAMES, ...Object.values(HOSTILE_NAMES)),
  fc.string({ maxLength: 40 }).filter(isMemberName),
  fc.string({ unit: 'binary', maxLength: 3 }).filter(isMemberName),
)
const memberList = fc.array(memberName, { minLength: 3, maxLength: 3 }).map((names) => {
  return [toSignedVersionJson(firstVersion(SIGNERS.map((signer, index) => [signer, names[index] ?? ''])))]
})
const time = fc.integer({ min: Date.UTC(2020, 0), max: Date.UTC(2036, 0) })

const receipt = fc
  .record({
    versions: memberList,
    observedAt: time,
    price: fc.bigInt({ min: 1n, max: 10n ** 30n }).map((value) => value as Price),
    source: fc.constantFrom('coinbase', 'bitstamp.kraken', 'uniswap-v3', 'my.feed'),
    disputed: fc.boolean(),
    isDaySigned: fc.boolean(),
  })
  .map(({ versions, disputed, isDaySigned, ...values }) => {
    const signed = attest(statement(values), ...SIGNERS)
    return createReceipt(signed, { disputed, versions, signedDay: isDaySigned ? proveByDay(signed) : undefined })
  })

const closes = fc
  .record({ versions: memberList, startMs: time, pattern: fc.stringMatching(/^[-o]{0,3}p[-opr]{0,4}$/), nowMs: time })
  .map(({ pattern, startMs, ...options }) => createClosesPage(proveCloses(pattern, { startMs }), options))

// Every time zone's 2025-03-30 lies within these days, and Europe changes its clocks on that date.
const SIGNED_FROM = Date.UTC(2025, 2, 29)
let signedDays: ReturnType<typeof proveWholeDays> | undefined

const payments = fc
  .record({
    versions: memberList,
    nowMs: time,
    timeZone: fc.constantFrom('UTC', '+05:45', 'Europe/Berlin', 'Europe/London', ...Intl.supportedValuesOf('timeZone')),
    times: fc.array(fc.integer({ min: SIGNED_FROM + DAY_MS / 2, max: SIGNED_FROM + 2 * DAY_MS }), { maxLength: 3 }),
    rule: fc.constantFrom('close' as const, 'mean' as const),
  })
  .map(({ timeZone, times, rule, ...options }) => {
    signedDays ??= proveWholeDays(SIGNED_FROM, 3)
    const later = attest(statement({ observedAt: SIGNED_FROM + 9 * DAY_MS }), ...SIGNERS)
    const { round, observedAt, source, proposer } = later.statement
    const signatures = listSignatures(later.signatures)
    const signedPrice = { price: '3021.455', round, observedAt, source, proposer, signatures }
    const proof: MomentsProof = {
      ...signedDays,
      timeZone,
      offsets: listZoneOffsets(timeZone, SIGNED_FROM - DAY_MS, SIGNED_FROM + 10 * DAY_MS),
      moments: [...times.map((at) => ({ at })), { day: '2025-03-30', rule }, { at: observedAt + 1, signedPrice }],
    }
    return createMomentsPage(proof, options)
  })

/** Returns a copy of the page for each of its facts, with one character of that fact changed. */
function changeEachFact(html: string, position: number): readonly string[] {
  return Array.from(html.matchAll(/ data-fact="[^>]*>(?<value>[^<]+)/g), (match) => {
    const value = match.groups?.['value'] ?? ''
    const characters: string[] = value.match(/&#\d+;|./gsu) ?? []
    const index = position % characters.length
    const changed = characters.with(index, characters[index] === '7' ? '8' : '7').join('')
    const end = match.index + match[0].length
    return html.slice(0, end - value.length) + changed + html.slice(end)
  })
}

/** Generators of each kind of proof file, with arbitrary names, dates and time zones. */
export const PROOF_FILES = { receipt, closes, payments }

/** Asserts that each of `numRuns` generated files is valid, and that a change to any one of its facts is detected. */
export async function assertValidUntilChanged(file: fc.Arbitrary<string>, numRuns: number): Promise<void> {
  const property = fc.property(file, fc.nat(), async (html, seed) => {
    // The indentation makes the checker parse the page instead of comparing bytes.
    assert.equal(await getVerdict(html.replaceAll('\n', '\n  ')), 'valid')
    const copies = changeEachFact(html, seed)
    assert.ok(copies.length > 10)
    // Verifying the signatures is slow, so only one copy goes through the whole checker.
    assert.match(await getVerdict(copies[seed % copies.length] ?? ''), /^invalid: it shows/)
    for (const copy of copies) assert.equal(comparePage(copy, html)?.kind, 'changed-fact')
  })
  await fc.assert(property, { numRuns })
}
