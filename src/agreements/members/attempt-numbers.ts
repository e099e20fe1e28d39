// Chooses the number of this node's next attempt to change the network, and tracks the numbers that others have used.
//
// Members agree on a change in numbered *attempts*. One member leads each attempt, and the others join it by signing
// an *approval* with its number. A member that has approved an attempt never joins a lower one. Approvals don't expire,
// so only the number prevents an old approval from being counted together with new ones. The numbers have a limit that
// rises with time, so that a dishonest member can't use them all up (see leader-turns.ts).

import type { SeenNumbers } from './attempt-pool.ts'
import { TURN_MS, getNumberLimit } from './leader-turns.ts'
import { type LocalDecisions, type LocalState, getLock, getPromisedNumber } from './local-decisions.ts'

/** A number is plausible if the limit for attempt numbers reaches it within this time. */
const PLAUSIBLE_LEAD_MS = 10 * TURN_MS

interface AttemptReason {
  readonly isRetry: boolean
  /** Whether the operator's change differs from the one that this node last approved. */
  readonly isNewApproval: boolean
}

/** Returns the highest attempt number that is no longer available. This node only approves attempts above it. */
export function getHighestUsedNumber(state: LocalState): number {
  const { next, certificates } = state.pool
  const parentNumber = next.parent?.number ?? 0
  const certifiedNumber = certificates[0]?.version.number ?? 0
  return Math.max(getPromisedNumber(state), getLock(state).signedNumber, parentNumber, certifiedNumber)
}

/** Returns the number for an attempt that this node is about to lead. */
export function getNewAttemptNumber(state: LocalState, nowMs: number, reason: AttemptReason): number {
  const { pool } = state
  const limit = getNumberLimit(pool.next, nowMs)
  const usedNumbers = [getHighestUsedNumber(state), ...pool.proposed.map(({ version }) => version.number)]
  // A retry also needs a higher number than the attempts that other members have approved, or they would not join it.
  if (reason.isRetry) usedNumbers.push(pool.getHighestNumberUpTo(limit))
  // When the operator approves another change, start above all known attempts. This node then can't join any of them,
  // so their old approvals can't be counted together with its new one.
  if (reason.isNewApproval) usedNumbers.push(Math.min(limit, getHighestPlausibleNumber(state, nowMs)))
  return Math.max(...usedNumbers) + 1
}

/**
 * Returns the highest attempt number that this node has seen or saved, ignoring those far above the current limit.
 *
 * Numbers slightly above the limit count, because a leader can get an honest member to approve one, and ignoring it would
 * hide that member's earlier attempts. Much higher numbers are ignored, or a node whose clock is ahead would approve a
 * number that the others can't reach.
 */
function getHighestPlausibleNumber({ pool, decisions }: LocalState, nowMs: number): number {
  const plausibleLimit = getNumberLimit(pool.next, nowMs + PLAUSIBLE_LEAD_MS)
  const savedNumbers = Object.values(decisions.seenNumbers ?? {}).filter((number) => number <= plausibleLimit)
  return Math.max(pool.getHighestNumberUpTo(plausibleLimit), ...savedNumbers)
}

/** Adds the number of each member's latest approval. Returns `decisions` itself if no number has risen. */
export function withSeenNumbers({ pool, decisions }: LocalState): LocalDecisions {
  const known: SeenNumbers = decisions.seenNumbers ?? {}
  const newer = pool.approvals.filter(({ signer, approval }) => approval.number > (known[signer] ?? 0))
  if (newer.length === 0) return decisions
  const risen = Object.fromEntries(newer.map(({ signer, approval }) => [signer, approval.number]))
  return { ...decisions, seenNumbers: { ...known, ...risen } }
}
