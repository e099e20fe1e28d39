import type { PricePage } from '../db/read/price-reader.ts'
import { formatApiTime } from '../api/formats/price-json.ts'
import type { ApiJson } from '../api/schemas/api-schemas.ts'
import { getSourceDelayMs } from '../core/consensus/timing.ts'
import type { IncompleteRoundsMonitor } from '../days/incomplete-rounds.ts'
import { getOrInsert } from '../lib/memoize.ts'
import { RecentMap } from '../lib/recent-map.ts'
import { toSentence, formatCount, formatUtcTime } from '../lib/text.ts'
import type { Address } from '../protocol/address.ts'
import { formatSignerLabel } from '../protocol/network.ts'
import type { PriceStatement, Round } from '../protocol/statement.ts'
import { explainLeftOut, describeRoundFailure } from './explanation-text.ts'
import type { StatementExplainer, StatementExplainerOptions } from './statement-explainer.ts'

/** Rounds that can be explained. */
const ROUNDS_LIMIT = 1_024

/** What this node saw of a round. */
interface RoundNotes {
  /** Statements that arrived. */
  arrived: number
  /** Why this node had no price, or did not propose it, by pair. */
  readonly faults: Map<string, string>
  /** The most peers of the network that were connected at once; undefined when that was never checked. */
  mostPeers?: number
  /** Why a quorum was out of reach during the whole round; undefined when it was not. */
  reachFault?: string | undefined
}

interface RoundExplainerOptions extends Pick<StatementExplainerOptions, 'clock' | 'constants' | 'own'> {
  readonly node: Pick<StatementExplainerOptions['node'], 'writer'>
  readonly statements: Pick<StatementExplainer, 'listIdsInRound' | 'explain'>
  /** Those of which the table lacks signed prices; undefined if the node signs no days. */
  readonly incompleteRounds: Pick<IncompleteRoundsMonitor, 'getRounds'> | undefined
}

type Stories = readonly ApiJson<'Story'>[]

/** Explains what came of a round, and why it has no price. */
export class RoundExplainer {
  readonly #options: RoundExplainerOptions
  readonly #startedAtMs: number
  readonly #rounds = new RecentMap<Round, RoundNotes>({ limit: ROUNDS_LIMIT })

  constructor(options: RoundExplainerOptions) {
    this.#options = options
    this.#startedAtMs = options.clock.now().wallMs
  }

  recordStatement({ round, pair, proposer }: Pick<PriceStatement, 'round' | 'pair' | 'proposer'>): void {
    const notes = this.#notesOf(round)
    notes.arrived += 1
    // This node has proposed a price after all.
    if (proposer === this.#options.own) notes.faults.delete(pair)
  }

  /** @param reason - why this node proposes no price of `pair` */
  recordNotProposed(round: Round, pair: string, reason: string): void {
    this.#notesOf(round).faults.set(pair, reason)
  }

  /** Takes note of the connections of this node at some time of the round. */
  recordConnections(round: Round, peers: number, reachFault: string | undefined): void {
    const notes = this.#notesOf(round)
    const isFirst = notes.mostPeers === undefined
    notes.mostPeers = Math.max(notes.mostPeers ?? 0, peers)
    // Once enough signers could be reached, the reason is another one.
    if (isFirst || notes.reachFault !== undefined) notes.reachFault = reachFault
  }

  /** @param page - what the table has of the round; undefined when the database does not answer */
  explain(round: Round, page: PricePage | undefined): ApiJson<'RoundStory'> {
    const { clock, constants, statements: explanations, incompleteRounds } = this.#options
    const notes = this.#rounds.get(round)
    const [startMs, endMs] = [round * constants.intervalMs, (round + 1) * constants.intervalMs]
    const remembered = explanations.listIdsInRound(round)
    const rows = new Map(page?.prices.map((row) => [row.attestation.id, row]))
    const isComplete = page !== undefined && page.next === undefined
    const statements = Array.from(new Set([...remembered, ...rows.keys()]), (id) =>
      explanations.explain(id, rows.get(id) ?? (isComplete ? 'no row' : 'no table')),
    )
    const incomplete = incompleteRounds?.getRounds().flatMap((each) => (each.round === round ? [each.pair] : [])) ?? []
    const inTable =
      page === undefined
        ? 'The database is not responding, so this node cannot tell whether the round has prices.'
        : `The table has ${isComplete ? '' : 'at least '}${rows.size === 0 ? 'no prices' : formatCount(rows.size, 'price')} for this round.`
    return {
      round,
      startTime: formatApiTime(startMs),
      endTime: formatApiTime(endMs),
      known: notes !== undefined || clock.now().wallMs < startMs || incomplete.length > 0 || statements.length > 0,
      sentences: [
        ...this.#describe(round, notes, statements.slice(0, remembered.length)),
        ...statements.flatMap((story) => this.#describeLeftOut(story)),
        ...incomplete.map((pair) => `The database is missing ${pair} prices that were signed in this round.`),
        inTable,
      ],
      statements,
      failures: clock.now().wallMs < endMs ? [] : this.#failures(round, statements, incomplete),
    }
  }

  #describeLeftOut({ statement, leftOut }: ApiJson<'Story'>): readonly string[] {
    if (statement === undefined || leftOut === undefined) return []
    const proposer = formatSignerLabel(this.#options.constants, statement.proposer as Address)
    return [explainLeftOut(`The proposal of ${statement.pair} at ${statement.price} by ${proposer}`, leftOut)]
  }

  /** Why pairs have no price. */
  #failures(round: Round, statements: Stories, incomplete: readonly string[]): ApiJson<'RoundStory'>['failures'] {
    const { constants, node } = this.#options
    const notes = this.#rounds.get(round)
    const nameOf = (signer: string): string => formatSignerLabel(constants, signer as Address)
    const isTableAway = node.writer.getProblem() !== undefined
    const wasOff = round * constants.intervalMs < this.#startedAtMs
    const unknown = `the reason is unknown, because this node ${wasOff ? 'was started later' : 'only remembers more recent rounds'}`
    return constants.at(round).pairs.flatMap((pair) => {
      const those = statements.filter(({ statement }) => statement?.pair === pair)
      if (those.some(({ phase, price }) => price !== undefined && phase === 'committed')) return []
      if (incomplete.includes(pair)) return { pair, reason: 'the price was signed, but is missing from the database' }
      // What became of statements is forgotten before their rounds are.
      const isUnknown = notes === undefined || (those.length === 0 && (wasOff || statements.length < notes.arrived))
      const own = notes?.faults.get(pair)
      return { pair, reason: isUnknown ? unknown : describeRoundFailure(those, { own, nameOf, isTableAway }) }
    })
  }

  #notesOf(round: Round): RoundNotes {
    return getOrInsert(this.#rounds, round, () => ({ arrived: 0, faults: new Map() }))
  }

  /** @param statements - those that this node remembers */
  #describe(round: Round, notes: RoundNotes | undefined, statements: Stories): readonly string[] {
    const { clock, constants, own } = this.#options
    const { intervalMs, signers } = constants
    const [startMs, endMs] = [round * intervalMs, (round + 1) * intervalMs]
    const nowMs = clock.now().wallMs
    if (nowMs < startMs) return [`Round ${round} has not started yet. It starts at ${formatUtcTime(startMs)}.`]
    const times = `Round ${round} ${nowMs < endMs ? 'runs' : 'ran'} from ${formatUtcTime(startMs)} to ${formatUtcTime(endMs)}.`
    const startedAt = formatUtcTime(this.#startedAtMs)
    if (endMs <= this.#startedAtMs) return [times, `This node was started later, at ${startedAt}.`]
    const wasOff = startMs < this.#startedAtMs
    const head = wasOff ? [times, `This node was started during the round, at ${startedAt}.`] : [times]
    if (notes === undefined) {
      return [
        ...head,
        wasOff ? 'This node received nothing for this round.' : 'This node only remembers more recent rounds.',
      ]
    }
    const { arrived, faults, mostPeers, reachFault } = notes
    const notProposed = constants.at(round).pairs.flatMap((pair) => {
      const reason = faults.get(pair)
      return reason === undefined ? [] : [`This node did not propose a price for ${pair}: ${reason}.`]
    })
    const peers = mostPeers === 0 ? 'no other node' : `at most ${formatCount(mostPeers ?? 0, 'other node')}`
    const isEarly = nowMs < startMs + getSourceDelayMs(constants.at(round).source)
    return [
      ...head,
      arrived === 0 && isEarly ? 'The chain has not confirmed its price yet.' : countText(arrived, statements),
      // The explanation of a statement says it itself.
      ...(arrived === 0 && reachFault !== undefined ? [toSentence(reachFault)] : []),
      ...(signers.allows(own, round) ? notProposed : ['This node is an observer, so it does not propose prices.']),
      ...(mostPeers === undefined ? [] : [`This node was connected to ${peers} during the round.`]),
    ]
  }
}

function countText(arrived: number, statements: Stories): string {
  if (arrived === 0) return 'No statements arrived for this round: no reachable node proposed a price.'
  const byState = Map.groupBy(statements, ({ phase, leftOut }) => (leftOut === undefined ? phase : 'left out'))
  const counts = Array.from(byState, ([state, stories]) => `${stories.length} ${state}`)
  const forgotten = arrived - statements.length
  return `${formatCount(arrived, 'statement')} arrived for this round: ${[...counts, ...(forgotten > 0 ? [`${forgotten} no longer in memory`] : [])].join(', ')}.`
}
