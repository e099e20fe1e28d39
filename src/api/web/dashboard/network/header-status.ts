import { formatCount } from '../../../../lib/text.ts'
import { showNetworkInHeader } from '../../site/header.ts'
import {
  getPriceProblems,
  getReadinessProblems,
  getSignerAvailability,
  isNotSigning,
  isStarting,
  isWaitingForOtherNodes,
} from '../signers/signer-status.ts'
import type { PageState } from '../state/page-state.ts'
import { showText } from '../ui/dom.ts'
import { isUpToDate } from './node-condition.ts'

interface HeaderStatus {
  readonly text: string
  readonly isHealthy: boolean
}

const NEEDS_ATTENTION: HeaderStatus = { text: 'This node needs attention', isHealthy: false }

/** Updates the site header with the network's badge and a short status, such as `4 of 4 signers online`. */
export function renderHeader(state: PageState): void {
  if (state.network !== null) showNetworkInHeader(state.network)
  const { text, isHealthy } = getHeaderStatus(state)
  showText('summary', text, { 'data-connection': state.connection, class: ['summary', !isHealthy && 'warn'] })
}

/** Returns the most important problem with the connection, this node or the signers, or else how many signers are online. */
export function getHeaderStatus(state: PageState): HeaderStatus {
  const { network, networkError, connection } = state
  if (connection === 'lost') return { text: 'No connection', isHealthy: false }
  if (network === null) return { text: networkError ?? 'Connecting…', isHealthy: networkError === null }
  if (isWaitingForOtherNodes(state)) return { text: 'No other nodes yet', isHealthy: false }
  if (getReadinessProblems(state).local.length > 0) return NEEDS_ATTENTION

  const priceProblems = getPriceProblems(state)
  const overduePairs = priceProblems.filter(({ code }) => code === 'overdue').flatMap(({ pairs }) => pairs)
  // "Overdue" is shown only if the node is ready. Otherwise signers are probably offline, and the count below explains more.
  if (overduePairs.length > 0 && network.health.ready) {
    const subject = overduePairs.length === 1 ? overduePairs[0] : formatCount(overduePairs.length, 'pair')
    return { text: `${subject} overdue`, isHealthy: false }
  }
  if (priceProblems.some(({ code }) => code !== 'overdue')) return NEEDS_ATTENTION

  const { signers, offline, onlineCount, conditions } = getSignerAvailability(state)
  const notSigningCount = signers.filter((signer) => !offline.includes(signer) && isNotSigning(state, signer)).length
  if (notSigningCount > 0) {
    return { text: `${onlineCount - notSigningCount} of ${signers.length} signers signing`, isHealthy: false }
  }

  const isReadyOrStarting = network.health.ready || isStarting(state)
  const areAllSignersHealthy = [...conditions.values()].every(isUpToDate)
  return {
    text: `${onlineCount} of ${formatCount(signers.length, 'signer')} online`,
    isHealthy: isReadyOrStarting && areAllSignersHealthy,
  }
}
