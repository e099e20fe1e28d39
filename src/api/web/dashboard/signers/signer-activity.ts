/** Tracks which of the recent rounds a signer has signed, and explains the rounds that it missed. */

import { groupIntoRanges } from '../../../../lib/ranges.ts'
import { formatCount } from '../../../../lib/text.ts'
import { fetchJson } from '../../site/api-client.ts'
import type { Explanation } from '../../site/api-types.ts'
import { svg } from '../../site/ui/dom.ts'
import { formatRoundTime } from '../../site/ui/time-format.ts'
import { fetchFailureReason, getLastPastDueRound } from '../state/missing-rounds.ts'
import { type PageState, getSettings } from '../state/page-state.ts'
import { getSignersAt } from './signer-status.ts'

/**
 * What a signer did in a round:
 * - `signed`: its signature is on the round's price
 * - `missed`: the round has a price without its signature
 * - `no-price`: the round has no price at all
 * - `not-counted`: the address was not on the list of signers in that round, or the page has not loaded the round
 */
type RoundState = 'signed' | 'missed' | 'no-price' | 'not-counted'

/** How many rounds a signer's activity bar covers. */
export const ACTIVITY_ROUNDS = 48

interface SignerActivity {
  readonly firstRound: number
  /** One state per round, starting with `firstRound`. */
  readonly states: readonly RoundState[]
}

export function computeSignerActivity(state: PageState, signer: string): SignerActivity {
  const { rounds } = state
  const { intervalMs } = getSettings(state)
  const lastRound = Math.max(getLastPastDueRound(state), rounds[0]?.round ?? 0)
  const firstRound = lastRound - ACTIVITY_ROUNDS + 1
  const oldestLoadedRound = rounds.at(-1)?.round ?? Infinity
  const roundsByNumber = new Map(rounds.slice(0, ACTIVITY_ROUNDS).map((round) => [round.round, round]))

  function getRoundState(roundNumber: number): RoundState {
    // An open network has no list of signers, so anyone may sign.
    const wasSigner = getSignersAt(state, roundNumber * intervalMs)?.includes(signer) ?? true
    if (!wasSigner || roundNumber < oldestLoadedRound) return 'not-counted'

    const round = roundsByNumber.get(roundNumber)
    if (round === undefined) return 'no-price'
    return round.signers.includes(signer) ? 'signed' : 'missed'
  }

  return {
    firstRound,
    states: Array.from({ length: ACTIVITY_ROUNDS }, (_, index) => getRoundState(firstRound + index)),
  }
}

/** Describes a signer's activity, for example as `signed 46 of the last 48 rounds and missed 2`. */
export function describeActivity({ states }: SignerActivity): string {
  const count = (wanted: RoundState): number => states.filter((state) => state === wanted).length
  const countedRounds = states.length - count('not-counted')
  const summary = `signed ${count('signed')} of the last ${formatCount(countedRounds, 'round')} and missed ${count('missed')}`
  if (count('no-price') === 0) return summary
  return `${summary}, and the other ${count('no-price')} had no price at all`
}

const BAR_HEIGHT = 12
const MARK_WIDTH = 2
/** The width of a mark plus the space after it. */
const MARK_PITCH = 3

/** The mark for each state. Marks differ in height as well as color. Rounds that are not counted get no mark. */
const MARKS = [
  { state: 'signed', height: BAR_HEIGHT, fill: 'var(--good)' },
  { state: 'missed', height: 6, fill: 'var(--bad)' },
  { state: 'no-price', height: 2, fill: 'var(--control)' },
] as const

/** Draws a signer's activity as a row of marks, with the oldest round on the left. */
export function drawActivityBar(activity: SignerActivity): SVGElement {
  const paths = MARKS.map(({ state, height, fill }) => {
    const rectangles = findIndexes(activity, state).map(
      (index) => `M${MARK_PITCH * index} ${BAR_HEIGHT - height}h${MARK_WIDTH}v${height}h-${MARK_WIDTH}z`,
    )
    return svg('path', { fill, d: rectangles.join('') })
  })
  const attributes = {
    class: 'rounds-bar',
    viewBox: `0 0 ${MARK_PITCH * activity.states.length} ${BAR_HEIGHT}`,
    preserveAspectRatio: 'none',
    role: 'img',
    'aria-label': describeActivity(activity),
  }
  return svg('svg', attributes, paths)
}

/** Finds the positions of the rounds that have the given state. */
function findIndexes({ states }: SignerActivity, state: RoundState): readonly number[] {
  return [...states.keys()].filter((index) => states[index] === state)
}

/** Consecutive rounds that a signer didn't sign, presumably all for the same reason. */
interface MissedRun {
  readonly state: 'missed' | 'no-price'
  readonly first: number
  readonly last: number
}

/** Only the newest runs are explained, because each one requires a request to the node. */
const MAX_EXPLAINED_RUNS = 8

/** Groups the rounds that a signer didn't sign into runs, newest first. */
export function listMissedRuns(activity: SignerActivity): readonly MissedRun[] {
  const runs: MissedRun[] = []
  for (const state of ['missed', 'no-price'] as const) {
    const rounds = findIndexes(activity, state).map((index) => activity.firstRound + index)
    for (const { first, last } of groupIntoRanges(rounds)) runs.push({ state, first, last })
  }
  return runs.toSorted((a, b) => b.last - a.last).slice(0, MAX_EXPLAINED_RUNS)
}

/** Loads one line of text for each run, with its time and the reason why the signer didn't sign. */
export async function explainMissedRounds(
  runs: readonly MissedRun[],
  signer: string,
  state: PageState,
): Promise<string[]> {
  const { intervalMs } = getSettings(state)
  const formatRound = (round: number): string => formatRoundTime(round * intervalMs, intervalMs, state.nowMs)

  async function explainRun(run: MissedRun): Promise<string> {
    const reason = await fetchRunReason(run, signer, state)
    if (run.first === run.last) return `${formatRound(run.first)}: ${reason}`
    return `${formatRound(run.first)} to ${formatRound(run.last)}: ${reason}`
  }

  return Promise.all(runs.map(explainRun))
}

/** Fetches the reason why a signer didn't sign the last round of a run. The page shows that reason for the whole run. */
async function fetchRunReason(run: MissedRun, signer: string, { pair, rounds }: PageState): Promise<string> {
  if (run.state === 'no-price') return `no price: ${await fetchFailureReason(pair, run.last)}.`

  const { statements = [] } = await fetchJson<Explanation>(`/v1/rounds/${run.last}/why`)
  const priceId = rounds.find(({ round }) => round === run.last)?.id
  const missingSignatures = statements.find(({ id }) => id === priceId)?.missing ?? []
  const explanation = missingSignatures.find((missing) => missing.signer === signer)?.sentence
  return explanation ?? 'This node has no record of why it did not sign.'
}
