import type { RowLookupResult } from '../api/node-view.ts'
import type { ApiJson } from '../api/schemas/api-schemas.ts'
import type { LeftOutReason } from '../core/consensus/honest-range.ts'
import { getCollectWindowEndMs } from '../core/consensus/timing.ts'
import { toSentence, formatCount, formatUtcTime } from '../lib/text.ts'
import { REFUSAL_DESCRIPTIONS, formatAbsences } from '../monitoring/refusal-descriptions.ts'
import type { Address } from '../protocol/address.ts'
import { type ConstantsByRound, formatSignerLabel } from '../protocol/network.ts'
import type { Round } from '../protocol/statement.ts'
import { MAX_REPORTED_SIGNERS } from '../protocol/status.ts'

export type Story = ApiJson<'Story'>

/** What is known beside the fields of a statement. */
interface Circumstances {
  readonly row: RowLookupResult
  /** Until its row is due, milliseconds. */
  readonly quietEndsInMs?: number | undefined
  /** Sentences about connections, if they explain missing signatures. */
  readonly causes?: readonly string[] | undefined
  /** Why the table cannot be written now. */
  readonly tableFault?: string | undefined
}

/** Why a proposal was left out of a round that has a price. Follows the words "was left out because". */
const LEFT_OUT_CAUSES: Readonly<Record<LeftOutReason, string>> = {
  edge: "its price is at the edge of the round's proposals, and no single signer may pull the price up or down",
  late: 'it was observed after the other signers had already agreed on a price',
}

/** @param subject - the start of the sentence, for example `It` */
export function explainLeftOut(subject: string, reason: LeftOutReason): string {
  return `${subject} was left out because ${LEFT_OUT_CAUSES[reason]}. This is normal: the round has a price from other proposals.`
}

/** The sentences about a statement: what was proposed, who has signed it, and what became of it. */
export function describeStatement(
  { phase, statement, leftOut }: Pick<Story, 'phase' | 'statement' | 'leftOut'>,
  constants: ConstantsByRound,
  { row, causes = [], quietEndsInMs = 0, tableFault }: Circumstances,
): readonly string[] {
  if (statement === undefined) {
    const reasons = 'it never arrived, it is too old, or the node has restarted since then'
    return [`This node has no record of the statement: ${reasons}.`, ...rowTexts(phase, row)]
  }
  const { pair, price, round, proposer, observedTime, signers, minimum } = statement
  const nameOf = (signer: string): string => formatSignerLabel(constants, signer as Address)
  const quorum = minimum === undefined ? '' : `, and a quorum requires ${minimum}`
  const endsAt = formatUtcTime(getCollectWindowEndMs(round as Round, constants.intervalMs))
  const outlook = {
    collecting: `It has no quorum yet, and will expire at ${endsAt} unless it reaches one.`,
    quorum: `It has a quorum. Its row is due in ${formatWholeSeconds(quietEndsInMs)}, or later if another signature arrives.`,
    closed:
      quietEndsInMs > 0
        ? `It has a quorum and accepts no more signatures. Its row is due in ${formatWholeSeconds(quietEndsInMs)}.`
        : dueText(tableFault),
    disputed:
      'It does not count, because another statement from the same proposer also reached a quorum in this round. Do not rely on either.',
    parked: 'It has a quorum, but the database permanently rejected its row. The reason is in the log of this node.',
    expired: `It expired at ${endsAt} without reaching a quorum. Later rounds are not affected.`,
  }
  const outcome: string[] = []
  if (leftOut !== undefined) outcome.push(explainLeftOut('It', leftOut))
  else if (phase !== 'committed' && phase !== 'unknown') outcome.push(outlook[phase])
  return [
    `${pair} at ${price}, proposed by ${nameOf(proposer)} in round ${round}, observed at ${formatUtcTime(Date.parse(observedTime))}.`,
    `${signers.length} ${signers.length === 1 ? 'signer has' : 'signers have'} signed${quorum}: ${signers.map(nameOf).join(', ')}.`,
    ...causes,
    ...outcome,
    ...rowTexts(phase, row),
  ]
}

function dueText(tableFault: string | undefined): string {
  return tableFault === undefined
    ? 'Its quiet period is over, and its row is being written by this node or by another one.'
    : toSentence(`its row is due, but this node cannot write to the database: ${tableFault}`)
}

/** What the table has of it. */
function rowTexts(phase: Story['phase'], row: RowLookupResult): readonly string[] {
  if (typeof row === 'object') {
    return [
      `Committed at ${formatUtcTime(row.createdAtMs)} with ${formatCount(row.attestation.signatures.size, 'signature')}.`,
    ]
  }
  if (phase === 'committed') {
    const now = {
      'no row': ', but its row is no longer in the table, so it must have been deleted or changed',
      unavailable: '. The database is not responding',
      'no table': '',
    }
    return [`It was committed${now[row]}.`]
  }
  if (row === 'unavailable')
    return ['The database is not responding, so this node cannot tell whether it was committed.']
  return phase === 'unknown' && row === 'no row' ? ['The table has no row for it.'] : []
}

const CONNECTIONS = {
  direct: 'connected directly',
  relayed: 'connected through a relay',
  indirect: 'reached through other nodes',
} as const

type AbsenceReason = 'late' | 'silent' | 'not-connected' | 'never-heard'

/** What is known of a signer whose signature is missing. */
interface Absence {
  /** Undefined if its node has sent no status. */
  readonly node: ApiJson<'Node'> | undefined
  readonly isOwn: boolean
  /** When its signature came after the set had closed, wall clock in milliseconds. */
  readonly lateAtMs: number | undefined
  readonly proposer: Address
  readonly nowMs: number
  /** Whether connected peers send messages that this node cannot read or rejects. */
  readonly hasIncompatiblePeers: boolean
}

/** Why a signer that did not refuse has not signed: a code, and the end of a sentence about it. */
export function describeAbsence(absence: Absence): readonly [reason: AbsenceReason, text: string] {
  const { node, isOwn, lateAtMs, proposer, nowMs, hasIncompatiblePeers } = absence
  if (lateAtMs !== undefined) {
    const at = formatUtcTime(lateAtMs)
    return ['late', `signed late: its signature arrived at ${at}, after the statement had stopped accepting signatures`]
  }
  if (isOwn)
    return [
      'silent',
      'is this node, and has not signed: either it is waiting for its turn, or the reason is in its log',
    ]
  const maybeIncompatible = hasIncompatiblePeers
    ? ': it may be a connected peer whose messages this node cannot read'
    : ''
  if (node === undefined)
    return ['never-heard', `has sent no status message since this node started${maybeIncompatible}`]
  const { signer, state, heardAgoMs, lostTime, received } = node
  const connection = node.connection ?? 'direct'
  const lastStatus = formatUtcTime(nowMs - heardAgoMs)
  if (lostTime !== null) {
    return [
      'not-connected',
      `disconnected at ${formatUtcTime(Date.parse(lostTime))}, and has sent no status message since`,
    ]
  }
  if (state === 'gone') {
    if (connection === 'direct' || connection === 'relayed') {
      return ['silent', `is ${CONNECTIONS[connection]}, and has sent no status message since ${lastStatus}`]
    }
    return hasIncompatiblePeers
      ? ['silent', `has sent no status message since ${lastStatus}${maybeIncompatible}`]
      : ['not-connected', `is not connected, and has sent no status message since ${lastStatus}`]
  }
  if (connection === 'none') {
    const why = 'no node forwards prices between it and this node'
    return ['not-connected', `is known but not connected: its status message arrived at ${lastStatus}, but ${why}`]
  }
  // A status counts only some of many signers.
  const mayHaveReceived =
    signer === proposer ||
    received === null ||
    received.length >= MAX_REPORTED_SIGNERS ||
    received.some((count) => count.signer === proposer)
  const missed = mayHaveReceived ? '' : ', had received nothing from the proposer by then'
  return [
    'silent',
    `is ${CONNECTIONS[connection]}, sent its last status message at ${lastStatus}${missed}, and has neither signed nor refused`,
  ]
}

export function formatWholeSeconds(ms: number): string {
  return `${Math.ceil(ms / 1_000)} s`
}

/** What signers did that did not sign, by reason; every other reason means that they did not respond. */
const ABSENCES: Readonly<Record<string, string>> = {
  ...REFUSAL_DESCRIPTIONS,
  'not-needed': 'not needed',
  late: 'signed too late',
}

const ENDS: Readonly<Partial<Record<Story['phase'], string>>> = {
  committed: 'the price was written, but has since been deleted or disputed',
  disputed: 'a signer signed two prices',
  parked: 'the database rejected the price',
}

interface FailureOptions {
  /** Why this node proposed no price; undefined if it did, or does not propose any. */
  readonly own: string | undefined
  readonly nameOf: (signer: string) => string
  /** Whether the table cannot be written now. */
  readonly isTableAway: boolean
}

/** Why a pair has no price in a round. @param statements - of the pair and round that are known */
export function describeRoundFailure(
  statements: readonly Story[],
  { own, nameOf, isTableAway }: FailureOptions,
): string {
  const ended = statements.map(({ phase }) => ENDS[phase]).find((text) => text !== undefined)
  if (ended !== undefined) return ended
  if (statements.some(({ phase }) => phase === 'quorum' || phase === 'closed'))
    return `the price is signed, and will be written ${isTableAway ? 'when the database is available again' : 'soon'}`
  const [nearest] = statements.toSorted((a, b) => a.missing.length - b.missing.length)
  if (nearest === undefined)
    return `no signer proposed a price${own === undefined ? '' : `; this node reports: ${own}`}`
  const absences = nearest.missing.map(({ signer, reason }) => {
    return { did: ABSENCES[reason] ?? 'no response', name: nameOf(signer) }
  })
  return ['too few signatures', ...(absences.length === 0 ? [] : [formatAbsences(absences)])].join('; ')
}
