import type { Clock } from '../../lib/clock.ts'
import type { Components } from '../../lib/components.ts'
import type { LogFields, Logger } from '../../lib/logger.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import { throttleWarnings } from '../../lib/throttle-warnings.ts'
import { type BucketOptions, TokenBucket } from '../../lib/token-bucket.ts'
import type { MeteredConnection } from '../connection/metered-connection.ts'
import { CpuMeter } from './cpu-meter.ts'

const KIB = 1024
const MIB = 1024 * KIB

/** A budget is counted in bytes, and CPU time is charged to it as if it were bytes. */
export interface BudgetSize extends BucketOptions {
  /** The fraction of a core that the whole refill pays for. */
  readonly cpuShare: number
}

/**
 * What all unknown peers together may cost a node. A flood should take at most 15% of a core. The share is well below that, because no
 * peer pays for the full garbage collections that V8 runs later, which can add two thirds to a flood's cost. The burst pays for about
 * 1.6 seconds of CPU time. Signers need that when many of them connect at once, since each is unknown until its first status arrives.
 */
export const UNKNOWN_PEERS_BUDGET: BudgetSize = { capacity: 1.5 * MIB, refillPerSecond: 64 * KIB, cpuShare: 0.065 }
/** A bootstrap node without a signer list knows nobody, so its budget must also cover the signers whose traffic it relays. */
export const BUDGET_WITHOUT_SIGNER_LIST: BudgetSize = { capacity: 8 * MIB, refillPerSecond: MIB, cpuShare: 0.5 }

/** One turn reads at most this fraction of a second's refill, which is normally 2 KiB. */
const TURN_SHARE = 1 / 32
/** While the budget is used up, reading continues at this interval. */
const REFILL_INTERVAL_MS = 100
/** A turn normally overdraws the budget by far less than it refills in this time. */
const REFUSE_ABOVE_DEBT_MS = 2_000
/** Further debt is forgiven, because a measurement can include the node's own work. A longer wait would also make connections time out. */
export const MAX_DEBT_MS = 10_000
/** Honest peers use up the budget too when many of them connect or catch up, so only a longer shortage is reported as a flood. */
export const WARN_AFTER_MS = 30_000
/** A shortage has ended when no connection has had to wait for this long. */
const SHORTAGE_GAP_MS = 3_000
/** What a connection has cost counts half as much after this time. Otherwise, an old connection would lose against every new one. */
const USAGE_HALF_LIFE_MS = 60_000

interface BudgetOptions {
  readonly size: BudgetSize
  /** Called for every chunk, because a peer becomes known when its signer's status arrives. */
  readonly isUnknownPeer: (peerId: string) => boolean
  /** Returns the CPU time that this process has used. */
  readonly readCpuMs: () => number
}

interface WaitingPeer {
  readonly peerId: string
  /** Called if the peer becomes known while it waits. The budget no longer reads its connection then. */
  readonly onKnown: () => void
}

/** What a connection had recently been charged at the given time. */
interface Usage {
  readonly bytes: number
  readonly atMs: number
}

/**
 * Limits the bytes and the CPU time that all unknown peers together cost a node, by reading from them more slowly. There is only one
 * budget, so new connections and new peer ids don't add to it.
 *
 * One connection is read at a time, and pays for the CPU time of the resulting work. The connection that has recently cost the least is
 * read first. So a flood delays its sender, and not a new signer that has yet to send its first status.
 *
 * CPU time is measured, and not estimated per kind of message. Some of the node's own work is charged too, so the debt
 * has a cap. Sync requests also keep a shared rate limit, because Postgres does their work.
 */
export class UnknownPeerBudget {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #options: BudgetOptions
  readonly #bucket: TokenBucket
  readonly #waiting = new Map<MeteredConnection, WaitingPeer>()
  readonly #usages = new WeakMap<MeteredConnection, Usage>()
  readonly #nextTurn: ScheduledTask
  readonly #cpuMeter: CpuMeter
  #isNextTurnScheduled = false
  /** The connection that had the last turn. */
  #payer: MeteredConnection | undefined
  /** The latest period in which connections had to wait for the budget. */
  #shortage = { fromMs: -Infinity, untilMs: -Infinity }

  constructor(components: Pick<Components, 'clock' | 'logger'>, options: BudgetOptions) {
    this.#clock = components.clock
    this.#logger = throttleWarnings(components)
    this.#options = options
    this.#bucket = new TokenBucket(options.size, this.#nowMs())
    this.#nextTurn = new ScheduledTask(components, () => this.#takeTurn())
    const { size, readCpuMs } = options
    const bytesPerCpuMs = size.refillPerSecond / (1_000 * size.cpuShare)
    this.#cpuMeter = new CpuMeter(components, { readCpuMs, onMeasured: (cpuMs) => this.#charge(cpuMs * bytesPerCpuMs) })
  }

  appliesTo(peerId: string): boolean {
    return this.#options.isUnknownPeer(peerId)
  }

  /** Reads a connection's backlog as the budget allows. */
  enqueue(connection: MeteredConnection, peer: WaitingPeer): void {
    this.#waiting.set(connection, peer)
    if (!this.#isNextTurnScheduled) this.#takeTurn()
  }

  /** Runs a task that a peer has caused. An unknown peer pays for its CPU time, but not for what the node does while the task waits. */
  chargeWhile<T>(peerId: string, task: () => Promise<T>): Promise<T> {
    return this.appliesTo(peerId) ? this.#cpuMeter.measure(task) : task()
  }

  /**
   * Whether costly work for a peer should be refused. One turn can read many short requests, and responding to all of them could cost
   * far more than the largest debt.
   */
  isOverBudget(peerId: string): boolean {
    if (!this.appliesTo(peerId)) return false
    this.#cpuMeter.report()
    return this.#bucket.getDebtMs(this.#nowMs()) > REFUSE_ABOVE_DEBT_MS
  }

  #takeTurn(): void {
    this.#cpuMeter.report()
    // Reading from a relay delivers data to the connections that it carries, which leads back to `enqueue`.
    this.#isNextTurnScheduled = true
    this.#removeFinished()

    const connection = this.#findCheapest()
    if (connection === undefined) {
      this.#isNextTurnScheduled = false
    } else if (this.#bucket.available(this.#nowMs()) > 0) {
      this.#nextTurn.runWithin(0)
      this.#read(connection)
    } else {
      this.#nextTurn.runWithin(REFILL_INTERVAL_MS)
      this.#recordShortage(connection)
    }
  }

  #read(connection: MeteredConnection): void {
    this.#payer = connection
    this.#cpuMeter.start()
    this.#charge(connection.release(TURN_SHARE * this.#options.size.refillPerSecond))
  }

  /** Removes the connections that no longer have a backlog, or whose peers have become known. */
  #removeFinished(): void {
    for (const [connection, { peerId, onKnown }] of this.#waiting) {
      if (connection.hasBacklog && this.appliesTo(peerId)) continue
      this.#waiting.delete(connection)
      if (connection.hasBacklog) onKnown()
    }
  }

  #findCheapest(): MeteredConnection | undefined {
    const nowMs = this.#nowMs()
    let cheapest: MeteredConnection | undefined
    let cheapestBytes = Infinity
    for (const connection of this.#waiting.keys()) {
      const bytes = this.#getUsageBytes(connection, nowMs)
      if (bytes >= cheapestBytes) continue
      cheapest = connection
      cheapestBytes = bytes
    }
    return cheapest
  }

  #charge(bytes: number): void {
    if (this.#payer === undefined) return
    const nowMs = this.#nowMs()
    const maxDebtBytes = (this.#options.size.refillPerSecond * MAX_DEBT_MS) / 1_000
    this.#bucket.charge(Math.min(bytes, this.#bucket.available(nowMs) + maxDebtBytes), nowMs)
    this.#usages.set(this.#payer, { bytes: this.#getUsageBytes(this.#payer, nowMs) + bytes, atMs: nowMs })
  }

  #getUsageBytes(connection: MeteredConnection, nowMs: number): number {
    const usage = this.#usages.get(connection)
    if (usage === undefined) return 0
    return usage.bytes * 0.5 ** ((nowMs - usage.atMs) / USAGE_HALF_LIFE_MS)
  }

  #recordShortage(connection: MeteredConnection): void {
    const nowMs = this.#nowMs()
    const fields: LogFields = { peer: this.#waiting.get(connection)?.peerId, waitingConnections: this.#waiting.size }
    const isNew = nowMs - this.#shortage.untilMs > SHORTAGE_GAP_MS
    this.#shortage = { fromMs: isNew ? nowMs : this.#shortage.fromMs, untilMs: nowMs }
    if (isNew) this.#logger.debug('the unknown peers have used up their budget', fields)
    if (nowMs - this.#shortage.fromMs < WARN_AFTER_MS) return

    this.#logger.warn(
      'peers that are not known to be signers send more than their shared limit allows, so this node reads from them more slowly; ' +
        'unless a node is copying a long history, restrict who can connect to this node',
      fields,
    )
  }

  #nowMs(): number {
    return this.#clock.now().monoMs
  }
}
