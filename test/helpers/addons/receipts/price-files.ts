import { DAY_MS, HOUR_MS, listZoneOffsets } from '../../../../src/lib/time.ts'
import type { StoredDay } from '../../../../src/protocol/days/day-json.ts'
import type { ListedDayProof, SignedRecord } from '../../../../src/protocol/days/day-proof.ts'
import { type DayNumber, ANCESTOR_DELAY_DAYS, getMedianId } from '../../../../src/protocol/days/day-record.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { isSimulatedNetwork } from '../../../../src/protocol/network.ts'
import { formatPrice } from '../../../../src/protocol/price.ts'
import type { PriceFields } from '../../../../src/protocol/proofs/price-list.ts'
import {
  type CloseProof,
  type ClosesProof,
  findSurroundingRecords,
} from '../../../../src/protocol/proofs/verify-daily-closes.ts'
import type { MomentsProof } from '../../../../src/protocol/proofs/verify-moments.ts'
import { type Attestation, type StatementId, listSignatures } from '../../../../src/protocol/statement.ts'
import { createClosesPage, createMomentsPage, createReceipt } from '../../../../src/addons/receipts/write-file.ts'
import { createSampleDays } from '../../db/verify/sample-archive.ts'
import { proveByDay, signDay } from '../../protocol/signed-days.ts'
import {
  INTERVAL_MS,
  alice,
  attest,
  bob,
  carol,
  dave,
  price,
  statement,
  testSigner,
} from '../../protocol/statements.ts'
import { firstVersion } from '../../agreements/members/version-chains.ts'

const SIGNERS = [alice, bob, carol]

/** The member list of the sample files whose signers have names. */
export const VERSION = firstVersion([
  [alice, 'oslo'],
  [bob, 'Müller GmbH & Co. KG'],
  [carol, ''],
  [dave, 'Acme Pte. Ltd.'],
])

export function toPriceFields({ statement: signed }: Attestation): PriceFields {
  const { price: value, round, observedAt, source, proposer } = signed
  return { price: formatPrice(value), round, observedAt, source, proposer }
}

/**
 * Proves the daily closes of ETH-USD, which are 3000.25, 3001.25 and so on.
 *
 * @param pattern - one character per day: `p` has a price and a record, `o` has a record with only another pair, `r` has a
 *   price but no record, and `-` has neither
 */
export function proveCloses(
  pattern: string,
  { network = 'test-network', startMs = Date.UTC(2025, 0) } = {},
): ClosesProof {
  const dayMs = isSimulatedNetwork(network) ? 60 * INTERVAL_MS : DAY_MS
  const first = Math.floor(startMs / dayMs)
  const records: StoredDay[] = []
  // Later records are needed to prove that a day has none.
  const laterDays = /[-r]/.test(pattern) ? 'p'.repeat(ANCESTOR_DELAY_DAYS + 1) : ''
  const allDays = Array.from(pattern + laterDays, (type, index) => {
    const day = (first + index) as DayNumber
    const pair = type === 'o' ? 'BTC-USD' : 'ETH-USD'
    const observedAt = (day + 1) * dayMs - INTERVAL_MS
    const close = attest(statement({ network, pair, observedAt, price: price(`${3_000 + index}.25`) }), ...SIGNERS)
    if (type === '-' || type === 'r') return { type, day, close, record: undefined }
    const history = records.filter(({ record }) => record.day <= day - ANCESTOR_DELAY_DAYS)
    const record = signDay(day, [{ pair, round: close.statement.round, ids: [close.id] }], { history, network })
    records.push(record)
    return { type, day, close, record }
  })
  const signed: SignedRecord[] = []
  const listRecord = ({ record, signatures }: StoredDay): ListedDayProof => {
    if (!signed.some((item) => item.record === record)) signed.push({ record, signatures: listSignatures(signatures) })
    return { record, historyPath: [], signedBy: signed.findIndex((item) => item.record === record) }
  }
  const days = allDays.slice(0, pattern.length).map(({ type, day, close, record }): CloseProof => {
    const text = toPriceFields(close)
    if (record === undefined) {
      const unsigned = findSurroundingRecords(day, records).around.map(listRecord)
      if (type === '-') return { day, close: null, unsigned }
      return { day, close: text, unsigned, signatures: listSignatures(close.signatures) }
    }
    if (type === 'p') return { day, close: text, proof: listRecord(record) }
    return { day, close: null, proof: listRecord(record), others: [{ pair: 'BTC-USD', ...text }] }
  })
  return { network, pair: 'ETH-USD', signed, days }
}

/** Proves every round of some consecutive UTC days. */
export function proveWholeDays(startMs: number, count: number): Omit<MomentsProof, 'timeZone' | 'moments'> {
  const { days, statements } = createSampleDays({ first: startMs / DAY_MS, count, proposers: SIGNERS })
  return {
    network: 'test-network',
    pair: 'ETH-USD',
    signed: days.map(({ record, signatures }) => ({ record, signatures: listSignatures(signatures) })),
    days: days.map(({ record, rounds }, index) => ({
      record,
      historyPath: [],
      signedBy: index,
      pairPath: [],
      rounds: rounds.map(({ round, ids }) => {
        const {
          price: value,
          observedAt,
          source,
          proposer,
        } = statements.get(getMedianId(ids) as StatementId) ?? statement()
        return { round, ids, price: { price: `${value}`, observedAt: `${observedAt}`, source, proposer } }
      }),
    })),
  }
}

/** Proves the prices of two payments: one on 30 June 2025, which is signed, and one on a later day, which is not. */
export function createPaymentsProof(timeZone = 'Europe/Berlin'): MomentsProof {
  const start = Date.UTC(2025, 5, 30)
  const single = attest(statement({ observedAt: start + 5 * DAY_MS }), ...SIGNERS)
  return {
    ...proveWholeDays(start, 1),
    timeZone,
    offsets: listZoneOffsets(timeZone, start - 200 * DAY_MS, start + 200 * DAY_MS),
    moments: [
      { at: start + 12 * HOUR_MS + 5_000 },
      {
        at: start + 5 * DAY_MS + 1_000,
        signedPrice: { ...toPriceFields(single), signatures: listSignatures(single.signatures) },
      },
    ],
  }
}

const versions = [toSignedVersionJson(VERSION)]
const nowMs = Date.UTC(2026, 0, 5)
const REAL = attest(statement(), ...SIGNERS)
const SIMULATED = attest(statement({ network: 'test-simulated' }), ...SIGNERS)
const OTHER_IDS = ['a', 'b'].map((digit) => `0x${digit.repeat(64)}` as StatementId)
const WHOLE_DAYS = (['close', 'mean'] as const).map((rule) => ({ day: '2025-06-30', rule }))

function createCrowdedReceipt(): string {
  const signers = Array.from({ length: 8 }, (_, index) => testSigner(index + 1))
  const names = ['oslo', 'Wertpapierverwahrung Nord AG', 'שלום', '<b>"lima" & co</b>', '東京', 'a', 'b', 'c']
  const version = firstVersion(signers.map((signer, index) => [signer, names[index] ?? '']))
  const tiny = statement({ pair: 'SHIB-EUR', price: price('0.000012345678901234'), source: 'my.feed-1' })
  return createReceipt(attest(tiny, ...signers), { disputed: false, versions: [toSignedVersionJson(version)] })
}

/** Between them, these files take every branch of the templates. */
const SAMPLE_FILES = {
  price: () => createReceipt(REAL, { disputed: false }),
  'price-with-names': () => createReceipt(REAL, { disputed: false, versions, signedDay: proveByDay(REAL) }),
  'price-with-many-names': createCrowdedReceipt,
  'price-with-later-record': () => {
    const laterSigners = [dave, testSigner(5), testSigner(6)]
    return createReceipt(REAL, { disputed: false, signedDay: proveByDay(REAL, { laterSigners }) })
  },
  'price-with-corrupt-timestamp': () => {
    const stamp = { text: '', token: '', historyPath: [] }
    return createReceipt(REAL, { disputed: false, signedDay: { ...proveByDay(REAL), stamp } })
  },
  'price-of-several-exchanges': () => {
    const source = 'bitstamp.coinbase.gemini.kraken'
    return createReceipt(attest(statement({ source }), ...SIGNERS), { disputed: false })
  },
  'price-of-one-signer': () => {
    const alone = [toSignedVersionJson(firstVersion([[alice, 'oslo']], { minimum: 1 }))]
    return createReceipt(attest(statement({ source: 'uniswap-v3' }), alice), { disputed: false, versions: alone })
  },
  proposal: () => createReceipt(REAL, { disputed: false, signedDay: proveByDay(REAL, { others: OTHER_IDS }) }),
  disputed: () => createReceipt(REAL, { disputed: true }),
  simulated: () => createReceipt(SIMULATED, { disputed: false, signedDay: proveByDay(SIMULATED) }),
  'simulated-and-disputed': () => createReceipt(SIMULATED, { disputed: true }),
  closes: () => createClosesPage(proveCloses('p'.repeat(6), { startMs: Date.UTC(2025, 0, 29) }), { nowMs, versions }),
  'closes-of-first-year': () => createClosesPage(proveCloses('---oppr-opp'), { nowMs }),
  'closes-simulated': () => createClosesPage(proveCloses('-ppp', { network: 'test-simulated' }), { nowMs }),
  payments: () => createMomentsPage(createPaymentsProof(), { nowMs }),
  'payments-in-utc': () => createMomentsPage(createPaymentsProof('UTC'), { nowMs, versions }),
  'payments-by-day': () =>
    createMomentsPage({ ...createPaymentsProof('UTC'), moments: WHOLE_DAYS }, { nowMs, versions }),
  'payments-when-clocks-change': () => {
    // In London, this day has only 23 hours, all of which lie within the same UTC day.
    const start = Date.UTC(2025, 2, 30)
    const timeZone = 'Europe/London'
    const offsets = listZoneOffsets(timeZone, start - DAY_MS, start + DAY_MS)
    const moments = [
      { day: '2025-03-30', rule: 'close' as const },
      { at: start + HOUR_MS },
      { at: start + 2 * HOUR_MS },
    ]
    return createMomentsPage({ ...proveWholeDays(start, 1), timeZone, offsets, moments }, { nowMs })
  },
} satisfies Record<string, () => string>

export type SampleFileName = keyof typeof SAMPLE_FILES

export const SAMPLE_FILE_NAMES = Object.keys(SAMPLE_FILES) as readonly SampleFileName[]

const created = new Map<SampleFileName, string>()

/** Returns a file in the current format. */
export function getSampleFile(name: SampleFileName): string {
  const html = created.get(name) ?? SAMPLE_FILES[name]()
  created.set(name, html)
  return html
}
