import { groupIntoRanges } from '../../../lib/ranges.ts'
import { formatCount } from '../../../lib/text.ts'
import { fetchJson } from '../state/api-client.ts'
import type { Explanation } from '../state/api-types.ts'
import { svg } from '../ui/dom.ts'
import { formatRoundTime } from '../ui/format.ts'
import { getLastEndedRound, fetchFailureReason } from '../state/missing-rounds.ts'
import { type PageState, getConstants } from '../state/page-state.ts'
import { getSignersAt } from './signer-status.ts'

/** What a signer did in a round: `none` when the round has no price at all, `absent` when it could not sign, or nothing is known. */
type RoundState = 'signed' | 'missed' | 'none' | 'absent'

export const HISTORY_LENGTH = 48

/** The last rounds of a signer, the oldest first. */
interface SignerHistory {
  readonly first: number
  readonly states: readonly RoundState[]
}

export function computeSignerHistory(state: PageState, signer: string): SignerHistory {
  const { rounds } = state
  const last = Math.max(getLastEndedRound(state), rounds[0]?.round ?? 0)
  const first = last - HISTORY_LENGTH + 1
  const byNumber = new Map(rounds.slice(0, HISTORY_LENGTH).map((round) => [round.round, round]))
  const oldest = rounds.at(-1)?.round ?? Infinity
  const stateOf = (number: number): RoundState => {
    const round = byNumber.get(number)
    const isAllowed = getSignersAt(state, number * getConstants(state).intervalMs)?.includes(signer) ?? true
    if (!isAllowed || number < oldest) return 'absent'
    return round === undefined ? 'none' : round.signers.includes(signer) ? 'signed' : 'missed'
  }
  return { first, states: Array.from({ length: HISTORY_LENGTH }, (_, at) => stateOf(first + at)) }
}

/** The same in words. */
export function describeHistory({ states }: SignerHistory): string {
  const count = (state: RoundState): number => states.filter((each) => each === state).length
  const signed = `signed ${count('signed')} of the last ${formatCount(states.length - count('absent'), 'round')}`
  const none = count('none') === 0 ? '' : `, and the other ${count('none')} had no price at all`
  return `${signed} and missed ${count('missed')}${none}`
}

/** The mark of a round; `absent` has none. The states differ by more than their colours. */
const MARKS = [
  { state: 'signed', height: 12, fill: 'var(--good)' },
  { state: 'missed', height: 6, fill: 'var(--bad)' },
  { state: 'none', height: 2, fill: 'var(--control)' },
] as const

export function drawHistoryBar(history: SignerHistory): SVGElement {
  const { states } = history
  const paths = MARKS.map(({ state, height, fill }) => {
    const marks = states.map((each, at) => (each === state ? `M${3 * at} ${12 - height}h2v${height}h-2z` : ''))
    return svg('path', { fill, d: marks.join('') })
  })
  const size = { viewBox: `0 0 ${3 * states.length} 12`, preserveAspectRatio: 'none' }
  return svg('svg', { class: 'rounds-bar', ...size, role: 'img', 'aria-label': describeHistory(history) }, paths)
}

/** Consecutive rounds in which nothing was signed, for the same reason as far as is known. */
interface MissedRun {
  readonly state: 'missed' | 'none'
  readonly first: number
  readonly last: number
}

/** Only the newest runs are explained, because each takes a request. */
const MAX_EXPLAINED_RUNS = 8

export function listMissedRounds({ first, states }: SignerHistory): readonly MissedRun[] {
  const runs = (['missed', 'none'] as const).flatMap((state) => {
    const rounds = states.flatMap((each, at) => (each === state ? first + at : []))
    return groupIntoRanges(rounds).map(({ first: from, last }): MissedRun => ({ state, first: from, last }))
  })
  return runs.toSorted((a, b) => b.last - a.last).slice(0, MAX_EXPLAINED_RUNS)
}

/** Loads one line for each run, with its time and the reason why the signer did not sign. */
export async function explainMissedRounds(
  runs: readonly MissedRun[],
  signer: string,
  state: PageState,
): Promise<string[]> {
  const { intervalMs } = getConstants(state)
  const formatRound = (round: number): string => formatRoundTime(round * intervalMs, intervalMs, state.nowMs)
  const explainRun = async (run: MissedRun): Promise<string> => {
    const reason = await fetchRunReason(run, signer, state)
    const time =
      run.first === run.last ? formatRound(run.first) : `${formatRound(run.first)} to ${formatRound(run.last)}`
    return `${time}: ${reason}`
  }
  return Promise.all(runs.map(explainRun))
}

async function fetchRunReason(
  { state, last }: MissedRun,
  signer: string,
  { pair, rounds }: PageState,
): Promise<string> {
  if (state === 'none') return `no price: ${await fetchFailureReason(pair, last)}.`
  const { statements = [] } = await fetchJson<Explanation>(`/v1/rounds/${last}/why`)
  const round = rounds.find((each) => each.round === last)
  const missing = statements.find(({ id }) => id === round?.id)?.missing ?? []
  return missing.find((each) => each.signer === signer)?.sentence ?? 'This node has no record of why it did not sign.'
}
