import { formatCount, toSentence } from '../../../../lib/text.ts'
import { fetchJson } from '../../site/api-client.ts'
import type { Explanation, PendingStatement } from '../../site/api-types.ts'
import { type Content, el } from '../../site/ui/dom.ts'
import { createButton, createList, createParagraph } from '../../site/ui/elements.ts'
import { formatSigner, localizeMessage } from '../../site/ui/format.ts'
import { formatTime } from '../../site/ui/time-format.ts'
import { getNodeDialog } from '../network/node-details.ts'
import { formatProposedPrice } from '../round/live-round-labels.ts'
import { type SignerInRound, getLiveRound } from '../round/live-round.ts'
import { type Page, type PageState, getSettings } from '../state/page-state.ts'
import type { DialogContent } from '../ui/dialog.ts'
import {
  computeSignerActivity,
  describeActivity,
  drawActivityBar,
  explainMissedRounds,
  listMissedRuns,
} from './signer-activity.ts'

/** Opens the dialog that explains what a signer did in the live round, and why it missed earlier rounds. */
export function openSignerDialog({ openDialog }: Page, address: string): void {
  openDialog((page) => getSignerDialog(page, address))
}

function getSignerDialog(page: Page, address: string): DialogContent | undefined {
  const round = getLiveRound(page)
  const signer = round?.signers.find((candidate) => candidate.address === address)
  if (round === null || signer === undefined) return undefined

  const [status = '', ...reasons] = explainStatus(signer, page)
  const activity = computeSignerActivity(page, address)
  const missedRuns = listMissedRuns(activity)
  const failedThisRound = signer.status === 'no-quorum' || signer.status === 'no-proposal'
  const load = async (): Promise<Content> => {
    const missingSignatures = failedThisRound ? await loadMissingSignatures(signer, round.number) : []
    return [
      drawReasons('Missing signatures in this round', missingSignatures),
      drawReasons('Missed rounds', await explainMissedRounds(missedRuns, address, page)),
      page.nodes.has(address) && el('p', { class: 'actions' }, createNodeDetailsButton(page, address)),
    ]
  }

  const selfSuffix = address === page.network?.self ? ' (this node)' : ''
  return {
    title: `Signer ${formatSigner(address, page.network?.names)}${selfSuffix}`,
    body: [
      createParagraph(address, 'address'),
      createParagraph(status, 'strong'),
      createList(reasons),
      el('h3', {}, 'Recent rounds'),
      el('div', {}, drawActivityBar(activity)),
      createParagraph(`It ${describeActivity(activity)}.`),
    ],
    load,
    // The reasons are loaded again whenever the round, its refusals or the missed rounds change.
    version: JSON.stringify([failedThisRound && [round.number, signer.statement?.refusals.length], missedRuns]),
  }
}

function createNodeDetailsButton({ openDialog }: Page, address: string): HTMLElement {
  const button = createButton('Node details', () => openDialog((page) => getNodeDialog(page, address)))
  // The id lets the button keep the focus when the dialog updates.
  button.id = 'node-details'
  return button
}

function drawReasons(title: string, reasons: readonly string[]): Content {
  if (reasons.length === 0) return null
  return [el('h3', {}, title), createList(reasons.map((reason) => localizeMessage(reason)))]
}

/** Returns a sentence about the signer's status in the live round, followed by any reasons that the page already knows. */
function explainStatus(signer: SignerInRound, state: PageState): readonly string[] {
  const { address, statement } = signer
  const proposed = `It proposed ${formatProposedPrice(signer, state)}`
  const signatures = `${statement?.signers.length} of the ${getSettings(state).minimumSigners} required signatures`
  const refusals = statement?.refusals.map(({ sentence }) => localizeMessage(sentence, state.nowMs)) ?? []
  switch (signer.status) {
    case 'offline':
      return explainOffline(signer, state)
    case 'waiting':
      return ['It has not proposed a price in this round yet.']
    case 'proposed':
      return [`${proposed}, which has ${signatures}.`, ...refusals]
    case 'quorum':
      return [`${proposed}, which has a quorum and is waiting to be written.`, ...refusals]
    case 'written':
      return [`${proposed}, which reached a quorum and was written to the database.`]
    case 'no-quorum':
      return [`${proposed}, which received only ${signatures}.`, ...refusals]
    case 'left-out':
      return [`${proposed}, which was left out of this round.`, explainLeftOut(statement), ...refusals]
    case 'disputed':
      return [`${proposed}, but it also signed a different price for this round, so neither counts.`]
    case 'rejected':
      return [
        `${proposed}, which has a quorum, but the database rejected the row.`,
        "See this node's log for the reason.",
      ]
    case 'co-signed':
      return ['It co-signed other proposals in this round, but no proposal of its own has arrived.']
    case 'no-proposal':
      return ['No proposal from this signer has arrived in this round.', ...explainNoProposal(address, state)]
    case 'not-signing':
      return ['It is online, but has not signed for several rounds.', ...explainNotSigning(address, state)]
  }
}

function explainOffline({ address, condition }: SignerInRound, { nodes, nowMs }: PageState): readonly string[] {
  const snapshot = nodes.get(address)
  if (snapshot === undefined) return ['This node has not heard from it.', 'It may be stopped, or unable to connect.']
  const { heardAgoMs, lostTime } = snapshot.node
  const lastStatus = `Its last status message arrived at ${formatTime(snapshot.receivedAtMs - heardAgoMs, nowMs)}.`
  if (condition === 'unconnected') {
    return ['It is running, but no connection carries prices between it and this node.', lastStatus]
  }
  if (lostTime === null) return ['It is offline.', lastStatus]
  return ['It is offline.', `The connection to it was lost at ${formatTime(Date.parse(lostTime), nowMs)}.`, lastStatus]
}

function explainLeftOut(statement: PendingStatement | undefined): string {
  if (statement?.leftOut === 'late') return 'It arrived after the other signers had agreed on a price.'
  return 'It was the highest or lowest proposal, and too far from the others. This is normal in a fast market, and keeps any single signer from choosing the price.'
}

/** Explains a missing proposal. This node knows only the state of its own sources, so for other signers it can only guess. */
function explainNoProposal(address: string, { network, pair }: PageState): readonly string[] {
  const sourcesOfPair = network?.sources.filter((source) => source.pair === pair) ?? []
  const problems = sourcesOfPair.map(({ problem }) => problem).filter((problem) => problem !== null)
  if (address === network?.self && problems.length > 0) return problems.map(toSentence)

  const cause =
    'A signer makes no proposal if it cannot fetch the price, or if it has just started or stopped. See its log for the reason.'
  if (problems.length === 0) return [cause]
  return [cause, `This node has problems with ${formatCount(problems.length, 'source')}: ${problems.join('; ')}.`]
}

function explainNotSigning(address: string, { network, nowMs }: PageState): readonly string[] {
  const entries = network?.health.notSigning.filter(({ signer }) => signer === address) ?? []
  return entries.map(({ sentence }) => localizeMessage(sentence, nowMs))
}

/**
 * Loads the node's explanations for missing signatures. If this signer made a proposal, the result explains why other signers
 * didn't sign that proposal. Otherwise, it explains why this signer didn't sign the other proposals.
 */
async function loadMissingSignatures({ address, statement }: SignerInRound, round: number): Promise<string[]> {
  if (statement === undefined) {
    const { statements = [] } = await fetchJson<Explanation>(`/v1/rounds/${round}/why`)
    const missingSignature = statements.flatMap(({ missing }) => missing).find(({ signer }) => signer === address)
    return missingSignature === undefined ? [] : [missingSignature.sentence]
  }

  const { missing = [] } = await fetchJson<Explanation>(`/v1/statements/${encodeURIComponent(statement.id)}/why`)
  // The dialog already lists the refusals.
  const refusers = new Set(statement.refusals.map(({ signer }) => signer))
  return missing.filter(({ signer }) => !refusers.has(signer)).map(({ sentence }) => sentence)
}
