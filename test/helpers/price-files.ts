import { createClosesPage, createMomentsPage } from '../../src/api/price-list-page.ts'
import { readReceiptAssets } from '../../src/api/receipt-assets.ts'
import { createReceipt } from '../../src/api/receipt.ts'
import { DAY_MS, HOUR_MS, offsetsOf } from '../../src/lib/moment.ts'
import { type DayNumber, priceOfRound, recordsPath } from '../../src/protocol/days/day-record.ts'
import { toHex } from '../../src/protocol/hex.ts'
import { signedVersionJson } from '../../src/protocol/members/version-json.ts'
import { formatPrice } from '../../src/protocol/price.ts'
import type { PriceText } from '../../src/protocol/proofs/price-list.ts'
import type { ClosesProof } from '../../src/protocol/proofs/verify-daily-closes.ts'
import type { MomentsProof } from '../../src/protocol/proofs/verify-moments.ts'
import { type Attestation, type StatementId, listSignatures } from '../../src/protocol/statement.ts'
import { sampleDays } from './sample-archive.ts'
import { proveByDay, signDay } from './signed-days.ts'
import { alice, attest, bob, carol, dave, price, statement, testSigner } from './statements.ts'
import { firstVersion } from './version-chains.ts'

const SIGNERS = [alice, bob, carol]
const FIRST = (Date.UTC(2025, 0) / DAY_MS) as DayNumber
/** The network of some files, whose members have names. */
export const VERSION = firstVersion(
  [alice, bob, carol, dave].map((signer, at) => [signer, ['oslo', 'Nord AG'][at] ?? '']),
)

function textOf({ statement: signed }: Attestation): PriceText {
  const { price: value, round, observedAt, source, proposer } = signed
  return { price: formatPrice(value), round, observedAt, source, proposer }
}

/**
 * The last price of each day of 2025, each another one. All are proven by a record of the next year.
 *
 * @param without - on so many days from the first one on, the network had another pair only
 */
export function closesOfYear(without = 0): ClosesProof {
  const closes = Array.from({ length: 365 }, (_, index) => {
    const pair = index < without ? 'BTC-USD' : 'ETH-USD'
    const observedAt = (FIRST + index) * DAY_MS + 23 * HOUR_MS
    return attest(statement({ pair, observedAt, price: price(`${3_000 + index}.25`) }), ...SIGNERS)
  })
  const days = closes.map(({ id, statement: { pair, round } }, index) =>
    signDay((FIRST + index) as DayNumber, [{ pair, round, ids: [id] }]),
  )
  const ids = days.map(({ id }) => id)
  const newest = signDay((FIRST + 380) as DayNumber, [{ pair: 'ETH-USD', round: statement().round, ids: [] }], {
    history: days,
  })
  return {
    network: 'test-network',
    pair: 'ETH-USD',
    signed: [{ record: newest.record, signatures: listSignatures(newest.signatures) }],
    days: days.map(({ id, record }, index) => {
      const proof = { record, historyPath: recordsPath(ids, id).map(toHex), signedBy: 0 }
      const text = textOf(closes[index] as Attestation)
      if (index >= without) return { day: record.day, close: text, proof }
      return { day: record.day, close: null, proof, others: [{ pair: 'BTC-USD', ...text }] }
    }),
  }
}

/** The prices at some moments of a day, and at one of a day that is not signed. */
export function paymentsOfDay(timeZone = 'Europe/Berlin'): MomentsProof {
  const { days, statements } = sampleDays({ first: FIRST + 180, count: 1, proposers: SIGNERS })
  const start = (FIRST + 180) * DAY_MS
  const single = attest(statement({ observedAt: start + 5 * DAY_MS }), ...SIGNERS)
  return {
    network: 'test-network',
    pair: 'ETH-USD',
    timeZone,
    offsets: offsetsOf(timeZone, start - 200 * DAY_MS, start + 200 * DAY_MS),
    signed: days.map(({ record, signatures }) => ({ record, signatures: listSignatures(signatures) })),
    days: days.map(({ record, rounds }) => ({
      record,
      historyPath: [],
      signedBy: 0,
      pairPath: [],
      rounds: rounds.map(({ round, ids }) => {
        const {
          price: value,
          observedAt,
          source,
          proposer,
        } = statements.get(priceOfRound(ids) as StatementId) ?? statement()
        return { round, ids, price: { price: `${value}`, observedAt: `${observedAt}`, source, proposer } }
      }),
    })),
    moments: [
      { at: start + 12 * HOUR_MS + 5_000 },
      {
        at: start + 5 * DAY_MS + 1_000,
        signedPrice: { ...textOf(single), signatures: listSignatures(single.signatures) },
      },
    ],
  }
}

/** Files of all kinds that this version writes, by name. */
export async function priceFiles(): Promise<ReadonlyMap<string, string>> {
  // Not at the top: test files that wait for the same module would be declared in the suite of the first.
  const now = { nowMs: Date.UTC(2026, 0, 5), assets: await readReceiptAssets() }
  const versions = [signedVersionJson(VERSION)]
  const single = attest(statement(), ...SIGNERS)
  const simulated = attest(statement({ network: 'test-simulated' }), ...SIGNERS)
  const others = ['a', 'b'].map((digit) => `0x${digit.repeat(64)}` as StatementId)
  const later = { laterSigners: [dave, testSigner(5), testSigner(6)] }
  const year = closesOfYear()
  const { days } = year
  const { network, pair, round } = simulated.statement
  const day = Math.floor(round / 60) as DayNumber
  const shortDay = { day, close: textOf(simulated), signatures: listSignatures(simulated.signatures) }
  const payments = paymentsOfDay('UTC')
  const ofDays = (['close', 'mean'] as const).map((rule) => ({ day: '2025-06-30', rule }))
  const gaps = closesOfYear(2)
  return new Map([
    ['price', await createReceipt(single, { disputed: false })],
    ['price with names', await createReceipt(single, { disputed: false, versions, signedDay: proveByDay(single) })],
    [
      'price with a later record',
      await createReceipt(single, { disputed: false, signedDay: proveByDay(single, later) }),
    ],
    [
      'price with a damaged time-stamp',
      await createReceipt(single, {
        disputed: false,
        signedDay: { ...proveByDay(single), stamp: { text: '', token: '', historyPath: [] } },
      }),
    ],
    ['proposal', await createReceipt(single, { disputed: false, signedDay: proveByDay(single, { others }) })],
    [
      'price of several exchanges',
      await createReceipt(attest(statement({ source: 'coinbase.kraken' }), ...SIGNERS), { disputed: false }),
    ],
    ['simulated price', await createReceipt(simulated, { disputed: false })],
    ['disputed price', await createReceipt(single, { disputed: true })],
    ['disputed and simulated price', await createReceipt(simulated, { disputed: true })],
    ['year', createClosesPage(year, { ...now, versions: [] })],
    ['month with names', createClosesPage({ ...year, days: days.slice(0, 31) }, { ...now, versions })],
    ['year with a new pair', createClosesPage(closesOfYear(40), { ...now, versions: [] })],
    ['days with a new pair', createClosesPage({ ...gaps, days: gaps.days.slice(0, 3) }, { ...now, versions })],
    ['simulated day', createClosesPage({ network, pair, signed: [], days: [shortDay] }, { ...now, versions: [] })],
    ['payments', createMomentsPage(paymentsOfDay(), { ...now, versions: [] })],
    ['payments in UTC', createMomentsPage(payments, { ...now, versions })],
    ['payments by day', createMomentsPage({ ...payments, moments: ofDays }, { ...now, versions })],
  ])
}
