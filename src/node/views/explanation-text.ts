import type { RowLookupResult } from '../../api/node-view.ts'
import type { ApiJson } from '../../api/schemas/api-schemas.ts'
import type { LeftOutReason } from '../../core/consensus/honest-range.ts'
import { getCollectWindowEndMs } from '../../core/consensus/timing.ts'
import { toSentence, formatCount, formatUtcTime } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import { type NetworkSettings, type SettingsByRound, formatSignerLabel } from '../../protocol/network.ts'
import type { Round } from '../../protocol/statement.ts'
import { MAX_REPORTED_SIGNERS } from '../../protocol/status.ts'
import { countToleratedLiars } from '../../protocol/trust/thresholds.ts'
import { REFUSAL_DESCRIPTIONS, formatMissingSigners } from '../monitoring/refusal-descriptions.ts'

// This file contains the English text that `gossip-price why` and the dashboard show about statements and rounds.

/** The API's explanation of one statement, which its schema calls a story: the phase, the signers, and why any signatures are missing. */
export type Story = ApiJson<'Story'>

/** What we know about a statement apart from its own fields. */
interface StatementContext {
  /** The statement's row in the table, or a string that explains why we have no row. */
  readonly row: RowLookupResult
  /** The time until the row is due. A row is written once its statement has had no new signature for a while (the quiet period). */
  readonly quietEndsInMs?: number | undefined
  /** Complete sentences about connection problems and rules that may explain missing signatures. */
  readonly causes?: readonly string[] | undefined
  /** Why this node can't write to the database at the moment. */
  readonly databaseProblem?: string | undefined
  /** Why this node holds its rows back although they are due. */
  readonly writeHold?: string | undefined
}

/** A proposal is "left out" if it gets no quorum although others in its round do. Each text follows the words "was left out because". */
const LEFT_OUT_CAUSES: Readonly<Record<LeftOutReason, string>> = {
  edge: "its price is at the edge of the round's proposals, and no single signer may pull the price up or down",
  late: 'it was observed after the other signers had already agreed on a price, or still had no quorum when they closed the round',
}

/** @param subject - the start of the sentence, for example `It` */
export function explainLeftOut(subject: string, reason: LeftOutReason): string {
  return `${subject} was left out because ${LEFT_OUT_CAUSES[reason]}. This is normal: the round has a price from other proposals.`
}

/** Explains why a round can be lost although all prices are within the allowed deviation. */
export function explainEvidenceRule(settings: NetworkSettings): string {
  return (
    'A signer co-signs a price only if it has evidence on each side of it, give or take 0.1%: a price that it fetched itself, or ' +
    `proposals from ${countToleratedLiars(settings) + 1} signers. So a round can be lost if the sources differ while signers are ` +
    'missing or late. Check that all signers are running, and compare their price sources.'
  )
}

/** Describes a statement in complete sentences: what was proposed, who signed it, and what happened to it. */
export function describeStatement(
  { phase, statement, leftOut }: Pick<Story, 'phase' | 'statement' | 'leftOut'>,
  settings: SettingsByRound,
  context: StatementContext,
): readonly string[] {
  const sentences: string[] = []
  if (statement === undefined) {
    const possibleReasons = 'it never arrived, it is too old, or the node has restarted since then'
    sentences.push(`This node has no record of the statement: ${possibleReasons}.`)
  } else {
    sentences.push(describeProposal(statement, settings), describeSignatures(statement, settings))
    sentences.push(...(context.causes ?? []))
    if (leftOut !== undefined) {
      sentences.push(explainLeftOut('It', leftOut))
    } else if (phase !== 'committed' && phase !== 'unknown') {
      const expiresAtMs = getCollectWindowEndMs(statement.round as Round, settings.intervalMs)
      sentences.push(describePhase(phase, expiresAtMs, context))
    }
  }

  const rowDescription = describeRow(phase, context.row)
  if (rowDescription !== undefined) sentences.push(rowDescription)
  return sentences
}

function describeProposal(statement: NonNullable<Story['statement']>, settings: SettingsByRound): string {
  const { pair, price, round } = statement
  const proposer = formatSignerLabel(settings, statement.proposer as Address)
  const observedAt = formatUtcTime(Date.parse(statement.observedTime))
  return `${pair} at ${price}, proposed by ${proposer} in round ${round}, observed at ${observedAt}.`
}

function describeSignatures({ signers, minimum }: NonNullable<Story['statement']>, settings: SettingsByRound): string {
  const subject = signers.length === 1 ? '1 signer has' : `${signers.length} signers have`
  const quorum = minimum === undefined ? '' : `, and a quorum requires ${minimum}`
  const labels = signers.map((signer) => formatSignerLabel(settings, signer as Address))
  return `${subject} signed${quorum}: ${labels.join(', ')}.`
}

function describePhase(
  phase: Exclude<Story['phase'], 'committed' | 'unknown'>,
  expiresAtMs: number,
  { quietEndsInMs = 0, databaseProblem, writeHold }: StatementContext,
): string {
  const dueIn = formatWholeSeconds(quietEndsInMs)
  switch (phase) {
    case 'collecting':
      return `It has no quorum yet, and will expire at ${formatUtcTime(expiresAtMs)} unless it reaches one.`
    case 'quorum':
      return `It has a quorum. Its row is due in ${dueIn}, or later if another signature arrives.`
    case 'closed':
      if (quietEndsInMs > 0) return `It has a quorum and accepts no more signatures. Its row is due in ${dueIn}.`
      if (databaseProblem !== undefined) {
        return toSentence(`its row is due, but this node cannot write to the database: ${databaseProblem}`)
      }
      if (writeHold !== undefined) return toSentence(`its row is due, but ${writeHold}`)
      return 'Its quiet period is over, and its row is being written by this node or by another one.'
    case 'disputed':
      return (
        'It does not count, because another statement from the same proposer also reached a quorum in this round. Do not ' +
        'rely on either.'
      )
    case 'parked':
      return 'It has a quorum, but the database permanently rejected its row. The reason is in the log of this node.'
    case 'expired':
      return `It expired at ${formatUtcTime(expiresAtMs)} without reaching a quorum. Later rounds are not affected.`
  }
}

/** Describes the result of looking up the statement in the table. Returns undefined if there is nothing to add. */
function describeRow(phase: Story['phase'], row: RowLookupResult): string | undefined {
  if (typeof row === 'object') {
    const signatures = formatCount(row.attestation.signatures.size, 'signature')
    return `Committed at ${formatUtcTime(row.createdAtMs)} with ${signatures}.`
  }

  if (phase === 'committed') {
    if (row === 'unavailable') return 'It was committed. The database is not responding.'
    // 'no table' means that this node has no database, or that the caller didn't look for the row.
    if (row === 'no table') return 'It was committed.'
    return 'It was committed, but its row is no longer in the table, so it must have been deleted or changed.'
  }
  if (row === 'unavailable') return 'The database is not responding, so this node cannot tell whether it was committed.'
  if (row === 'no row' && phase === 'unknown') return 'The table has no row for it.'
  return undefined
}

const CONNECTION_DESCRIPTIONS = {
  direct: 'connected directly',
  relayed: 'connected through a relay',
  indirect: 'reached through other nodes',
} as const

const MAY_BE_INCOMPATIBLE = 'it may be a connected peer whose messages this node cannot read'

/** What we know about a signer that has neither signed a statement in time nor refused it. */
interface AbsentSigner {
  /** The signer's node, or undefined if we have never received a status message from it. */
  readonly node: ApiJson<'Node'> | undefined
  /** Whether the signer is this node. */
  readonly isLocal: boolean
  /** When its signature arrived, as a Unix timestamp. It is only set if the statement had already stopped accepting signatures. */
  readonly lateAtMs: number | undefined
  /** The statement's proposer. */
  readonly proposer: Address
  /** Whether it is certain that all signers were sent the statement early enough to respond. */
  readonly wasSentToAll: boolean
  readonly nowMs: number
  /** Whether any connected peer sends messages that this node rejects or can't read. */
  readonly hasIncompatiblePeers: boolean
}

interface AbsenceExplanation {
  /** The code for the API. */
  readonly reason: 'late' | 'silent' | 'maybe-not-received' | 'not-connected' | 'never-heard'
  /** The rest of a sentence that starts with the signer's name. */
  readonly text: string
}

/** Explains why a signature is missing, for a signer that hasn't sent a refusal (a message with its reason for not signing). */
export function describeAbsence(signer: AbsentSigner): AbsenceExplanation {
  const { node, isLocal, lateAtMs, hasIncompatiblePeers } = signer
  if (lateAtMs !== undefined) {
    const arrivedAt = formatUtcTime(lateAtMs)
    const text = `signed late: its signature arrived at ${arrivedAt}, after the statement had stopped accepting signatures`
    return { reason: 'late', text }
  }
  if (isLocal) {
    const text =
      'is this node, and has not signed: either it is waiting for its turn or for evidence, or the reason is in its log'
    return { reason: 'silent', text }
  }
  if (node === undefined) {
    const text = 'has sent no status message since this node started'
    return { reason: 'never-heard', text: hasIncompatiblePeers ? `${text}: ${MAY_BE_INCOMPATIBLE}` : text }
  }
  return describeAbsentNode(node, signer)
}

/** Explains a missing signature from what we know about the node's connection and its last status message. */
function describeAbsentNode(
  node: ApiJson<'Node'>,
  { proposer, wasSentToAll, nowMs, hasIncompatiblePeers }: AbsentSigner,
): AbsenceExplanation {
  const connection = node.connection ?? 'direct'
  const lastStatusAt = formatUtcTime(nowMs - node.heardAgoMs)
  // `lostTime` is when our connection to the node ended. It is null if the node has sent a status message since then.
  if (node.lostTime !== null) {
    const disconnectedAt = formatUtcTime(Date.parse(node.lostTime))
    return { reason: 'not-connected', text: `disconnected at ${disconnectedAt}, and has sent no status message since` }
  }

  if (node.state === 'gone') {
    const silence = `has sent no status message since ${lastStatusAt}`
    if (connection === 'direct' || connection === 'relayed') {
      return { reason: 'silent', text: `is ${CONNECTION_DESCRIPTIONS[connection]}, and ${silence}` }
    }
    if (hasIncompatiblePeers) return { reason: 'silent', text: `${silence}: ${MAY_BE_INCOMPATIBLE}` }
    return { reason: 'not-connected', text: `is not connected, and ${silence}` }
  }

  if (connection === 'none') {
    const text =
      `is known but not connected: its status message arrived at ${lastStatusAt}, but no node forwards prices between it ` +
      'and this node'
    return { reason: 'not-connected', text }
  }

  const clauses = [`is ${CONNECTION_DESCRIPTIONS[connection]}`, `sent its last status message at ${lastStatusAt}`]
  if (hasReceivedNothingFrom(node, proposer)) clauses.push('had received nothing from the proposer by then')
  const knownFacts = clauses.join(', ')
  if (!wasSentToAll) {
    return { reason: 'maybe-not-received', text: `${knownFacts}, and may not have received the statement in time` }
  }
  return { reason: 'silent', text: `${knownFacts}, and has neither signed nor refused` }
}

/** Whether the node's last status message shows for certain that it had received nothing from the proposer. */
function hasReceivedNothingFrom({ signer, received }: ApiJson<'Node'>, proposer: Address): boolean {
  if (signer === proposer || received === null) return false
  // A status message only has room for a limited number of signers, so a list of that length may be incomplete.
  if (received.length >= MAX_REPORTED_SIGNERS) return false
  return !received.some((entry) => entry.signer === proposer)
}

export function formatWholeSeconds(ms: number): string {
  return `${Math.ceil(ms / 1_000)} s`
}

/** Short descriptions of why a signer didn't sign, by reason code. Any other code means that the signer didn't respond. */
const ABSENCE_SUMMARIES: Readonly<Record<string, string>> = {
  ...REFUSAL_DESCRIPTIONS,
  'not-needed': 'not needed',
  late: 'signed too late',
  'maybe-not-received': 'may not have received the proposal in time',
}

/** Why a round can have no price even though one of its statements reached a quorum, by that statement's phase. */
const FAILURES_AFTER_QUORUM: Readonly<Partial<Record<Story['phase'], string>>> = {
  committed: 'the price was written, but has since been deleted or disputed, or the table prices was renamed',
  disputed: 'a signer signed two prices',
  parked: 'the database rejected the price',
}

interface RoundFailureContext {
  /** Returns how the message refers to a signer. */
  readonly formatSigner: (signer: Address) => string
  /** Why this node failed to propose a price. It is undefined if the node did propose one, or isn't a signer. */
  readonly localFailure: string | undefined
  readonly isDatabaseDown: boolean
  /** See {@link StatementContext.writeHold}. */
  readonly writeHold?: string | undefined
}

/**
 * Explains why a pair has no price in a round. The result starts in lower case, because it is appended to a message after a colon.
 *
 * @param statements - all known statements for that pair and round
 */
export function describeRoundFailure(
  statements: readonly Story[],
  { formatSigner, localFailure, isDatabaseDown, writeHold }: RoundFailureContext,
): string {
  for (const { phase } of statements) {
    const failure = FAILURES_AFTER_QUORUM[phase]
    if (failure !== undefined) return failure
  }
  if (statements.some(({ phase }) => phase === 'quorum' || phase === 'closed')) {
    if (writeHold !== undefined && !isDatabaseDown) return `the price is signed, but ${writeHold}`
    const when = isDatabaseDown ? 'when the database is available again' : 'soon'
    return `the price is signed, and will be written ${when}`
  }

  const [closestToQuorum] = statements.toSorted((a, b) => a.missing.length - b.missing.length)
  if (closestToQuorum === undefined) {
    if (localFailure === undefined) return 'no signer proposed a price'
    return `no signer proposed a price; this node reports: ${localFailure}`
  }

  const missingSigners = closestToQuorum.missing.map(({ signer, reason }) => ({
    explanation: ABSENCE_SUMMARIES[reason] ?? 'no response',
    name: formatSigner(signer as Address),
  }))
  if (missingSigners.length === 0) return 'too few signatures'
  return `too few signatures; ${formatMissingSigners(missingSigners)}`
}
