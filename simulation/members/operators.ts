// What the operators of simulated members do when they coordinate on a change.

import { type NetworkChange, getChangeId } from '../../src/protocol/members/network-version.ts'
import { type AgreementNode, approveChange } from './agreement-node.ts'

/** Returns the nodes that have the longest chain. Only their operators can approve the next change. */
export function selectUpToDate(nodes: readonly AgreementNode[]): readonly AgreementNode[] {
  const maxLength = Math.max(...nodes.map(({ agreement }) => agreement.chain.length))
  return nodes.filter(({ agreement }) => agreement.chain.length === maxLength)
}

/** Approves the change unless the node's operator has already done so. Returns true if the approval is new. */
export function approveIfNew(node: AgreementNode, change: NetworkChange): boolean {
  const approved = node.agreement.decisions.change
  if (approved !== undefined && getChangeId(approved) === getChangeId(change)) return false
  approveChange(node, change)
  return true
}
