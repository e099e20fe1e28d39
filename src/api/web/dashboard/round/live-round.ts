/**
 * Derives the progress of the current round for the round panel. In a round, each signer proposes a price (a statement), and the
 * others co-sign it. Once a proposal has a quorum, the node waits for late signatures (the quiet period), and then writes it.
 */

import { getRoundAt } from '../../../../protocol/statement.ts'
import type { PendingStatement, RoundJson } from '../../site/api-types.ts'
import { type NodeCondition, isOnline } from '../network/node-condition.ts'
import {
  getPriceProblems,
  getSignerAvailability,
  getSignersAt,
  isNotSigning,
  isStarting,
} from '../signers/signer-status.ts'
import { type PageState, getSettings, getQuietLeftMs } from '../state/page-state.ts'

/**
 * How far a round has progressed:
 * - `waiting`: no proposal has arrived
 * - `blocked`: too few signers are online for a quorum
 * - `proposed`: there are proposals, but nobody has co-signed one yet
 * - `signing`: signatures are arriving, and no proposal has a quorum yet
 * - `quiet`: a proposal has a quorum, and its quiet period is running
 * - `writing`: the quiet period is over, but the price is not in the database yet
 * - `rejected`: the database rejected the row
 * - `written`: the price is in the database
 */
export type RoundPhase = 'waiting' | 'blocked' | 'proposed' | 'signing' | 'quiet' | 'writing' | 'rejected' | 'written'

/**
 * The state of a signer's proposal:
 * - `proposed`: it is collecting signatures
 * - `quorum`: it has enough signatures, and is waiting to be written
 * - `written`: it is in the database
 * - `left-out`: it was late or an outlier, which is normal in a fast market
 * - `no-quorum`: the other signers have refused or ignored it
 * - `disputed`: the signer also signed a different price for the round
 * - `rejected`: the database rejected the row
 */
type ProposalStatus = 'proposed' | 'quorum' | 'written' | 'left-out' | 'no-quorum' | 'disputed' | 'rejected'

/** `co-signed` means that the signer has signed other proposals, but has not made one itself. */
export type SignerStatus = ProposalStatus | 'waiting' | 'co-signed' | 'no-proposal' | 'not-signing' | 'offline'

export interface SignerInRound {
  readonly address: string
  readonly status: SignerStatus
  readonly condition: NodeCondition
  /** The price that the signer proposed. */
  readonly price: string | undefined
  /** The signer's proposal. Undefined if it made none, or if the proposal was written before the page was opened. */
  readonly statement: PendingStatement | undefined
}

/** The round that is being signed. Between two rounds, it is the round that has just finished. */
export interface LiveRound {
  readonly number: number
  readonly phase: RoundPhase
  readonly signers: readonly SignerInRound[]
  readonly proposalCount: number
  /** The number of signatures on the round's price, or on the leading proposal if there is no price yet. */
  readonly signatureCount: number
  /** The proposal that is closest to being written. */
  readonly leading: PendingStatement | undefined
  /** The round's price, once it has one. */
  readonly result: RoundJson | undefined
  /** The time until the quiet period ends. Zero outside the phase `quiet`. */
  readonly quietLeftMs: number
  /** The time until the signers fetch the price again. Zero or negative if that time has passed but no proposal has arrived. */
  readonly nextRoundInMs: number
}

/**
 * How long a proposal or a signature may be missing before the page shows a problem. This allows for slow exchanges,
 * and for a browser whose clock is a few seconds ahead.
 */
const GRACE_MS = 12_000

/** The phases that the API reports for a statement that has reached a quorum. */
const QUORUM_PHASES: ReadonlySet<string> = new Set(['quorum', 'closed', 'committed'])

/** If a signer has made several proposals in one round, the page shows the one whose status comes first in this list. */
const PROPOSAL_PRIORITY: readonly ProposalStatus[] = [
  'disputed',
  'rejected',
  'quorum',
  'proposed',
  'no-quorum',
  'left-out',
]

/** Derives the selected pair's live round from what the node has reported. Returns null on a bootstrap node. */
export function getLiveRound(state: PageState): LiveRound | null {
  const sourceDelayMs = getSourceDelayMs(state)
  if (sourceDelayMs === undefined) return null
  const { intervalMs, minimumSigners } = getSettings(state)

  // Choose the round to show.
  const hasTooFewOnline = getSignerAvailability(state).onlineCount < minimumSigners
  const dueRound = getRoundAt(state.nowMs - sourceDelayMs - GRACE_MS, intervalMs)
  const knownStatements = listKnownStatements(state)
  const number = chooseRound(state, knownStatements, { dueRound, hasTooFewOnline })
  // Around a change of the members, that round has other signers than the node's latest report.
  const availability = getSignerAvailability(state, getSignersAt(state, number * intervalMs))

  // Work out how far it has progressed.
  const statements = knownStatements.filter(({ round }) => round === number)
  const [latestPricedRound] = state.rounds
  const result = latestPricedRound?.round === number ? latestPricedRound : undefined
  const leading = findLeadingStatement(state, statements)
  const coSigners = new Set([...statements.flatMap(listSigners), ...(result?.signers ?? [])])
  const proposers = new Set([...statements.map(({ proposer }) => proposer), ...(result?.proposers ?? [])])
  // Unlike `hasTooFewOnline`, this includes a signer that went offline after signing, because its signature is still valid.
  const possibleSigners = availability.signers.filter(
    (address) => coSigners.has(address) || !availability.offline.includes(address),
  )
  const phase = getPhase(state, { leading, result, canReachQuorum: possibleSigners.length >= minimumSigners })

  // Work out what each signer has done.
  const isOpenNetwork = state.network?.signers === null
  const facts: RoundFacts = {
    statements,
    result,
    coSigners,
    nowMs: state.nowMs,
    tolerableRefusals: isOpenNetwork ? Infinity : availability.signers.length - minimumSigners,
    areProposalsOverdue: result !== undefined || (number <= dueRound && expectsPrices(state)),
  }
  const signers = Array.from(availability.conditions, ([address, condition]) =>
    toSignerInRound(state, address, condition, facts),
  )

  // The countdown normally ends when the next round starts. If the displayed round is written, the page waits for the round right
  // after it, even if that round has already started.
  const currentRound = getRoundAt(state.nowMs - sourceDelayMs, intervalMs)
  const awaitedRound = phase === 'written' ? number + 1 : currentRound + 1

  let quietLeftMs = 0
  if (phase === 'quiet' && leading !== undefined) quietLeftMs = getQuietLeftMs(state, leading)

  return {
    number,
    phase,
    signers,
    proposalCount: proposers.size,
    signatureCount: result?.signers.length ?? leading?.signers.length ?? 0,
    leading,
    result,
    quietLeftMs,
    nextRoundInMs: awaitedRound * intervalMs + sourceDelayMs - state.nowMs,
  }
}

/**
 * Returns how long after the start of a round the source provides a price. Only an on-chain source has such a delay. It is
 * derived from the time when the node expects the next price, so it is undefined on a bootstrap node.
 */
function getSourceDelayMs({ network }: PageState): number | undefined {
  if (!network?.nextPrice || network.constants === null) return undefined
  const { round, time } = network.nextPrice
  const { intervalMs, quietPeriodMs } = network.constants
  const expectedProposalMs = Date.parse(time) - quietPeriodMs
  return Math.max(0, expectedProposalMs - round * intervalMs)
}

function listKnownStatements({ statements, settledStatements, pair }: PageState): readonly PendingStatement[] {
  const byId = new Map([...statements, ...settledStatements].map((statement) => [statement.id, statement]))
  return [...byId.values()].filter((statement) => statement.pair === pair)
}

/** Chooses the number of the round to show. `dueRound` is the newest round whose proposals should have arrived by now. */
function chooseRound(
  state: PageState,
  statements: readonly PendingStatement[],
  { dueRound, hasTooFewOnline }: { readonly dueRound: number; readonly hasTooFewOnline: boolean },
): number {
  const lastPricedRound = state.rounds[0]?.round ?? -1
  const unwritten = statements.filter(({ round }) => round > lastPricedRound)
  // Rounds overlap if the quiet period is longer than a round. Follow the round that yields the next price.
  const inQuietPeriod = unwritten.filter(
    (statement) => hasQuorum(statement) && getTimeUntilWriteMs(state, statement) > 0,
  )
  if (inQuietPeriod.length > 0) return Math.min(...inQuietPeriod.map(({ round }) => round))

  // Otherwise, show the newest round that is due, has a statement or has a price.
  const newestActiveRound = Math.max(dueRound, lastPricedRound, ...unwritten.map(({ round }) => round))
  // If too few signers are online, show the round that the network is stuck in, instead of the last round that succeeded.
  if (hasTooFewOnline && newestActiveRound === lastPricedRound) return lastPricedRound + 1
  return newestActiveRound
}

/** Finds the statement that will be written first. If none has a quorum, it is the one with the most signatures. */
function findLeadingStatement(state: PageState, statements: readonly PendingStatement[]): PendingStatement | undefined {
  const [nextToBeWritten] = statements
    .filter(hasQuorum)
    .toSorted((a, b) => getTimeUntilWriteMs(state, a) - getTimeUntilWriteMs(state, b))
  if (nextToBeWritten !== undefined) return nextToBeWritten

  const candidates = statements.filter(({ leftOut, phase }) => leftOut === undefined && phase !== 'disputed')
  return candidates.toSorted((a, b) => b.signers.length - a.signers.length)[0]
}

function getPhase(
  state: PageState,
  { leading, result, canReachQuorum }: Pick<LiveRound, 'leading' | 'result'> & { readonly canReachQuorum: boolean },
): RoundPhase {
  if (result !== undefined) return result.unstored === undefined ? 'written' : 'writing'
  if (leading?.phase === 'parked') return 'rejected'
  if (leading !== undefined && hasQuorum(leading)) return getTimeUntilWriteMs(state, leading) > 0 ? 'quiet' : 'writing'
  if (!canReachQuorum) return 'blocked'
  if (leading === undefined) return 'waiting'
  return leading.signers.length > 1 ? 'signing' : 'proposed'
}

/** Whether proposals should be arriving by now. They aren't expected if the node is starting, or before the first price is due. */
function expectsPrices(state: PageState): boolean {
  return !isStarting(state) && (state.rounds.length > 0 || getPriceProblems(state).length > 0)
}

/** What is known about the live round. It is needed to determine each signer's status. */
interface RoundFacts extends Pick<LiveRound, 'result'> {
  readonly statements: readonly PendingStatement[]
  /** Everyone who has signed a statement of the round. */
  readonly coSigners: ReadonlySet<string>
  /** How many signers can refuse a proposal before a quorum becomes impossible. */
  readonly tolerableRefusals: number
  readonly areProposalsOverdue: boolean
  readonly nowMs: number
}

function toSignerInRound(
  state: PageState,
  address: string,
  condition: NodeCondition,
  facts: RoundFacts,
): SignerInRound {
  const proposal = findProposal(address, facts)
  const signer = { address, condition, price: proposal?.price, statement: proposal?.statement }
  // Right after this node has started, a signer that it has not seen yet is not necessarily offline.
  if (condition === 'unknown' && isStarting(state)) return { ...signer, status: proposal?.status ?? 'waiting' }
  if (!isOnline(condition)) return { ...signer, status: 'offline' }
  if (proposal !== undefined) return { ...signer, status: proposal.status }
  if (isNotSigning(state, address)) return { ...signer, status: 'not-signing' }
  if (facts.coSigners.has(address)) return { ...signer, status: 'co-signed' }
  return { ...signer, status: facts.areProposalsOverdue ? 'no-proposal' : 'waiting' }
}

interface Proposal extends Pick<SignerInRound, 'price' | 'statement'> {
  readonly status: ProposalStatus
}

function findProposal(address: string, facts: RoundFacts): Proposal | undefined {
  const { result, statements } = facts
  const [pending] = statements
    .filter(({ proposer }) => proposer === address)
    .map((statement) => ({ statement, price: statement.price, status: getProposalStatus(statement, facts) }))
    .toSorted((a, b) => PROPOSAL_PRIORITY.indexOf(a.status) - PROPOSAL_PRIORITY.indexOf(b.status))
  if (result === undefined || !result.proposers.includes(address)) return pending

  // The round's result includes this signer's proposal. Prefer the result, because it is more recent than the list of statements.
  const price = result.prices[result.proposers.indexOf(address)]
  const isWritten = result.unstored === undefined
  return { statement: pending?.statement, price, status: isWritten ? 'written' : 'quorum' }
}

function getProposalStatus(statement: PendingStatement, facts: RoundFacts): ProposalStatus {
  if (statement.phase === 'disputed') return 'disputed'
  if (statement.phase === 'parked') return 'rejected'
  if (hasQuorum(statement)) return 'quorum'
  if (statement.leftOut !== undefined) return 'left-out'
  if (statement.refusals.length > facts.tolerableRefusals) return 'no-quorum'
  const roundHasQuorum = facts.result !== undefined || facts.statements.some(hasQuorum)
  return isRefusedOrIgnored(statement, roundHasQuorum, facts.nowMs) ? 'no-quorum' : 'proposed'
}

/**
 * Whether the signers have refused or ignored a proposal that has no quorum, as opposed to still considering it.
 *
 * @param roundHasQuorum - whether another proposal in the same round has a quorum
 */
export function isRefusedOrIgnored(statement: PendingStatement, roundHasQuorum: boolean, nowMs: number): boolean {
  const { phase, refusals, observedTime } = statement
  if (phase === 'expired') return true
  return roundHasQuorum && (refusals.length > 0 || nowMs - Date.parse(observedTime) > GRACE_MS)
}

export function hasQuorum({ phase }: PendingStatement): boolean {
  return QUORUM_PHASES.has(phase)
}

/** Returns the time until a statement with a quorum is due to be written. */
function getTimeUntilWriteMs(state: PageState, statement: PendingStatement): number {
  if (statement.phase === 'committed') return 0
  return getQuietLeftMs(state, statement)
}

function listSigners({ signers }: PendingStatement): readonly string[] {
  return signers.map(({ signer }) => signer)
}
