import { formatCount } from '../../../../lib/text.ts'
import { showNetworkInHeader } from '../../site/header.ts'
import { showText } from '../../site/ui/dom.ts'
import { getFreshness } from '../price/price-verdict.ts'
import {
  getPriceProblems,
  getReadinessProblems,
  getSignerAvailability,
  isNotSigning,
  isStarting,
  isWaitingForOtherNodes,
} from '../signers/signer-status.ts'
import { type PageState, getSettings } from '../state/page-state.ts'
import { describeSilentNodes, getSignerNoun, isUpToDate } from './node-condition.ts'

interface HeaderStatus {
  readonly text: string
  /** `bad` means that no prices are arriving, and `warn` stands for any lesser problem. */
  readonly level: 'good' | 'warn' | 'bad'
}

const PRICES_STOPPED = 'Prices have stopped'
const NEEDS_ATTENTION: HeaderStatus = { text: 'This node needs attention', level: 'warn' }
const DATABASE_DOWN: HeaderStatus = { text: 'Database unavailable', level: 'warn' }

/** Updates the site header with the network's badge and a short status, such as `4 of 4 signers online`. */
export function renderHeader(state: PageState): void {
  if (state.network !== null) showNetworkInHeader(state.network)
  const { text, level } = getHeaderStatus(state)
  showText('summary', text, { 'data-connection': state.connection, class: ['summary', level !== 'good' && level] })
}

/** Returns the most important problem with the connection, the prices, this node or the signers, or else how many signers are online. */
export function getHeaderStatus(state: PageState): HeaderStatus {
  const { network, networkError, connection } = state
  if (connection === 'lost') return { text: 'No connection', level: 'bad' }
  if (network === null) return { text: networkError ?? 'Connecting…', level: networkError === null ? 'good' : 'warn' }
  if (isWaitingForOtherNodes(state)) return { text: 'No other nodes yet', level: 'warn' }

  const nodesStatus = getNodesStatus(state)
  const outage = describeOutage(state)
  if (outage === undefined) return nodesStatus
  return { text: nodesStatus.level === 'good' ? outage : `${outage} · ${nodesStatus.text}`, level: 'bad' }
}

/** Says which prices have stopped, if any. */
export function describeOutage(state: PageState): string | undefined {
  const { pairs, minimumSigners } = getSettings(state)
  const overdue = getPriceProblems(state).filter(({ code }) => code === 'overdue')
  const stoppedPairs = new Set(overdue.flatMap((problem) => problem.pairs))

  // The page can tell sooner than the node, which waits for one and a half rounds, and starts over when it restarts.
  const [latest] = state.rounds
  if (latest !== undefined && !isStarting(state)) {
    if (getSignerAvailability(state).onlineCount < minimumSigners) return PRICES_STOPPED
    if (getFreshness(state) === 'old' && !state.mayLackRounds) stoppedPairs.add(latest.pair)
  }

  const [firstPair] = stoppedPairs
  if (firstPair === undefined) return undefined
  if (pairs.every((pair) => stoppedPairs.has(pair))) return PRICES_STOPPED
  return stoppedPairs.size === 1 ? `${firstPair} has stopped` : `${stoppedPairs.size} pairs have stopped`
}

function getNodesStatus(state: PageState): HeaderStatus {
  const isUnreadable = getPriceProblems(state).some(({ code }) => code === 'unreadable')
  if (state.network?.outage || isUnreadable) return DATABASE_DOWN
  if (getReadinessProblems(state).local.length > 0) return NEEDS_ATTENTION
  if (getPriceProblems(state).some(({ code }) => code !== 'overdue')) return NEEDS_ATTENTION

  const silentNodes = describeSilentNodes(state)
  if (silentNodes !== undefined) return { text: silentNodes, level: 'good' }

  const { signers, offline, onlineCount, conditions } = getSignerAvailability(state)
  const notSigningCount = signers.filter((signer) => !offline.includes(signer) && isNotSigning(state, signer)).length
  if (notSigningCount > 0) {
    return { text: `${onlineCount - notSigningCount} of ${signers.length} signers signing`, level: 'warn' }
  }

  const isReadyOrStarting = state.network?.health.ready === true || isStarting(state)
  const areAllSignersHealthy = [...conditions.values()].every(isUpToDate)
  return {
    text: `${onlineCount} of ${formatCount(signers.length, getSignerNoun(state))} online`,
    level: isReadyOrStarting && areAllSignersHealthy ? 'good' : 'warn',
  }
}
