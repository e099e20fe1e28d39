import type { IncompleteRoundsMonitor } from '../../agreements/days/incomplete-rounds.ts'
import { formatApiTime } from '../../api/formats/price-json.ts'
import type { ApiJson } from '../../api/schemas/api-schemas.ts'
import { HOLD_PURPOSES, type HoldReason } from '../../core/consensus/proposal-hold.ts'
import { getSourceDelayMs } from '../../core/consensus/timing.ts'
import type { PricePage } from '../../db/read/price-reader.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { toSentence, formatCount, formatUtcTime } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import { formatSignerLabel } from '../../protocol/network.ts'
import type { PriceStatement, Round } from '../../protocol/statement.ts'
import { type Story, describeRoundFailure, explainLeftOut } from './explanation-text.ts'
import type { StatementExplainer, StatementExplainerOptions } from './statement-explainer.ts'

const MAX_REMEMBERED_ROUNDS = 1_024

/** What this node observed during a round. */
interface RoundRecord {
  /** The number of statements that arrived. */
  statementCount: number
  /** For each pair, why this node didn't propose a price. */
  readonly proposalFailures: Map<string, string>
  /** This outlasts the hold, because it explains why a price is from later in the round. */
  holdReason?: HoldReason
  /** The largest number of peers that were connected at once, or undefined if that was never checked. */
  maxPeerCount?: number
  /** Why too few signers were reachable for a quorum, if that was the case during the whole round. */
  reachabilityProblem?: string | undefined
}

interface RoundExplainerOptions extends Pick<
  StatementExplainerOptions,
  'clock' | 'settings' | 'localSigner' | 'describeUnsettledChange'
> {
  readonly node: Pick<StatementExplainerOptions['node'], 'writer'>
  readonly statements: Pick<StatementExplainer, 'listIdsInRound' | 'explain'>
  /** The rounds whose signed prices are missing from the table. It is undefined if the node doesn't sign days. */
  readonly incompleteRounds: Pick<IncompleteRoundsMonitor, 'getRounds'> | undefined
}

type RoundExplanation = ApiJson<'RoundStory'>

/** Records what happens in each round, so that `gossip-price why ROUND` can explain the outcome, and especially a missing price. */
export class RoundExplainer {
  readonly #options: RoundExplainerOptions
  readonly #startedAtMs: number
  readonly #records = new RecentMap<Round, RoundRecord>({ limit: MAX_REMEMBERED_ROUNDS })

  constructor(options: RoundExplainerOptions) {
    this.#options = options
    this.#startedAtMs = options.clock.now().wallMs
  }

  recordStatement({ round, pair, proposer }: Pick<PriceStatement, 'round' | 'pair' | 'proposer'>): void {
    const record = this.#getOrCreateRecord(round)
    record.statementCount += 1
    // An earlier failure no longer matters once this node has proposed a price.
    if (proposer === this.#options.localSigner) record.proposalFailures.delete(pair)
  }

  /** Records why this node didn't propose a price for a pair. */
  recordNotProposed(round: Round, pair: string, reason: string): void {
    this.#getOrCreateRecord(round).proposalFailures.set(pair, reason)
  }

  recordHold(round: Round, reason: HoldReason): void {
    this.#getOrCreateRecord(round).holdReason = reason
  }

  /** Records a sample of this node's connections. Call it periodically. */
  recordConnections(round: Round, peerCount: number, reachabilityProblem: string | undefined): void {
    const record = this.#getOrCreateRecord(round)
    const isFirstSample = record.maxPeerCount === undefined
    record.maxPeerCount = Math.max(record.maxPeerCount ?? 0, peerCount)
    // If enough signers were reachable even once, then reachability doesn't explain the round's failure.
    if (isFirstSample || record.reachabilityProblem !== undefined) record.reachabilityProblem = reachabilityProblem
  }

  /** @param page - the round's rows from the table, or undefined if the database isn't responding */
  explain(round: Round, page: PricePage | undefined): RoundExplanation {
    const { clock, settings, statements: statementExplainer, incompleteRounds } = this.#options
    const record = this.#records.get(round)
    const startMs = round * settings.intervalMs
    const endMs = startMs + settings.intervalMs
    const nowMs = clock.now().wallMs

    // The statements that this node remembers come first, followed by those that are only in the table.
    const rememberedIds = statementExplainer.listIdsInRound(round)
    const rowsById = new Map(page?.prices.map((row) => [row.attestation.id, row]))
    const hasAllRows = page !== undefined && page.next === undefined
    // 'no row' claims that the table has no row for a statement, which we only know if the page is complete. 'no table' claims nothing.
    const resultIfNoRow = hasAllRows ? 'no row' : 'no table'
    const ids = new Set([...rememberedIds, ...rowsById.keys()])
    const statements = Array.from(ids, (id) => statementExplainer.explain(id, rowsById.get(id) ?? resultIfNoRow))
    const rememberedStatements = statements.slice(0, rememberedIds.length)

    const incompletePairs = (incompleteRounds?.getRounds() ?? [])
      .filter((incomplete) => incomplete.round === round)
      .map(({ pair }) => pair)

    return {
      round,
      startTime: formatApiTime(startMs),
      endTime: formatApiTime(endMs),
      known: record !== undefined || nowMs < startMs || incompletePairs.length > 0 || statements.length > 0,
      sentences: [
        ...this.#describeRound(round, record, rememberedStatements, rowsById.size > 0),
        ...this.#describeUnsettledChange(round, record),
        ...this.#describeLeftOutProposals(statements),
        ...incompletePairs.map((pair) => `The database is missing ${pair} prices that were signed in this round.`),
        describeTable(page, rowsById.size),
      ],
      statements,
      failures: nowMs < endMs ? [] : this.#listFailures(round, statements, incompletePairs),
    }
  }

  #getOrCreateRecord(round: Round): RoundRecord {
    return getOrInsert(this.#records, round, () => ({ statementCount: 0, proposalFailures: new Map() }))
  }

  /** Describes when the round ran, and what this node saw of it. */
  #describeRound(
    round: Round,
    record: RoundRecord | undefined,
    statements: readonly Story[],
    hasRows: boolean,
  ): readonly string[] {
    const { clock, settings } = this.#options
    const startMs = round * settings.intervalMs
    const endMs = startMs + settings.intervalMs
    const nowMs = clock.now().wallMs
    if (nowMs < startMs) return [`Round ${round} has not started yet. It starts at ${formatUtcTime(startMs)}.`]

    const verb = nowMs < endMs ? 'runs' : 'ran'
    const sentences = [`Round ${round} ${verb} from ${formatUtcTime(startMs)} to ${formatUtcTime(endMs)}.`]
    const nodeStartedAt = formatUtcTime(this.#startedAtMs)
    if (endMs <= this.#startedAtMs) return [...sentences, `This node was started later, at ${nodeStartedAt}.`]

    const hasMissedStart = startMs < this.#startedAtMs
    if (hasMissedStart) sentences.push(`This node was started during the round, at ${nodeStartedAt}.`)

    const mayHaveMissedProposals = hasMissedStart || hasRows
    if (record !== undefined)
      sentences.push(...this.#describeActivity(round, record, statements, mayHaveMissedProposals))
    else if (hasMissedStart) sentences.push('This node received nothing for this round.')
    else sentences.push('This node only remembers more recent rounds.')
    return sentences
  }

  /** Describes the statements that arrived, this node's own proposals, and its connections. */
  #describeActivity(
    round: Round,
    record: RoundRecord,
    statements: readonly Story[],
    mayHaveMissedProposals: boolean,
  ): readonly string[] {
    const { clock, settings, localSigner } = this.#options
    const { statementCount, proposalFailures, holdReason, maxPeerCount, reachabilityProblem } = record
    const { pairs, source } = settings.at(round)
    const sentences: string[] = []

    if (statementCount > 0) {
      sentences.push(describeStatementCounts(statementCount, statements))
    } else {
      const isWaitingForChain = clock.now().wallMs < round * settings.intervalMs + getSourceDelayMs(source)
      if (isWaitingForChain) sentences.push('The chain has not confirmed its price yet.')
      else if (mayHaveMissedProposals)
        sentences.push('No statements for this round have reached this node since it started.')
      else sentences.push('No statements arrived for this round: no reachable node proposed a price.')
      // If there are statements, their explanations already mention the reachability problem.
      if (reachabilityProblem !== undefined) sentences.push(toSentence(reachabilityProblem))
    }

    if (settings.signers.allows(localSigner, round)) {
      for (const pair of pairs) {
        const reason = proposalFailures.get(pair)
        if (reason !== undefined) sentences.push(`This node did not propose a price for ${pair}: ${reason}.`)
      }
      // While a hold lasts, the sentences above mention it.
      if (holdReason !== undefined && proposalFailures.size < pairs.length) {
        sentences.push(`This node's proposal was held ${HOLD_PURPOSES[holdReason]}.`)
      }
    } else {
      sentences.push('This node is an observer, so it does not propose prices.')
    }

    if (maxPeerCount !== undefined) {
      const peers = maxPeerCount === 0 ? 'no other node' : `at most ${formatCount(maxPeerCount, 'other node')}`
      sentences.push(`This node was connected to ${peers} during the round.`)
    }
    return sentences
  }

  #describeUnsettledChange(round: Round, record: RoundRecord | undefined): readonly string[] {
    const description = this.#options.describeUnsettledChange?.(round)
    if (description === undefined) return []
    const isAlreadyMentioned = Array.from(record?.proposalFailures.values() ?? []).includes(description)
    return isAlreadyMentioned ? [] : [toSentence(description)]
  }

  #describeLeftOutProposals(statements: readonly Story[]): readonly string[] {
    const sentences: string[] = []
    for (const { statement, leftOut } of statements) {
      if (statement === undefined || leftOut === undefined) continue
      const proposer = formatSignerLabel(this.#options.settings, statement.proposer as Address)
      sentences.push(explainLeftOut(`The proposal of ${statement.pair} at ${statement.price} by ${proposer}`, leftOut))
    }
    return sentences
  }

  /** Returns a reason for each pair that has no price in the round. */
  #listFailures(
    round: Round,
    statements: readonly Story[],
    incompletePairs: readonly string[],
  ): RoundExplanation['failures'] {
    const { settings, node } = this.#options
    const record = this.#records.get(round)
    const formatSigner = (signer: Address): string => formatSignerLabel(settings, signer)
    const isDatabaseDown = node.writer.getProblem() !== undefined
    const writeHold = node.writer.describeHold()
    const hasMissedStart = round * settings.intervalMs < this.#startedAtMs
    // The node remembers a round's `RoundRecord` for longer than the round's statements, so some statements may no longer be in memory.
    const hasForgottenStatements = record !== undefined && statements.length < record.statementCount

    function explainFailure(pair: string, pairStatements: readonly Story[]): string {
      if (incompletePairs.includes(pair)) return 'the price was signed, but is missing from the database'

      const mayHaveMissedStatements = pairStatements.length === 0 && (hasMissedStart || hasForgottenStatements)
      if (record === undefined || mayHaveMissedStatements) {
        const cause = hasMissedStart ? 'was started later' : 'only remembers more recent rounds'
        return `the reason is unknown, because this node ${cause}`
      }
      const localFailure = record.proposalFailures.get(pair)
      return describeRoundFailure(pairStatements, { formatSigner, localFailure, isDatabaseDown, writeHold })
    }

    const failures = []
    for (const pair of settings.at(round).pairs) {
      const pairStatements = statements.filter(({ statement }) => statement?.pair === pair)
      const hasPrice = pairStatements.some(({ phase, price }) => phase === 'committed' && price !== undefined)
      if (!hasPrice) failures.push({ pair, reason: explainFailure(pair, pairStatements) })
    }
    return failures
  }
}

/** Describes how many statements arrived, broken down by their phase. */
function describeStatementCounts(total: number, rememberedStatements: readonly Story[]): string {
  const byState = Map.groupBy(rememberedStatements, ({ phase, leftOut }) =>
    leftOut === undefined ? phase : 'left out',
  )
  const counts = Array.from(byState, ([state, statements]) => `${statements.length} ${state}`)
  const forgottenCount = total - rememberedStatements.length
  if (forgottenCount > 0) counts.push(`${forgottenCount} no longer in memory`)
  return `${formatCount(total, 'statement')} arrived for this round: ${counts.join(', ')}.`
}

function describeTable(page: PricePage | undefined, rowCount: number): string {
  if (page === undefined) {
    return 'The database is not responding, so this node cannot tell whether the round has prices.'
  }
  const qualifier = page.next === undefined ? '' : 'at least '
  const prices = rowCount === 0 ? 'no prices' : formatCount(rowCount, 'price')
  return `The table has ${qualifier}${prices} for this round.`
}
