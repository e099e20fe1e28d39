import type { Logger } from '../lib/logger.ts'
import type { Gauges } from '../lib/measurements.ts'
import { formatCount, formatUtcTime } from '../lib/text.ts'
import type { Address } from '../protocol/address.ts'
import { type NetworkVersion, getVersionChange } from '../protocol/members/network-version.ts'
import { type SignedVersion, getElectors } from '../protocol/members/version-chain.ts'
import type { JoinRequest } from './join-requests.ts'
import { type PendingChange, getPendingChanges } from './membership.ts'
import type { NetworkAgreement } from './network-agreement.ts'
import { describeChange, describeFaultTolerance, formatMember, getRecordSizeWarnings } from './network-descriptions.ts'

/** What the operator of a member has not decided yet. */
export interface OpenDecisions {
  readonly requests: readonly JoinRequest[]
  readonly changes: readonly PendingChange[]
}

export const NO_OPEN_DECISIONS: OpenDecisions = { requests: [], changes: [] }

export function getOpenDecisions(agreement: NetworkAgreement, requests: readonly JoinRequest[]): OpenDecisions {
  const { localSigner: own } = agreement
  if (!agreement.next.electors.includes(own)) return NO_OPEN_DECISIONS
  const proposed = getPendingChanges(agreement).filter(({ approvedBy }) => approvedBy.length > 0)
  const named = new Set(proposed.flatMap(({ change }) => change.members.map(({ signer }) => signer)))
  return {
    // Whether those join whom a change names is decided with it.
    requests: requests.filter(({ signer }) => signer !== own && !named.has(signer)),
    changes: proposed.filter(({ approvedBy }) => !approvedBy.includes(own)),
  }
}

export function registerDecisionMetrics(gauges: Gauges, decisions: () => OpenDecisions): void {
  gauges.watch('gp_open_decisions', () => [
    { value: decisions().requests.length, labels: { kind: 'request' } },
    { value: decisions().changes.length, labels: { kind: 'change' } },
  ])
}

/** The same for people, a sentence each. */
export function describeOpenDecisions({ requests, changes }: OpenDecisions): readonly string[] {
  return [
    ...(requests.length === 0 ? [] : [`${formatCount(requests.length, 'request')} to join: see gossip-price members.`]),
    ...(changes.length === 0
      ? []
      : [`${formatCount(changes.length, 'proposed change')} without your approval: see gossip-price members.`]),
  ]
}

/** @returns to be called with all open decisions whenever there may be new ones; each is logged once */
export function createDecisionLogger(
  logger: Logger,
): (decisions: OpenDecisions, current: NetworkVersion | undefined) => void {
  let logged: ReadonlySet<string> = new Set()
  return ({ requests, changes }, current) => {
    const logOnce = (key: string, message: string): void => {
      if (!logged.has(key)) logger.info(`${message}. See gossip-price members`)
    }
    for (const request of requests) logOnce(request.signer, `${formatMember(request)} asks to join the network`)
    for (const { id, change } of changes) {
      const lines = describeChange(current && getVersionChange(current), change).join('; ')
      logOnce(id, `a change of the network was proposed, and you have not approved it: ${lines}`)
    }
    logged = new Set([...requests.map(({ signer }) => signer), ...changes.map(({ id }) => id)])
  }
}

/** Tells the operator of the signer `own` how the network changes. `before` is undefined for the first version. */
export function logNewVersion(
  logger: Logger,
  { id, version }: SignedVersion,
  { before, own }: { readonly before: NetworkVersion | undefined; readonly own: Address },
): void {
  const after = getVersionChange(version)
  const begins = formatUtcTime(version.firstRound * version.interval)
  const lines = before === undefined ? [] : describeChange(getVersionChange(before), after)
  const text =
    lines.length === 0
      ? `the network has ${formatCount(after.members.length, 'member')} and a quorum of ${after.minimum}, from ${begins} on`
      : `the network changes at ${begins}: ${lines.join('; ')}`
  logger.info(text, { version: id })
  for (const line of describeFaultTolerance(before && getVersionChange(before), after)) logger.info(line)
  for (const warning of getRecordSizeWarnings(version, after)) logger.warn(warning)
  if (before !== undefined && getElectors(before).includes(own) && !getElectors(version).includes(own)) {
    logger.warn(`the members have removed this node, ${own}: it signs no prices from ${begins} on`)
  }
}
