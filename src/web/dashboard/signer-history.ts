import { rangesOf } from '../../lib/ranges.ts'
import { counted } from '../../lib/text.ts'
import { fetchJson } from './api-client.ts'
import type { Explanation } from './api-types.ts'
import { type DialogContent, list, paragraph } from './dialog.ts'
import { el, svg } from './dom.ts'
import { localText, signerText, timeText } from './format.ts'
import { endedRound, fetchReason } from './missing-rounds.ts'
import { CONDITION_TEXTS, NOT_SIGNING } from './node-text.ts'
import { LINES, type Page, type PageState, constantsOf } from './page-state.ts'
import { attendanceOf, isNotSigning, signersAt } from './signers.ts'
import { type Line, section, signerCell, table } from './table-view.ts'

/** What a signer did in a round: `none` when the round has no price at all, `absent` when it could not sign, or nothing is known. */
type RoundState = 'signed' | 'missed' | 'none' | 'absent'

const SHOWN = 48

/** The last rounds of a signer, the oldest first. */
interface SignerHistory {
  readonly first: number
  readonly states: readonly RoundState[]
}

/** The signers, each with its last rounds and its condition. */
export function signersSection(page: Page): HTMLElement {
  const signers = Array.from(attendanceOf(page).conditions, ([signer, condition]) => {
    const isInactive = condition === 'here' && isNotSigning(page, signer)
    return {
      signer,
      state: isInactive ? 'behind' : condition,
      text: isInactive ? NOT_SIGNING : CONDITION_TEXTS[condition],
    }
  })
  // With many signers, those with problems first.
  if (signers.length > LINES) signers.sort((a, b) => Number(a.state === 'here') - Number(b.state === 'here'))
  const lines = signers.slice(0, LINES).map(({ signer, state, text }): Line => {
    const history = signerHistory(page, signer)
    const name = signerCell(signer, page.network?.names)
    const label = `${name.textContent}, ${text}, ${historyText(history)}: reasons`
    const button = { label, open: () => page.open((now) => signerContent(now, signer)) }
    return { key: signer, state, cells: [name, historyBar(history), text], button }
  })
  const columns = { Name: 'who', [`Last ${SHOWN} rounds`]: 'rounds', Now: 'state' }
  const all = el('a', { id: 'all-signers', href: '#network' }, `All ${signers.length} signers`)
  return section('signers', 'Signers', table('signers', columns, lines), signers.length > LINES && all)
}

export function signerHistory(state: PageState, signer: string): SignerHistory {
  const { rounds } = state
  const last = Math.max(endedRound(state), rounds[0]?.round ?? 0)
  const first = last - SHOWN + 1
  const byNumber = new Map(rounds.slice(0, SHOWN).map((round) => [round.round, round]))
  const oldest = rounds.at(-1)?.round ?? Infinity
  const stateOf = (number: number): RoundState => {
    const round = byNumber.get(number)
    const isAllowed = signersAt(state, number * constantsOf(state).intervalMs)?.includes(signer) ?? true
    if (!isAllowed || number < oldest) return 'absent'
    return round === undefined ? 'none' : round.signers.includes(signer) ? 'signed' : 'missed'
  }
  return { first, states: Array.from({ length: SHOWN }, (_, at) => stateOf(first + at)) }
}

/** The same in words. */
export function historyText({ states }: SignerHistory): string {
  const count = (state: RoundState): number => states.filter((each) => each === state).length
  const signed = `signed ${count('signed')} of the last ${counted(states.length - count('absent'), 'round')}`
  const none = count('none') === 0 ? '' : `, and ${count('none')} had no price at all`
  return `${signed}, missed ${count('missed')}${none}`
}

/** The mark of a round; `absent` has none. The states differ by more than their colours. */
const MARKS = [
  { state: 'signed', height: 12, fill: 'var(--good)' },
  { state: 'missed', height: 6, fill: 'var(--bad)' },
  { state: 'none', height: 2, fill: 'var(--control)' },
] as const

function historyBar(history: SignerHistory): SVGElement {
  const { states } = history
  const paths = MARKS.map(({ state, height, fill }) => {
    const marks = states.map((each, at) => (each === state ? `M${3 * at} ${12 - height}h2v${height}h-2z` : ''))
    return svg('path', { fill, d: marks.join('') })
  })
  const size = { viewBox: `0 0 ${3 * states.length} 12`, preserveAspectRatio: 'none' }
  return svg('svg', { class: 'rounds-bar', ...size, role: 'img', 'aria-label': historyText(history) }, paths)
}

/** Consecutive rounds in which nothing was signed, for the same reason as far as is known. */
interface Run {
  readonly state: 'missed' | 'none'
  readonly first: number
  readonly last: number
}

/** Explained ones, the newest. */
const RUNS_LIMIT = 8

function runsOf({ first, states }: SignerHistory): readonly Run[] {
  const runs = (['missed', 'none'] as const).flatMap((state) => {
    const rounds = states.flatMap((each, at) => (each === state ? first + at : []))
    return rangesOf(rounds).map(({ first: from, last }): Run => ({ state, first: from, last }))
  })
  return runs.toSorted((a, b) => b.last - a.last).slice(0, RUNS_LIMIT)
}

/** Why a signer has not signed some of the last rounds. */
function signerContent(state: PageState, signer: string): DialogContent {
  const history = signerHistory(state, signer)
  const { intervalMs } = constantsOf(state)
  const timeOf = (round: number): string => timeText(round * intervalMs, intervalMs, state.nowMs)
  const explain = async (run: Run): Promise<string> => {
    const reason = await reasonOf(run, signer, state)
    const time = run.first === run.last ? timeOf(run.first) : `${timeOf(run.first)} to ${timeOf(run.last)}`
    return `${time}: ${localText(reason)}`
  }
  const runs = runsOf(history)
  const address = paragraph(signer, 'address')
  return {
    title: `Signer ${signerText(signer, state.network?.names)}`,
    parts: [address, el('div', {}, historyBar(history)), paragraph(`It ${historyText(history)}.`)],
    load: async () => runs.length > 0 && [el('h3', {}, 'Why'), list(await Promise.all(runs.map(explain)))],
    version: JSON.stringify(runs),
  }
}

async function reasonOf({ state, last }: Run, signer: string, { pair, rounds }: PageState): Promise<string> {
  if (state === 'none') return `no price: ${await fetchReason(pair, last)}.`
  const { statements = [] } = await fetchJson<Explanation>(`/v1/rounds/${last}/why`)
  const round = rounds.find((each) => each.round === last)
  const missing = statements.find(({ id }) => id === round?.id)?.missing ?? []
  return missing.find((each) => each.signer === signer)?.sentence ?? 'This node does not know why it has not signed.'
}
