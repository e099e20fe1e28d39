import type { EngineEffect } from '../../src/core/consensus/engine.ts'
import type { Instant } from '../../src/lib/clock.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import type { Address } from '../../src/protocol/address.ts'
import { formatPrice } from '../../src/protocol/price.ts'
import type { PriceStatement, StatementId } from '../../src/protocol/statement.ts'
import type { NodeProcess } from '../machine/node-process.ts'
import type { Scenario } from '../scenario.ts'
import { Violation } from './violation.ts'

// These restate docs/security.md on purpose. Importing them from the node would let a mistake there pass the check.
const TOLERANCE_DIVISOR = 1_000n
const MAX_DELAY_MS = 20_000

/** What one honest signer received of a pair and round. Times are on the monotonic clock of its process. */
interface SignerView {
  readonly process: NodeProcess
  readonly firstReceivedAtMs: number
  readonly receivedAtMs: Map<StatementId, number>
  /** It lost what it had received, through a restart or a jump of its clock. That counts as being down. */
  wasInterrupted: boolean
}

interface RoundRecord {
  readonly honestProposals: Map<Address, { readonly id: StatementId; readonly statement: PriceStatement }>
  readonly withQuorum: Map<StatementId, PriceStatement>
  readonly views: Map<Address, SignerView>
}

export interface HonestRangeResult {
  readonly pricedRounds: number
  /** Rounds with a price in which few enough signers were dishonest, down or late for the guarantee to apply. */
  readonly coveredRounds: number
  readonly violation: Violation | undefined
}

/** Checks that every price with a quorum lies within the range of the honest proposals, wherever that is guaranteed. */
export class HonestRangeCheck {
  readonly #scenario: Scenario
  readonly #honestSigners: ReadonlySet<string>
  readonly #rounds = new Map<string, RoundRecord>()

  constructor(scenario: Scenario, honestSigners: ReadonlySet<string>) {
    this.#scenario = scenario
    this.#honestSigners = honestSigners
  }

  /** Records what the engine of an honest node did. */
  record(process: NodeProcess, effects: readonly EngineEffect[], now: Instant): void {
    for (const effect of effects) {
      if (effect.kind === 'moved' && effect.to === 'quorum') {
        this.#getRound(effect.held.statement).withQuorum.set(effect.id, effect.held.statement)
      }
      if (effect.kind !== 'held') continue
      const statement = process.engine?.pool.get(effect.id)?.statement
      if (statement !== undefined) this.#recordArrival(process, { id: effect.id, statement }, now.monoMs)
    }
  }

  evaluate(): HonestRangeResult {
    const priced = [...this.#rounds.values()].filter(({ withQuorum }) => withQuorum.size > 0)
    const covered = priced.filter((round) => this.#isCovered(round))
    const [violation] = covered.flatMap((round) => findViolations(round))
    return { pricedRounds: priced.length, coveredRounds: covered.length, violation }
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
    if (view.process !== process || view.receivedAtMs.has(proposal.id)) view.wasInterrupted = true
    else view.receivedAtMs.set(proposal.id, nowMs)
  }

  #isCovered(round: RoundRecord): boolean {
    const { nodes, constants } = this.#scenario
    const quorum = constants.minimumSigners
    const tolerated = Math.min(Math.floor((quorum - 1) / 2), nodes - quorum)
    return nodes - this.#findPunctualSigners(round).length <= tolerated
  }

  /** Honest signers that observed their prices together, received each other's proposals in time and kept running. */
  #findPunctualSigners({ honestProposals, views }: RoundRecord): readonly Address[] {
    const allowedDelayMs = Math.min(MAX_DELAY_MS, this.#scenario.constants.intervalMs / 2)
    const firstObservedAt = Math.min(...Array.from(honestProposals.values(), ({ statement }) => statement.observedAt))
    const hasReceivedInTime = (receiver: Address, proposer: Address): boolean => {
      const view = views.get(receiver)
      const proposal = honestProposals.get(proposer)
      if (view === undefined || view.wasInterrupted || proposal === undefined) return false
      const delayMs = (view.receivedAtMs.get(proposal.id) ?? Number.POSITIVE_INFINITY) - view.firstReceivedAtMs
      return delayMs < allowedDelayMs && proposal.statement.observedAt - firstObservedAt < allowedDelayMs
    }

    // Drops the signer that is involved in the most delays, until none is left.
    const signers = new Set(honestProposals.keys())
    for (;;) {
      const delays = Array.from(signers, (signer) => {
        const delayed = [...signers].filter(
          (other) => !hasReceivedInTime(signer, other) || !hasReceivedInTime(other, signer),
        )
        return { signer, count: delayed.length }
      })
      const [worst] = delays.toSorted((a, b) => b.count - a.count)
      if (worst === undefined || worst.count === 0) return [...signers]
      signers.delete(worst.signer)
    }
  }
}

function findViolations({ honestProposals, withQuorum }: RoundRecord): readonly Violation[] {
  const honestPrices = Array.from(honestProposals.values(), ({ statement }) => statement.price)
  return [...withQuorum].flatMap(([id, { pair, round, price, proposer }]) => {
    const isTooLow = honestPrices.every((honest) => price * TOLERANCE_DIVISOR < honest * (TOLERANCE_DIVISOR - 1n))
    const isTooHigh = honestPrices.every((honest) => price * TOLERANCE_DIVISOR > honest * (TOLERANCE_DIVISOR + 1n))
    if (!isTooLow && !isTooHigh) return []
    const signed = `round ${round}, ${pair} at ${formatPrice(price)} by ${proposer}, ${id}`
    const proposed = honestPrices.map((honest) => formatPrice(honest)).join(', ')
    return new Violation('honest-range', `${signed} reached a quorum, but the honest signers proposed ${proposed}`)
  })
}
