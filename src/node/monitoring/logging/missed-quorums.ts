import type { StatementSnapshot } from '../../../core/consensus/statement-state.ts'
import type { LogFields, Logger } from '../../../lib/logger.ts'
import { formatList } from '../../../lib/text.ts'
import type { Address } from '../../../protocol/address.ts'
import { type SettingsByRound, formatSignerLabel } from '../../../protocol/network.ts'
import { formatPrice } from '../../../protocol/price.ts'
import type { PriceStatement, Round } from '../../../protocol/statement.ts'
import { type Viewpoint, wasSentToAllSigners } from '../missing-signatures.ts'
import { formatMissingSigners, describeRefusal, summarizeRefusal } from '../refusal-descriptions.ts'

/** Every message about a missed quorum starts with this. */
export const MISSED_QUORUM_PREFIX = 'no quorum for'

/** How many characters of an address are shown for a signer that has no name. */
const PROPOSER_ADDRESS_LENGTH = 8
const SIGNER_ADDRESS_LENGTH = 10

const GENERAL_ADVICE = 'check that enough nodes are running and observe the same price'

/** A statement that expired in a round that has no price for its pair. */
type MissedQuorum = StatementSnapshot

interface MissedQuorumContext extends Viewpoint {
  readonly logger: Logger
  /** Why this node can't reach enough signers for a quorum, or undefined if it can. */
  readonly connectionProblem: string | undefined
}

/** Formats a statement for the log, for example `ETH-USD 3021.455 by 0x12ab34`. */
export function describeStatement({ pair, price, proposer }: PriceStatement, settings: SettingsByRound): string {
  return `${pair} ${formatPrice(price)} by ${formatSignerLabel(settings, proposer, PROPOSER_ADDRESS_LENGTH)}`
}

/**
 * Logs one warning for each round in which a pair got no price. If several of the round's statements expired, the
 * details of each are logged at the debug level.
 */
export function logMissedQuorums(missed: readonly MissedQuorum[], context: MissedQuorumContext): void {
  const { logger } = context
  for (const [round, statements] of Map.groupBy(missed, ({ statement }) => statement.round)) {
    const mostSigned = statements.reduce((best, next) => (next.signatures.size > best.signatures.size ? next : best))
    const fields: LogFields = { ...getLogFields(mostSigned), round }
    if (statements.length === 1) {
      logger.warn(explainStatement(mostSigned, context), fields)
      continue
    }

    for (const statement of statements) logger.debug(explainStatement(statement, context), getLogFields(statement))
    logger.warn(explainRound(statements, mostSigned, context), fields)
  }
}

function getLogFields({ id, signatures, refusals }: MissedQuorum): LogFields {
  return { id, signerAddresses: [...signatures.keys()], refusedBy: [...refusals.keys()] }
}

function explainStatement({ statement, signatures, refusals }: MissedQuorum, context: MissedQuorumContext): string {
  const { settings } = context
  const refusingSigners = Array.from(refusals.values(), ({ signer, refusal }) => ({
    explanation: describeRefusal(refusal, statement, settings),
    name: formatSignerLabel(settings, signer, SIGNER_ADDRESS_LENGTH),
  }))
  const count = `${signatures.size} of ${settings.at(statement.round).minimumSigners} signers`
  const causes = formatCauses(formatMissingSigners(refusingSigners), context)
  return `${MISSED_QUORUM_PREFIX} ${describeStatement(statement, settings)}: ${count}; ${causes}`
}

/** Explains why several statements of one round missed their quorum. `mostSigned` is the one with the most signatures. */
function explainRound(missed: readonly MissedQuorum[], mostSigned: MissedQuorum, context: MissedQuorumContext): string {
  const { settings } = context
  const { round } = mostSigned.statement
  const formatName = (signer: Address): string => formatSignerLabel(settings, signer, SIGNER_ADDRESS_LENGTH)

  const pairs = formatDistinct(missed.map(({ statement }) => statement.pair))
  const proposers = formatDistinct(missed.map(({ statement }) => formatName(statement.proposer)))
  const count = `at most ${mostSigned.signatures.size} of ${settings.at(round).minimumSigners} signers`

  // Refusals are grouped by reason and not by price, so that the line stays short in a large network.
  const refusals = missed.flatMap(({ statement, refusals: bySigner }) =>
    Array.from(bySigner.values(), ({ signer, refusal }) => ({
      signer,
      reason: summarizeRefusal(refusal, statement, settings),
    })),
  )
  const refusalsByReason = Map.groupBy(refusals, ({ reason }) => reason)
  const reasonClauses = Array.from(refusalsByReason, ([reason, group]) => {
    return `${reason}: ${formatDistinct(group.map(({ signer }) => formatName(signer)))}`
  })
  const silent = findSilentSigners(missed, round, context)
  if (silent.length > 0) reasonClauses.push(`no response: ${formatDistinct(silent.map(formatName))}`)

  const subject = `${missed.length} statements of ${pairs} in round ${round}, proposed by ${proposers}`
  const causes = formatCauses(reasonClauses.join('; '), context)
  return `${MISSED_QUORUM_PREFIX} ${subject}: ${count}; ${causes}. For details, run "gossip-price why ${round}"`
}

function formatDistinct(items: readonly string[]): string {
  return formatList([...new Set(items)])
}

/** Finds the signers that were sent another signer's proposal, but neither co-signed nor refused any. */
function findSilentSigners(missed: readonly MissedQuorum[], round: Round, viewpoint: Viewpoint): readonly Address[] {
  const sentToAll = missed.filter((snapshot) => wasSentToAllSigners(snapshot, viewpoint))
  return viewpoint.settings.signers.getSignersAt(round).filter((signer) => {
    const isFromOther = ({ statement }: MissedQuorum): boolean => statement.proposer !== signer
    const hasResponded = missed
      .filter(isFromOther)
      .some(({ signatures, refusals }) => signatures.has(signer) || refusals.has(signer))
    return sentToAll.some(isFromOther) && !hasResponded
  })
}

/**
 * Lists why signers didn't sign, followed by general advice. If there is a connection problem, it comes first, because it is
 * the likelier cause. Its message includes specific advice, which replaces the general advice.
 */
function formatCauses(signerReasons: string, { connectionProblem }: MissedQuorumContext): string {
  const causes = connectionProblem === undefined ? [signerReasons, GENERAL_ADVICE] : [connectionProblem, signerReasons]
  return causes.filter((cause) => cause !== '').join('; ')
}
