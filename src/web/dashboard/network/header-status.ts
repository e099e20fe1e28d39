import { formatCount } from '../../../lib/text.ts'
import { showNetworkInHeader } from '../../site/header.ts'
import { showText } from '../ui/dom.ts'
import type { PageState } from '../state/page-state.ts'
import {
  getSignerAvailability,
  getReadinessProblems,
  getPriceProblems,
  isNotSigning,
  isStarting,
} from '../signers/signer-status.ts'

/** Shows the state of the connection and of the signers, with a link to the view for operators. */
export function renderHeader(state: PageState): void {
  if (state.network !== null) showNetworkInHeader(state.network)
  const { text, isWell } = getHeaderStatus(state)
  showText('summary', text, { 'data-connection': state.connection, class: ['summary', !isWell && 'warn'] })
}

/** The connection, this node and the signers in a few words. */
export function getHeaderStatus(state: PageState): { readonly text: string; readonly isWell: boolean } {
  const { network, connection } = state
  if (connection === 'lost') return { text: 'No connection', isWell: false }
  if (network === null) return { text: state.networkError ?? 'Connecting…', isWell: state.networkError === null }
  if (getReadinessProblems(state).own.length > 0) return { text: 'This node needs attention', isWell: false }
  const { signers, offline: absent, onlineCount: present, conditions } = getSignerAvailability(state)
  const problems = getPriceProblems(state)
  const overdue = problems.flatMap(({ code, pairs }) => (code === 'overdue' ? pairs : []))
  // With too few signers online, their number says more.
  if (overdue.length > 0 && network.health.ready) {
    return {
      text: `${overdue.length === 1 ? overdue.join() : formatCount(overdue.length, 'pair')} overdue`,
      isWell: false,
    }
  }
  if (problems.some(({ code }) => code !== 'overdue')) return { text: 'This node needs attention', isWell: false }
  const notSigning = signers.filter((signer) => !absent.includes(signer) && isNotSigning(state, signer)).length
  if (notSigning > 0) return { text: `${present - notSigning} of ${signers.length} signers signing`, isWell: false }
  const isReady = network.health.ready || isStarting(state)
  const isWell = isReady && [...conditions.values()].every((condition) => condition === 'here')
  return { text: `${present} of ${formatCount(signers.length, 'signer')} online`, isWell }
}
