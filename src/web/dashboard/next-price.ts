import { counted } from '../../lib/text.ts'
import { roundAt } from '../../protocol/statement.ts'
import type { PendingStatement } from './api-types.ts'
import { type DialogContent, paragraph } from './dialog.ts'
import { byId, el, patch, setText, svg } from './dom.ts'
import { MINUTE, countdown, duration, formatClock } from './format.ts'
import { explain, failedRound, nextRound } from './missing-rounds.ts'
import { type PageState, constantsOf, hasFewPrices, quietLeftMs } from './page-state.ts'
import { decimalsIn, displayPrice } from './price-text.ts'
import { absenceText, attendanceOf, signersAt } from './signers.ts'

/** What a signer did with a statement; `absent` when its node cannot be reached. */
type DotState = 'signed' | 'missing' | 'refused' | 'absent'

/** How far the next price is. */
interface NextPrice {
  /** Waiting for the next round, for signers to return, for signatures, or for the end of the quiet period. */
  readonly phase: 'waiting' | 'blocked' | 'collecting' | 'quiet'
  /** The statement that is being signed. */
  readonly pending?: PendingStatement
  /** Until the price is expected; null while that depends on the signers. */
  readonly leftMs: number | null
  /** One for each signer. */
  readonly dots: readonly DotState[]
}

const PENDING: ReadonlySet<string> = new Set(['collecting', 'quorum', 'closed'])

/** The statement that will be the next price, or else when the next round will have one; null on a bootstrap node. */
export function nextPrice(state: PageState): NextPrice | null {
  const next = nextRound(state)
  if (next === null) return null
  const { pair, rounds, statements, nowMs } = state
  const { intervalMs, minimumSigners } = constantsOf(state)
  const { signers: expected, absent, present } = attendanceOf(state)
  const dotOf = (signer: string): DotState => (absent.includes(signer) ? 'absent' : 'missing')
  const [pending] = statements
    .filter((each) => each.pair === pair && each.round > (rounds[0]?.round ?? -1) && PENDING.has(each.phase))
    .filter(({ leftOut }) => leftOut === undefined)
    .toSorted((a, b) => quietLeftMs(state, a) - quietLeftMs(state, b) || b.signers.length - a.signers.length)
  if (pending === undefined) {
    const dots = (signersAt(state, next.round * intervalMs) ?? expected).map(dotOf)
    if (present < minimumSigners) return { phase: 'blocked', leftMs: null, dots }
    return { phase: 'waiting', leftMs: next.expectedMs - nowMs, dots }
  }
  const signed = new Set(pending.signers.map(({ signer }) => signer))
  const refused = new Set(pending.refusals.map(({ signer }) => signer))
  const signers = signersAt(state, pending.round * intervalMs) ?? [...signed, ...pending.missing].toSorted()
  const dots = signers.map((signer) =>
    signed.has(signer) ? 'signed' : refused.has(signer) ? 'refused' : dotOf(signer),
  )
  const leftMs = quietLeftMs(state, pending)
  if (leftMs < Infinity) return { phase: 'quiet', pending, leftMs, dots }
  // Who has signed may have left since.
  return { phase: presentOf(dots) < minimumSigners ? 'blocked' : 'collecting', pending, leftMs: null, dots }
}

function presentOf(dots: NextPrice['dots']): number {
  return dots.filter((state) => state !== 'absent').length
}

function signedOf(dots: NextPrice['dots']): number {
  return dots.filter((state) => state === 'signed').length
}

/** Shows the indicator of the next price, and what stands in place of a chart with one or two points. */
export function renderNext(state: PageState): void {
  const next = state.connection === 'lost' ? null : nextPrice(state)
  const { intervalMs, quietPeriodMs } = constantsOf(state)
  const label = next?.phase === 'waiting' && failedRound(state) !== undefined ? 'Next attempt' : 'Next price'
  const [middle, price, progress] = next === null ? ['?', 'unknown', 'no connection'] : nextTexts(next, state)
  const share = next?.leftMs ? next.leftMs / (next.phase === 'quiet' ? quietPeriodMs : intervalMs) : 0
  const lines = [el('span', {}, label), el('strong', {}, price), el('span', {}, progress)]
  byId('next').dataset['phase'] = next?.phase ?? 'unknown'
  patch(byId('next'), ring(next, share, middle), el('span', { class: 'next-text soft' }, lines))
  const isFew = hasFewPrices(state)
  for (const id of ['chart', 'chart-tools']) byId(id).hidden = isFew
  byId('few').hidden = !isFew || next === null
  if (isFew && next !== null) renderFew(next, state)
}

export function nextTexts(
  next: NextPrice,
  state: PageState,
): readonly [middle: string, price: string, progress: string] {
  const { phase, pending, leftMs, dots } = next
  const { intervalMs, minimumSigners } = constantsOf(state)
  const count = phase === 'blocked' ? presentOf(dots) : signedOf(dots)
  const middle = leftMs === null ? `${count}/${dots.length}` : countdown(leftMs)
  if (phase === 'blocked') return [middle, 'waits for signers', `${count} online, ${minimumSigners} needed`]
  if (pending === undefined) return [middle, formatClock(state.nowMs + (leftMs ?? 0)), `every ${duration(intervalMs)}`]
  return [middle, displayPrice(pending.price, decimalsIn(state.rounds)), `signed by ${count} of ${dots.length}`]
}

/** When the next price comes, and how to get prices more often. */
function renderFew({ phase, leftMs, dots }: NextPrice, state: PageState): void {
  const { intervalMs, minimumSigners } = constantsOf(state)
  const missing = counted(minimumSigners - signedOf(dots), 'more signature')
  const text = leftMs === null ? `needs ${missing}` : `is expected in ${duration(leftMs + 999)}`
  const absence = phase === 'blocked' ? absenceText(state) : ''
  setText(byId('few-next'), absence || `The next price ${text}.`)
  // No advice to beginners while something is wrong.
  byId('few-help').hidden = absence !== ''
  byId('few-slow').hidden = intervalMs <= MINUTE
}

/** What happens now in plain words, and the details that the node knows. */
export function nextContent(state: PageState): DialogContent {
  const { phase, pending, dots } = nextPrice(state) ?? {}
  const round = roundAt(state.nowMs, constantsOf(state).intervalMs)
  const path = pending === undefined ? `/v1/rounds/${round}/why` : `/v1/statements/${pending.id}/why`
  const parts = explainNext(state).map((text) => paragraph(text))
  const version = [path, state.connection, phase, dots].join()
  return { title: 'The next price', parts, load: () => explain(path), version }
}

export function explainNext(state: PageState): readonly string[] {
  const next = nextPrice(state)
  const { intervalMs, quietPeriodMs, minimumSigners } = constantsOf(state)
  if (state.connection === 'lost') return ['This page has lost the connection to its node.']
  if (next === null) return ['This node has no prices.']
  const signed = `Now ${signedOf(next.dots)} of ${next.dots.length} signers have signed`
  const now = {
    waiting: `Now the signers wait for the next round. Its price is expected in ${duration(next.leftMs ?? 0)}.`,
    blocked: absenceText(state),
    collecting: `${signed}; ${minimumSigners} are needed.`,
    quiet: `${signed}, which is enough. The price is stored in ${duration((next.leftMs ?? 0) + 999)}; a further signature extends this time.`,
  }[next.phase]
  const rule = `Every ${duration(intervalMs)}, each signer proposes the price that it sees, and signs the proposals that are close to that price and not at the edge of the range. A price is stored with at least ${minimumSigners} signatures, once no further one has arrived for ${duration(quietPeriodMs)}.`
  return [now, rule]
}

const SIZE = 64
const MIDDLE = SIZE / 2
const ARC_RADIUS = 21
const ARC_LENGTH = 2 * Math.PI * ARC_RADIUS
const DOTS_RADIUS = 28.4

/** A dot for each signer around an arc for the remaining time, with a text in the middle. @param share - of the arc */
function ring(next: NextPrice | null, share: number, text: string): SVGElement {
  const { dots = [], phase } = next ?? {}
  const circle = { cx: MIDDLE, cy: MIDDLE, r: ARC_RADIUS, 'stroke-width': 2 }
  const stroke = phase === 'quiet' ? 'var(--good)' : 'var(--control)'
  const arc = { 'stroke-dasharray': ARC_LENGTH, 'stroke-dashoffset': (ARC_LENGTH * Math.max(0, 1 - share)).toFixed(2) }
  const circles = dots.map((state, at) => {
    const angle = (2 * Math.PI * at) / dots.length - Math.PI / 2
    const [cx, cy] = [MIDDLE + DOTS_RADIUS * Math.cos(angle), MIDDLE + DOTS_RADIUS * Math.sin(angle)]
    return svg('circle', { class: ['dot', state], cx, cy, r: Math.min(3, 62 / dots.length) })
  })
  return svg('svg', { class: 'ring', viewBox: `0 0 ${SIZE} ${SIZE}`, fill: 'none', 'aria-hidden': 'true' }, [
    svg('circle', { ...circle, stroke: 'var(--rule)' }),
    svg('circle', { ...circle, ...arc, stroke, transform: `rotate(-90 ${MIDDLE} ${MIDDLE})` }),
    circles,
    svg('text', { x: MIDDLE, y: MIDDLE + 4.2, 'text-anchor': 'middle' }, text),
  ])
}
