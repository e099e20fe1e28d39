import { fetchJson } from './api-client.ts'
import type { Explanation } from './api-types.ts'
import type { Gap } from '../chart/chart-data.ts'
import { createList, createParagraph } from '../ui/dialog.ts'
import { type Content, el } from '../ui/dom.ts'
import { localizeMessage } from '../ui/format.ts'
import { type PageState, getConstants } from './page-state.ts'

/**
 * The next round whose price is not late, and when that is expected: some rounds after the one that the node named when it was
 * asked; null on a bootstrap node.
 */
export function getNextRound({ network, rounds, nowMs }: PageState) {
  const { nextPrice: named = null, constants = null } = network ?? {}
  if (named === null || constants === null) return null
  const { intervalMs } = constants
  const namedMs = Date.parse(named.time)
  const later = Math.max(0, Math.floor((nowMs - namedMs) / intervalMs) + 1, (rounds[0]?.round ?? 0) + 1 - named.round)
  return { round: named.round + later, expectedMs: namedMs + later * intervalMs }
}

/** The newest round that should have a price by now, as the one after it does; 0 on a bootstrap node. */
export function getLastEndedRound(state: PageState): number {
  return (getNextRound(state)?.round ?? 2) - 2
}

/** The newest round that should have a price, of those that the page shows. */
export function getLastVisibleRound(state: PageState): number {
  const { toMs = Infinity } = state.zoom?.window ?? {}
  return Math.min(Math.ceil(toMs / getConstants(state).intervalMs) - 1, getLastEndedRound(state))
}

/** The newest round that has ended, if it has no price. */
export function findFailedRound(state: PageState): number | undefined {
  const [newest] = state.rounds
  const ended = getLastEndedRound(state)
  return newest !== undefined && newest.round < ended ? ended : undefined
}

export function describeGap({ first, last }: Gap, reason: string): string {
  const what = first === last ? 'no price' : `no price in ${last - first + 1} rounds`
  return `${what}${reason === '' ? '' : `: ${localizeMessage(reason)}`}`
}

/** Asks this page's node why a round has no price. */
export async function fetchFailureReason(pair: string | null, round: number): Promise<string> {
  const { failures = [] } = await fetchJson<Explanation>(`/v1/rounds/${round}/why`)
  return failures.find((failure) => failure.pair === pair)?.reason ?? 'the reason is unknown'
}

/** All that this page's node knows of a round or a statement. */
export async function loadExplanation(path: string): Promise<Content> {
  const explanation = await fetchJson<Explanation>(path)
  const { sentences, failures = [], statements = [], wouldPass = null } = explanation
  // A signer is missing for each statement of a round, usually for the same reason.
  // Nobody is expected to sign a statement that was left out.
  const absences = [explanation, ...statements].flatMap(({ missing = [], leftOut }) => (leftOut ? [] : missing))
  const missing = [...new Map(absences.map(({ signer, sentence }) => [signer, localizeMessage(sentence)])).values()]
  return [
    failures.map(({ pair, reason }) => createParagraph(localizeMessage(`${pair}: ${reason}.`), 'verification')),
    el('h3', {}, 'Details from this node'),
    createList(sentences.map((sentence) => localizeMessage(sentence))),
    missing.length > 0 && [el('h3', {}, 'Missing signatures'), createList(missing)],
    wouldPass !== null && [el('h3', {}, 'Needed for a quorum'), createParagraph(localizeMessage(wouldPass))],
  ]
}
