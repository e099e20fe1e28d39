// The honest network of test/vectors/client-calls.json: eleven signed days, and the first round of the twelfth day.
import { DAY_MS, HOUR_MS } from '../../../src/lib/time.ts'
import {
  DAY_INDEX_PATH,
  type DayFile,
  type DayIndex,
  createDayIndex,
  getDayFilePath,
} from '../../../src/protocol/days/day-files.ts'
import type { StoredDay } from '../../../src/protocol/days/day-json.ts'
import {
  ANCESTOR_DELAY_DAYS,
  type DayNumber,
  type RoundContent,
  getDayOfRound,
} from '../../../src/protocol/days/day-record.ts'
import { toHex } from '../../../src/protocol/hex.ts'
import { type Attestation, type PriceStatement, type Round, listSignatures } from '../../../src/protocol/statement.ts'
import { toPriceTypedData } from '../../../src/protocol/typed-data.ts'
import { computePairPath } from '../protocol/pair-path.ts'
import { signDay } from '../protocol/signed-days.ts'
import { alice, attest, bob, carol, price, statement } from '../protocol/statements.ts'

export const NETWORK = 'test-network'
export const OTHER_PAIR = 'BTC-USD'
export const SIGNERS = [alice, bob, carol]
/** Long rounds keep the file small. */
export const INTERVAL_MS = 6 * HOUR_MS
export const ROUNDS_PER_DAY = DAY_MS / INTERVAL_MS
export const FIRST_DAY = Date.UTC(2025, 5, 1) / DAY_MS
export const SIGNED_DAY_COUNT = 11

/** In this file, days and rounds are counted from the network's first day. */
export function getRoundStartMs(round: number): number {
  return FIRST_DAY * DAY_MS + round * INTERVAL_MS
}

/** The median of a round. It falls by 10 in each round. */
export function getTruePrice(round: number): number {
  return 1_000 - 10 * round
}

/** Returns a round's low (0), median (1) or high (2) proposal, which all signers have signed. */
export function createProposal(round: number, rank: number, change: Partial<PriceStatement> = {}): Attestation {
  const proposed = statement({
    price: price(`${getTruePrice(round) + rank - 1}`),
    round: toRoundNumber(round),
    observedAt: getRoundStartMs(round) + 1_000,
    proposer: (SIGNERS[rank] ?? alice).address,
    ...change,
  })
  return attest(proposed, ...SIGNERS)
}

export function toRoundNumber(round: number): Round {
  return (FIRST_DAY * ROUNDS_PER_DAY + round) as Round
}

export function listRoundsOfDay(day: number): readonly number[] {
  return Array.from({ length: ROUNDS_PER_DAY }, (_, index) => day * ROUNDS_PER_DAY + index)
}

/** Returns the fields of an item of `/v1/prices?proof=true` that clients read. */
export function toRow({ id, statement: signed, signatures }: Attestation): Readonly<Record<string, unknown>> {
  const { message } = toPriceTypedData(signed)
  return {
    network: signed.network,
    round: signed.round,
    observedTime: new Date(signed.observedAt).toISOString(),
    proof: { id, typedData: { message }, signatures: listSignatures(signatures) },
  }
}

export function getFilePath(day: number, pair = 'ETH-USD'): string {
  return getDayFilePath(pair, (FIRST_DAY + day) as DayNumber, NETWORK)
}

export interface VectorArchive {
  readonly days: readonly StoredDay[]
  readonly index: DayIndex
  readonly dayFiles: readonly DayFile[]
  /** The index and the day files by path. */
  readonly files: Readonly<Record<string, unknown>>
}

export function createArchive(): VectorArchive {
  const days: StoredDay[] = []
  for (let day = 0; day < SIGNED_DAY_COUNT; day++) {
    const history = days.slice(0, Math.max(0, day + 1 - ANCESTOR_DELAY_DAYS))
    days.push(signDay((FIRST_DAY + day) as DayNumber, listRoundsOfDay(day).map(toRoundContent), { history }))
  }

  const index = createDayIndex(days, { network: NETWORK, intervalMs: INTERVAL_MS, pairs: ['ETH-USD'] }) as DayIndex
  const dayFiles = days.map(toDayFile)
  const filesByPath = Object.fromEntries(dayFiles.map((file, day) => [getFilePath(day), file]))
  return { days, index, dayFiles, files: { [DAY_INDEX_PATH]: index, ...filesByPath } }
}

/** Creates the files of three days. The first two have only another pair, and the third has only ETH-USD. */
export function createArchiveWithLaterPair(): VectorArchive['files'] {
  const files: Record<string, unknown> = {}
  const earlyDays = [0, 1].map((day) => {
    const rounds = listRoundsOfDay(day).map((round) => ({ pair: OTHER_PAIR, round: toRoundNumber(round), ids: [] }))
    const signedDay = signDay((FIRST_DAY + day) as DayNumber, rounds)
    const listedRounds = rounds.map(({ round, ids }) => ({ round, ids, price: null }))
    files[getFilePath(day, OTHER_PAIR)] = { record: signedDay.record, pairPath: [], rounds: listedRounds }
    return signedDay
  })

  const lastDay = signDay((FIRST_DAY + 2) as DayNumber, listRoundsOfDay(2).map(toRoundContent))
  const settings = { network: NETWORK, intervalMs: INTERVAL_MS, pairs: [OTHER_PAIR, 'ETH-USD'] }
  const index = createDayIndex([...earlyDays, lastDay], settings)
  return { ...files, [getFilePath(2)]: toDayFile(lastDay), [DAY_INDEX_PATH]: index }
}

/**
 * Creates the files of an archive with a single day, which has a single round. Its index has the wrong round length.
 *
 * @param hasPrice - if false, the round is empty
 */
export function createArchiveWithWrongRoundLength(
  network: string,
  round: number,
  hasPrice: boolean,
): VectorArchive['files'] {
  const { id, statement: signed } = createProposal(round, 1, { network })
  const content = { pair: 'ETH-USD', round: signed.round, ids: hasPrice ? [id] : [] }
  const day = getDayOfRound(signed.round, { network, intervalMs: INTERVAL_MS })
  const signedDay = signDay(day, [content], { network })

  const listedRound = {
    round: signed.round,
    ids: content.ids,
    price: hasPrice ? toPriceTypedData(signed).message : null,
  }
  return {
    [DAY_INDEX_PATH]: createDayIndex([signedDay], { network, intervalMs: INTERVAL_MS / 2, pairs: ['ETH-USD'] }),
    [getDayFilePath('ETH-USD', day, network)]: { record: signedDay.record, pairPath: [], rounds: [listedRound] },
  }
}

function toRoundContent(round: number): RoundContent {
  const ids = SIGNERS.map((_, rank) => createProposal(round, rank).id)
  return { pair: 'ETH-USD', round: toRoundNumber(round), ids }
}

function toDayFile({ record, rounds }: StoredDay): DayFile {
  const listedRounds = rounds.map(({ round, ids }) => {
    const { message } = toPriceTypedData(createProposal(round - toRoundNumber(0), 1).statement)
    const { observedAt, source, proposer } = message
    return { round, ids, price: { price: message.price, observedAt, source, proposer } }
  })
  return { record, pairPath: computePairPath(rounds, 'ETH-USD').map(toHex), rounds: listedRounds }
}
