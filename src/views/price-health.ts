import type { ApiJson } from '../api/schemas/api-schemas.ts'
import { getPriceExpectedAtMs } from '../core/consensus/timing.ts'
import type { NodeActivity } from '../core/events.ts'
import type { PriceReader } from '../db/read/price-reader.ts'
import { waitAtMost } from '../lib/async.ts'
import type { Components } from '../lib/components.ts'
import { toSentence, formatList, formatUtcTime } from '../lib/text.ts'
import type { MonitoredNode } from '../monitoring/monitored-node.ts'
import {
  type OverduePrice,
  OverduePrices,
  type RefreshOptions,
  WRITE_ALLOWANCE_MS,
} from '../monitoring/overdue-prices.ts'
import { isReachableSigner } from '../monitoring/reachability.ts'
import { RoundGaps } from '../monitoring/round-gaps.ts'
import { type MissedPair, SignerActivity } from '../monitoring/signer-activity.ts'
import type { Address } from '../protocol/address.ts'
import { type ConstantsByRound, getConstantsAtTime, formatSignerLabel } from '../protocol/network.ts'
import { type Round, getRoundAt } from '../protocol/statement.ts'
import { describeRoundFailure } from './explanation-text.ts'
import type { RoundExplainer } from './round-explainer.ts'
import type { StatementExplainer } from './statement-explainer.ts'

/** A health check waits this long for the database, which is well within the timeouts of monitors. */
const CHECK_TIMEOUT_MS = 2_000

/** The part of a node's health that goes beyond readiness. */
export type PriceProblems = Pick<ApiJson<'Health'>, 'problems' | 'notSigning'>

type Problem = PriceProblems['problems'][number]

export interface PriceHealthOptions extends Pick<Components, 'clock' | 'logger'> {
  readonly constants: ConstantsByRound
  /** The signer of this node. */
  readonly own: Address
  readonly writer: Pick<MonitoredNode['writer'], 'getProblem'>
  readonly prices: Pick<PriceReader, 'getLatestRounds'>
  readonly nodes: () => readonly ApiJson<'Node'>[]
  readonly statements: Pick<StatementExplainer, 'explain'>
  readonly rounds: Pick<RoundExplainer, 'explain'>
}

/** Reports overdue prices and signers that have stopped signing, with the causes that `why` gives. */
export class PriceHealth {
  readonly #options: PriceHealthOptions
  readonly #prices: OverduePrices
  readonly #signers = new SignerActivity()
  readonly #gaps = new RoundGaps()
  /** By pair: why this node has not proposed a price since it last observed one. */
  readonly #proposalFailures = new Map<string, string>()
  #overdueProblems: readonly Problem[] = []
  #refreshing: Promise<void> | undefined
  #loggedSigners: ReadonlySet<string> = new Set()

  constructor(options: PriceHealthOptions) {
    this.#options = options
    this.#prices = new OverduePrices({ ...options, isTableDown: () => this.#isTableDown })
  }

  handle(activity: NodeActivity): void {
    if (activity.kind === 'observed') this.#proposalFailures.delete(activity.observation.pair)
    if (activity.kind === 'not-proposed') this.#proposalFailures.set(activity.pair, activity.reason)
    if (activity.kind === 'table' && activity.event.kind === 'committed') {
      for (const { attestation } of activity.event.rows) {
        if (attestation === undefined) {
          this.#prices.recordUnknownRow()
          continue
        }
        this.#prices.recordRow(attestation.statement)
        this.#gaps.recordRow(attestation.statement)
      }
    }
    if (activity.kind !== 'engine') return
    for (const effect of activity.effects) {
      if (effect.kind === 'moved' && effect.to === 'closed') this.#signers.recordQuorum(effect.held)
    }
  }

  /** Keeps {@link getProblems} up to date. Call it every few seconds. */
  tick(): void {
    const { clock, constants, nodes } = this.#options
    const reachable = nodes().filter(isReachableSigner)
    const { pairs } = getConstantsAtTime(constants, clock.now().wallMs)
    this.#signers.watch(
      reachable.map(({ signer }) => signer as Address),
      pairs,
    )
    this.#logNewlyInactiveSigners()
    if (this.#prices.needsRefresh()) void this.#refresh({ mayUseConfirmations: true })
  }

  /** Queries the table now. If the database is slow, the result arrives in {@link getProblems} after this has resolved. */
  async check(): Promise<void> {
    await waitAtMost(this.#options.clock, CHECK_TIMEOUT_MS, this.#refresh({ mayUseConfirmations: false }))
  }

  getProblems(): PriceProblems {
    const notSigning = Array.from(this.#signers.findInactiveSigners(), ([signer, missed]) => ({
      signer,
      pairs: missed.map(({ pair }) => pair),
      sentence: this.#describeInactiveSigner(signer, missed),
    }))
    const problems = [...this.#overdueProblems]
    const { readError } = this.#prices
    // During an outage, the readiness check already reports the same error.
    if (readError !== undefined && !this.#isTableDown) {
      const sentence = toSentence(`prices cannot be read from the database: ${readError}`)
      problems.push({ code: 'unreadable', pairs: [], sentence })
    }
    const self = notSigning.find(({ signer }) => signer === this.#options.own)
    if (self !== undefined) problems.push({ code: 'not-signing', pairs: self.pairs, sentence: self.sentence })
    return { problems, notSigning }
  }

  /** What the operator should know about the prices, although it does not make the node unhealthy. */
  getWarnings(): readonly string[] {
    const { clock, constants } = this.#options
    return this.#gaps.getWarnings(getRoundAt(clock.now().wallMs, constants.intervalMs))
  }

  get #isTableDown(): boolean {
    return this.#options.writer.getProblem() !== undefined
  }

  /** Concurrent callers share one query. */
  #refresh(options: RefreshOptions): Promise<void> {
    this.#refreshing ??= this.#updateOverdueProblems(options).finally(() => {
      this.#refreshing = undefined
    })
    return this.#refreshing
  }

  async #updateOverdueProblems(options: RefreshOptions): Promise<void> {
    try {
      await this.#prices.refresh(options)
      this.#overdueProblems = this.#describeOverdue(this.#prices.overdue)
    } catch (error) {
      this.#options.logger.error('The health check failed. Please report this', { error })
    }
  }

  /** Pairs that stopped in the same round for the same reason share one sentence. */
  #describeOverdue(overdue: readonly OverduePrice[]): readonly Problem[] {
    if (overdue.length === 0) return []
    const { constants, rounds } = this.#options
    const round = this.#lastDueRound()
    // The table has no usable row for an overdue pair in that round.
    const { statements } = rounds.explain(round, { prices: [], next: undefined })
    const explained = overdue.map((price) => {
      const cause = describeRoundFailure(
        statements.filter(({ statement }) => statement?.pair === price.pair),
        {
          own: this.#proposalFailures.get(price.pair),
          nameOf: (signer) => formatSignerLabel(constants, signer as Address),
          isTableAway: this.#isTableDown,
        },
      )
      const stoppedInRound = getRoundAt(price.newestAtMs ?? price.watchedSinceMs, constants.intervalMs)
      return { price, cause, key: `${stoppedInRound} ${cause}` }
    })
    const groups = Map.groupBy(explained, ({ key }) => key)
    return [...groups.values()].flatMap(([first, ...others]) => {
      if (first === undefined) return []
      const pairs = [first, ...others].map(({ price }) => price.pair)
      const { newestAtMs, watchedSinceMs } = first.price
      const subject = `${formatList(pairs, Infinity)} ${pairs.length === 1 ? 'is' : 'are'} overdue`
      const age =
        newestAtMs === undefined
          ? `no price has been written since ${formatUtcTime(watchedSinceMs)}`
          : `the newest price in the table is from ${formatUtcTime(newestAtMs)}`
      const sentence = `${subject}: ${age}. ${toSentence(`round ${round}: ${first.cause}`)} ${formatWhyHint(round)}`
      return [{ code: 'overdue' as const, pairs, sentence }]
    })
  }

  /** The newest round whose price should be in the table by now. It need not have ended. */
  #lastDueRound(): Round {
    const { clock, constants } = this.#options
    const { wallMs } = clock.now()
    const delayMs = getPriceExpectedAtMs(0 as Round, getConstantsAtTime(constants, wallMs)) + WRITE_ALLOWANCE_MS
    return getRoundAt(wallMs - delayMs, constants.intervalMs)
  }

  #describeInactiveSigner(signer: Address, missed: readonly MissedPair[]): string {
    const { constants, own } = this.#options
    const who = signer === own ? 'This node' : `Signer ${formatSignerLabel(constants, signer)}`
    const pairs = formatList(missed.map(({ pair }) => pair))
    const summary = `${who} is online but not signing ${pairs}: the others have reached a quorum without it for several rounds.`
    const [example] = missed
    if (example === undefined) return summary
    return [summary, this.#explainAbsence(signer, example) ?? [], formatWhyHint(example.lastRound)].flat().join(' ')
  }

  #explainAbsence(signer: Address, { pair, lastStatement }: MissedPair): string | undefined {
    const { constants, own, statements } = this.#options
    const failure = signer === own ? this.#proposalFailures.get(pair) : undefined
    if (failure !== undefined) return toSentence(`it is not proposing a price: ${failure}`)
    const { missing } = statements.explain(lastStatement, 'no table')
    return missing
      .find((absence) => absence.signer === signer)
      ?.sentence.replace(formatSignerLabel(constants, signer), 'It')
  }

  /** Nothing else logs this condition, because every round still has a price. */
  #logNewlyInactiveSigners(): void {
    const { notSigning } = this.getProblems()
    const { constants, logger } = this.#options
    const [first, ...others] = notSigning.filter(({ signer }) => !this.#loggedSigners.has(signer))
    if (first !== undefined) {
      const names = formatList(others.map(({ signer }) => formatSignerLabel(constants, signer as Address, 10)))
      const alsoInactive =
        others.length === 0 ? '' : ` Also not signing: ${names}. "gossip-price health" gives the reasons.`
      logger.warn(first.sentence + alsoInactive)
    }
    this.#loggedSigners = new Set(notSigning.map(({ signer }) => signer))
  }
}

function formatWhyHint(round: Round): string {
  return `For details, run "gossip-price why ${round}".`
}
