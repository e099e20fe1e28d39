import type { EngineEffect } from '../../src/core/consensus/engine.ts'
import type { Instant } from '../../src/lib/clock.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import type { Address } from '../../src/protocol/address.ts'
import { formatPrice } from '../../src/protocol/price.ts'
import type { PriceStatement, StatementId } from '../../src/protocol/statement.ts'
import type { NodeProcess } from '../machine/node-process.ts'
import type { Scenario } from '../scenario.ts'
import { isOutsideRange } from './honest-range-check.ts'

// This limit restates docs/honest-range.md. If it were imported from src/, a wrong limit there would pass the check.
/** A proposal that is observed or delivered this much later than the first one counts as late. */
const MAX_DELAY_MS = 20_000

/** When one honest signer received the proposals for a pair and round, on its process's monotonic clock. */
interface SignerView {
  readonly process: NodeProcess
  readonly firstReceivedAtMs: number
  readonly receivedAtMs: Map<StatementId, number>
  /** True if a restart or a clock jump made the signer lose what it had received. It then counts as offline. */
  wasInterrupted: boolean
}

/** Everything that is known about one pair in one round. */
interface RoundRecord {
  readonly honestProposals: Map<Address, { readonly id: StatementId; readonly statement: PriceStatement }>
  readonly withQuorum: Map<StatementId, PriceStatement>
  readonly views: Map<Address, SignerView>
}

export interface ProposalRangeResult {
  /** The number of rounds with a price. Each pair counts separately. */
  readonly pricedRounds: number
  /** How many priced rounds had few enough dishonest, offline or late signers for the guarantee to apply. */
  readonly coveredRounds: number
  /** A description of each price that violates the guarantee. */
  readonly outliers: readonly string[]
}

/**
 * Checks the second, narrower guarantee: every price with a quorum must lie within the range of the honest signers'
 * proposals. This guarantee only covers rounds in which enough honest signers were on time.
 */
export class ProposalRangeCheck {
  readonly #scenario: Scenario
  readonly #honestSigners: ReadonlySet<string>
  readonly #rounds = new Map<string, RoundRecord>()

  constructor(scenario: Scenario, honestSigners: ReadonlySet<string>) {
    this.#scenario = scenario
    this.#honestSigners = honestSigners
  }

  /** Records which statements an honest node's engine received, and which reached a quorum. */
  record(process: NodeProcess, effects: readonly EngineEffect[], now: Instant): void {
    for (const effect of effects) {
      if (effect.kind === 'moved' && effect.to === 'quorum') {
        this.#getRound(effect.snapshot.statement).withQuorum.set(effect.id, effect.snapshot.statement)
      } else if (effect.kind === 'added') {
        const statement = process.engine?.pool.get(effect.id)?.statement
        if (statement !== undefined) this.#recordArrival(process, { id: effect.id, statement }, now.monoMs)
      }
    }
  }

  evaluate(): ProposalRangeResult {
    const priced = [...this.#rounds.values()].filter(({ withQuorum }) => withQuorum.size > 0)
    const covered = priced.filter((round) => this.#isCovered(round))
    return { pricedRounds: priced.length, coveredRounds: covered.length, outliers: covered.flatMap(describeOutliers) }
  }

  #getRound({ pair, round }: PriceStatement): RoundRecord {
    return getOrInsert(this.#rounds, `${pair} ${round}`, () => {
      return { honestProposals: new Map(), withQuorum: new Map(), views: new Map() }
    })
  }

  #recordArrival(process: NodeProcess, proposal: { id: StatementId; statement: PriceStatement }, nowMs: number): void {
    const { honestProposals, views } = this.#getRound(proposal.statement)
    const { proposer } = proposal.statement
    if (this.#honestSigners.has(proposer)) honestProposals.set(proposer, proposal)

    const view = getOrInsert(views, process.machine.key.address, () => {
      return { process, firstReceivedAtMs: nowMs, receivedAtMs: new Map(), wasInterrupted: false }
    })
    // A proposal can only be new to the engine for a second time if the engine has lost it.
    if (view.process !== process || view.receivedAtMs.has(proposal.id)) view.wasInterrupted = true
    else view.receivedAtMs.set(proposal.id, nowMs)
  }

  /** Checks whether the guarantee applies to the round, because few enough signers were dishonest, offline or late. */
  #isCovered(round: RoundRecord): boolean {
    const { nodes, settings } = this.#scenario
    const quorum = settings.minimumSigners
    const maxFaultySigners = Math.min(Math.floor((quorum - 1) / 2), nodes - quorum)
    return nodes - this.#countPunctualSigners(round) <= maxFaultySigners
  }

  /**
   * Counts the honest signers that observed their prices at about the same time, received each other's proposals in
   * time, and stayed online.
   */
  #countPunctualSigners({ honestProposals, views }: RoundRecord): number {
    const allowedDelayMs = Math.min(MAX_DELAY_MS, this.#scenario.settings.intervalMs / 2)
    const firstObservedAt = Math.min(...Array.from(honestProposals.values(), ({ statement }) => statement.observedAt))

    const hasReceivedInTime = (receiver: Address, proposer: Address): boolean => {
      const view = views.get(receiver)
      const proposal = honestProposals.get(proposer)
      if (view === undefined || view.wasInterrupted || proposal === undefined) return false
      const deliveryDelayMs = (view.receivedAtMs.get(proposal.id) ?? Number.POSITIVE_INFINITY) - view.firstReceivedAtMs
      const observationDelayMs = proposal.statement.observedAt - firstObservedAt
      return deliveryDelayMs < allowedDelayMs && observationDelayMs < allowedDelayMs
    }

    // Repeatedly drop the signer that is involved in the most delays, until there are no delays among the rest.
    const signers = new Set(honestProposals.keys())
    const countDelays = (signer: Address): number =>
      [...signers].filter((other) => !hasReceivedInTime(signer, other) || !hasReceivedInTime(other, signer)).length
    for (;;) {
      const delayCounts = Array.from(signers, (signer) => ({ signer, count: countDelays(signer) }))
      const [worst] = delayCounts.toSorted((a, b) => b.count - a.count)
      if (worst === undefined || worst.count === 0) return signers.size
      signers.delete(worst.signer)
    }
  }
}

function describeOutliers({ honestProposals, withQuorum }: RoundRecord): readonly string[] {
  const honestPrices = Array.from(honestProposals.values(), ({ statement }) => statement.price)
  const descriptions: string[] = []
  for (const [id, { pair, round, price, proposer }] of withQuorum) {
    if (!isOutsideRange(price, honestPrices)) continue

    const outlier = `round ${round}, ${pair} at ${formatPrice(price)} by ${proposer}, ${id}`
    const proposals = honestPrices.map((honest) => formatPrice(honest)).join(', ')
    descriptions.push(`${outlier} reached a quorum, but the honest signers proposed ${proposals}`)
  }
  return descriptions
}
