import type { Range } from '../lib/ranges.ts'
import { MAX_ROUND } from '../protocol/days/day-record.ts'
import { getMaxPriceAgeMs } from '../protocol/price-rules.ts'
import { type Round, inferIntervalSeconds, getRoundAt } from '../protocol/statement.ts'
import { queryNodes, computeFirstCompleteRound } from './query-nodes.ts'
import type { NodeProblem, VerifiedPrice } from './client.d.ts'
import { queryNewestDays, openDayFiles } from './day-files.ts'
import { PriceError, selectProblemCode, toPriceError, formatProblems } from './price-error.ts'
import { type DaySettings, ProvenDays } from './proven-days.ts'
import { groupByRound, computeRoundPrice, computeRoundPrices } from './round-prices.ts'
import type { Period, Settings } from './settings.ts'
import { getQuorumSignatures } from './verify-statement.ts'

/** The rounds of a network until now. */
export interface KnownRounds {
  readonly settings: Settings
  /** The length of a round, milliseconds. */
  readonly intervalMs: number
  /** The newest one that has a price. */
  readonly newest: number
  /** When that was observed, milliseconds since the Unix epoch. */
  readonly newestMs: number
  readonly signedDays: ProvenDays
  /** Where only archives have prices: from the first signed day to the last. A node that has prices knows more. */
  readonly archive?: Period & { readonly node: string }
}

/**
 * Finds out which rounds there are, from the newest price.
 *
 * @param period - the first one that is needed
 * @throws {PriceError}
 */
export async function loadKnownRounds(settings: DaySettings, period: Period): Promise<KnownRounds> {
  // At once: most periods need nothing else.
  const [answers, days] = await Promise.all([queryNodes(settings), queryNewestDays(settings, period)])
  const { prices, problems } = computeRoundPrices(answers, settings)
  settings.signal?.throwIfAborted()
  const openDays = async (intervalMs: number): Promise<ProvenDays> => {
    const signedDays = new ProvenDays(settings, intervalMs)
    await signedDays.addNewestDays(days, period)
    return signedDays
  }
  const newest = prices.at(-1)
  if (newest === undefined) return openArchive(settings, problems, openDays)
  const intervalMs = intervalOf(newest, settings)
  const signedDays = await openDays(intervalMs)
  return { settings, intervalMs, newest: newest.round, newestMs: newest.time.getTime(), signedDays }
}

/**
 * Without a node that has prices, signed days are enough for the past.
 *
 * @param problems - why nodes have no newest price
 * @throws {PriceError} when there are none
 */
async function openArchive(
  settings: Settings,
  problems: readonly NodeProblem[],
  openDays: (intervalMs: number) => Promise<ProvenDays>,
): Promise<KnownRounds> {
  const { trust, nodes, pair } = settings
  let faults = problems
  for (const node of nodes) {
    const index = (await openDayFiles(node, settings).catch(() => undefined))?.index
    if (index === undefined) continue
    // That it has no newest price is no fault.
    faults = faults.filter((each) => each.node !== node)
    if (index.network !== trust.network) {
      const message = `it has signed days of ${index.network}, not of ${trust.network}: correct the option network (--network)`
      faults = [...faults, { node, code: 'invalid', message }]
      continue
    }
    if (!index.pairs.includes(pair)) {
      faults = [...faults, { node, code: 'no-price', message: `it has no price of ${pair}` }]
      continue
    }
    const { intervalMs = index.intervalMs } = trust.at(MAX_ROUND)
    const signedDays = await openDays(intervalMs)
    const archived = await signedDays.findArchivedRounds()
    if (archived !== undefined) {
      const archive = { node, fromMs: archived.first * intervalMs, toMs: (archived.last + 1) * intervalMs }
      return { settings, intervalMs, newest: archived.last, newestMs: archive.toMs, signedDays, archive }
    }
    const message = 'its signed days are not those of your signers, or some are missing'
    faults = [...faults, ...signedDays.problems, { node, code: 'invalid', message }]
  }
  throw toPriceError(faults)
}

/** The error that archives have nothing of a time; undefined if they can. */
export function findArchiveRangeError({ settings, archive }: KnownRounds, timeMs: number): PriceError | undefined {
  const { fromMs = -Infinity, toMs = Infinity } = archive ?? {}
  if (timeMs >= fromMs && timeMs < toMs) return undefined
  const [what, limitMs, others] = timeMs < fromMs ? ['begin', fromMs, 'earlier'] : ['end', toMs, 'later']
  const message = `the signed days of ${settings.pair} ${what} at ${new Date(limitMs).toISOString()}, and no node has ${others} prices`
  return new PriceError(timeMs < fromMs ? 'no-price' : 'too-old', message)
}

/** Says where archives begin: they cannot know whether there were prices before. */
export function reportArchiveStart(rounds: KnownRounds, fromMs: number): void {
  const { settings, archive, signedDays } = rounds
  const start = findArchiveRangeError(rounds, fromMs)
  if (start === undefined || archive === undefined) return
  const problem = { node: archive.node, code: 'no-price', message: start.message } as const
  signedDays.problems.push(problem)
  settings.onProblem?.(problem)
}

/**
 * @returns the last round of which it is known whether it has a price
 * @throws {PriceError} when nodes are behind, so that the end of a period would be missing
 */
export async function requirePeriodEnd(rounds: KnownRounds, { fromMs, toMs }: Period): Promise<number> {
  const { settings, intervalMs, newest, newestMs, signedDays, archive } = rounds
  if (toMs > (archive?.toMs ?? Infinity)) throw findArchiveRangeError(rounds, toMs)
  const endMs = Math.min(toMs, Date.now())
  const maxAgeMs = Math.max(settings.maxAgeMs, getMaxPriceAgeMs({ intervalMs, quietPeriodMs: QUIET_MS }))
  if (newestMs >= endMs - maxAgeMs) return newest
  const rest = { first: Math.max(newest + 1, getRoundAt(fromMs, intervalMs)), last: getRoundAt(endMs - 1, intervalMs) }
  if (await signedDays.provesNoPrice(rest)) return rest.last
  const time = new Date(newestMs).toISOString()
  throw new PriceError('too-old', `the newest price of ${settings.pair} is from ${time}, before the end of the period`)
}

/** The default of networks. */
const QUIET_MS = 30_000

function intervalOf({ round, time }: VerifiedPrice, { trust }: Settings): number {
  const { intervalMs } = trust.at(round as Round)
  if (intervalMs !== undefined) return intervalMs
  const [shortest, longest] = inferIntervalSeconds(round as Round, time.getTime())
  if (shortest === longest) return 1_000 * longest
  const message = 'intervalMs is missing: it cannot be calculated where rounds last half a day or longer'
  throw new PriceError('options', message)
}

function countRounds(ranges: readonly Range[]): number {
  return ranges.reduce((count, { first, last }) => count + last - first + 1, 0)
}

/** Their signatures take longer than a node that did not respond in time may take once more. */
const MANY_ROUNDS = 1_000

/**
 * The price of each round of a range that has one, in ascending order: by signed days, and by signatures where there are none.
 *
 * @throws {PriceError} unless all of them were read
 */
export async function readRounds(
  rounds: KnownRounds,
  { first, last }: Range,
  onProgress?: Settings['onProgress'],
): Promise<readonly VerifiedPrice[]> {
  const { newest, intervalMs, signedDays, settings, archive } = rounds
  const range = { first: Math.max(first, (archive?.fromMs ?? 0) / intervalMs), last: Math.min(last, newest) }
  if (range.first > range.last) return []
  const isArchive = archive !== undefined
  const known = await signedDays.read([range], onProgress)
  let concealed = await signedDays.findWithheldDay(range, isArchive)
  if (concealed !== undefined || countRounds(signedDays.getGaps(range)) > MANY_ROUNDS) {
    concealed = await signedDays.retryUnreachableNodes(range, isArchive)
  }
  if (concealed !== undefined) {
    const message = `no node has all prices of the day from ${concealed}, although it has a signed record: request another node`
    throw new PriceError('invalid', message, signedDays.problems)
  }
  const gaps = signedDays.getGaps(range)
  const all = countRounds(gaps)
  let done = 0
  const found = [signedDays.getPrices(range)]
  try {
    for (const gap of gaps) {
      const count = countRounds([gap])
      found.push(
        await readUnsigned(rounds, gap, (part) => onProgress?.(known + (1 - known) * ((done + part * count) / all))),
      )
      done += count
    }
  } catch (error) {
    settings.signal?.throwIfAborted()
    // Prices of former signers count only by signed days.
    await signedDays.retryUnreachableNodes(range, true)
    if (countRounds(signedDays.getGaps(range)) === all) throw error
    return readRounds(rounds, range, onProgress)
  }
  return found.flat().toSorted((a, b) => a.round - b.round)
}

const FORMER_SIGNERS =
  '. No node has a valid record of these days: request another node, or add signers that have left, as ADDRESS@-ROUND'

/** @throws {PriceError} unless a node has delivered all of them */
async function readUnsigned(
  { settings, intervalMs }: KnownRounds,
  { first, last }: Range,
  onProgress: (part: number) => void,
): Promise<readonly VerifiedPrice[]> {
  const end = last + 1
  let oldest = end
  const answers = await queryNodes(settings, {
    firstRound: first,
    endMs: end * intervalMs,
    isRange: true,
    // Reading and verifying take about as long.
    onRead(round) {
      oldest = Math.max(first, Math.min(oldest, round))
      onProgress((end - oldest) / (end - first) / 2)
    },
    onVerified: (part) => onProgress((1 + part) / 2),
  })
  settings.signal?.throwIfAborted()
  const problems = answers.flatMap(({ problem }) => problem ?? [])
  for (const problem of problems) settings.onProblem?.(problem)
  const completeFrom = Math.min(end, computeFirstCompleteRound(answers, first))
  if (completeFrom > first) {
    const [from, to] = [first, completeFrom].map((round) => new Date(round * intervalMs).toISOString())
    const missing = `the prices of ${settings.pair} from ${from} to ${to} could not be read`
    const code = selectProblemCode(problems)
    const wayOut = code === 'too-few-signers' && settings.pin === undefined ? FORMER_SIGNERS : ''
    throw new PriceError(code, `${missing}: ${formatProblems(problems)}${wayOut}`, problems)
  }
  return groupByRound(answers).flatMap(([round, listed]) =>
    round > last ? [] : computeRoundPrice(listed, problems, getQuorumSignatures),
  )
}
