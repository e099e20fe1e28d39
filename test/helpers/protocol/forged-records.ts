// Puts a price into a day's record, and presents that record in the format of each verifier.
import { DAY_INDEX_PATH, type DayFile, type DayIndex, getDayFilePath } from '../../../src/protocol/days/day-files.ts'
import type { SignedRecord } from '../../../src/protocol/days/day-proof.ts'
import type { DayNumber, SignedDay } from '../../../src/protocol/days/day-record.ts'
import type { ClosesProof } from '../../../src/protocol/proofs/verify-daily-closes.ts'
import type { MomentsProof } from '../../../src/protocol/proofs/verify-moments.ts'
import type { UnverifiedPrice } from '../../../src/protocol/proofs/verify-price.ts'
import { type Attestation, type Round, listSignatures } from '../../../src/protocol/statement.ts'
import { toPriceTypedData } from '../../../src/protocol/typed-data.ts'
import { toPriceFields } from '../addons/receipts/price-files.ts'
import { type Keys, ROUNDS_PER_DAY } from './member-histories.ts'
import { signDay } from './signed-days.ts'
import { INTERVAL_MS, alice, attest, price, statement } from './statements.ts'

export const FEED = { network: 'test-network', pair: 'ETH-USD' }
export const INDEX_SETTINGS = { network: FEED.network, intervalMs: INTERVAL_MS, pairs: [FEED.pair] }

interface RecordOptions {
  readonly signers: Keys
  /** The day of the record that contains the price. */
  readonly recordDay: number
  /** The day of the record that carries the signatures. If it is another day, its history contains the first record. */
  readonly signedDay?: number
}

export interface RecordProofs {
  /** The record that contains the price. */
  readonly day: SignedDay
  readonly receipt: UnverifiedPrice
  readonly closes: ClosesProof
  readonly payments: MomentsProof
  readonly index: DayIndex
  readonly dayFile: DayFile
  /** The index and the day file by path. */
  readonly files: Readonly<Record<string, unknown>>
}

/** Returns a price for the last round of a day. The first signer proposes it. */
export function createClose(day: number, text: string, signers: Keys = []): Attestation {
  const round = ((day + 1) * ROUNDS_PER_DAY - 1) as Round
  const proposer = (signers[0] ?? alice).address
  return attest(statement({ round, observedAt: round * INTERVAL_MS, price: price(text), proposer }), ...signers)
}

export function signEmptyDay(day: number, signers: Keys, history: readonly SignedDay[]): SignedDay {
  const round = (day * ROUNDS_PER_DAY) as Round
  return signDay(day as DayNumber, [{ pair: FEED.pair, round, ids: [] }], { signers, history })
}

export function toSignedRecord({ record, signatures }: SignedDay): SignedRecord {
  return { record, signatures: listSignatures(signatures) }
}

export function proveByRecord(
  close: Attestation,
  { signers, recordDay, signedDay = recordDay }: RecordOptions,
): RecordProofs {
  const { id, statement: fields } = close
  const rounds = [{ pair: FEED.pair, round: fields.round, ids: [id], price: toPriceTypedData(fields).message }]
  const day = signDay(recordDay as DayNumber, rounds, { signers })
  const vouching = signedDay === recordDay ? day : signEmptyDay(signedDay, signers, [day])
  const signed = toSignedRecord(vouching)

  const { record } = day
  const proof = { record, historyPath: [], signedBy: 0 }
  const dayFile = { record, pairPath: [], rounds }
  const index = { ...INDEX_SETTINGS, signed: [signed], days: { [signedDay]: vouching.id, [recordDay]: day.id } }
  return {
    day,
    receipt: { id, statement: fields, signatures: [], signedDay: { ...proof, ids: [id], path: [], signed } },
    closes: { ...FEED, signed: [signed], days: [{ day: record.day, close: toPriceFields(close), proof }] },
    payments: {
      ...FEED,
      signed: [signed],
      timeZone: 'UTC',
      days: [{ ...proof, ...dayFile }],
      moments: [{ at: fields.observedAt }],
    },
    index,
    dayFile,
    files: { [DAY_INDEX_PATH]: index, [getDayFilePath(FEED.pair, record.day, FEED.network)]: dayFile },
  }
}
