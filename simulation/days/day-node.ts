import { DayLedger, type DaySigningHistory } from '../../src/days/day-ledger.ts'
import type { PrivateKey } from '../../src/keys/keystore.ts'
import type { TypedDataSigner } from '../../src/keys/typed-data-signer.ts'
import type { Random } from '../../src/lib/clock.ts'
import type { Logger } from '../../src/lib/logger.ts'
import type { RequestHandler, RequestStreams } from '../../src/p2p/sync/request-streams.ts'
import type { DayNumber, UnsignedDay } from '../../src/protocol/days/day-record.ts'
import { fromHex } from '../../src/protocol/hex.ts'
import type { ConstantsByRound } from '../../src/protocol/network.ts'
import type { Secp256k1 } from '../../src/protocol/signature.ts'
import type { SimulatedDayTable } from './day-table.ts'
import { MachineClock, ProcessClock } from '../runtime/process-clock.ts'
import { drawPlusMinusOne } from '../runtime/random-streams.ts'
import type { Scheduler } from '../runtime/scheduler.ts'

const SILENT_LOGGER: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => SILENT_LOGGER,
}

/** The one-way latency between two nodes. */
const MIN_LATENCY_MS = 5
const MAX_LATENCY_MS = 500
const MAX_CLOCK_OFFSET_MS = 5_000
/** The partition of all nodes that are not cut off. */
export const MAIN_PARTITION = 0

export interface DayNodeOptions {
  readonly scheduler: Scheduler
  readonly random: Random
  readonly curve: Secp256k1
  readonly key: PrivateKey
  readonly constants: ConstantsByRound
  readonly table: SimulatedDayTable
  /** Returns all nodes of the network, including this one. */
  readonly getNodes: () => readonly DayNode[]
  /** Called with each request that the node receives. */
  readonly onMessage: (message: Uint8Array, recipient: DayNode) => void
  /** Called for each request and each response, to decide whether it is lost. */
  readonly shouldDropMessage: () => boolean
  /** Decides whether the process is killed after it has saved its decision to sign, but before it signs. */
  readonly shouldCrash: () => boolean
}

/**
 * A machine in the simulation of signed days. Its process runs the real `DayLedger`, which agrees on each day's record
 * with the other signers. Nodes are identified by their signer's address instead of a peer id.
 */
export class DayNode {
  readonly key: PrivateKey
  readonly table: SimulatedDayTable
  /** A node can only reach the nodes in the same partition. */
  partition = MAIN_PARTITION
  readonly #options: DayNodeOptions
  readonly #machineClock: MachineClock
  /** The records that this key has signed. This is the machine's disk, so it survives restarts. */
  readonly #signedDays = new Map<DayNumber, UnsignedDay>()
  #process: { readonly ledger: DayLedger; readonly clock: ProcessClock } | undefined
  #handler: RequestHandler | undefined
  #onPeer: ((peerId: string) => void) | undefined

  constructor(options: DayNodeOptions) {
    this.#options = options
    this.key = options.key
    this.table = options.table
    const aheadMs = drawPlusMinusOne(options.random) * MAX_CLOCK_OFFSET_MS
    this.#machineClock = new MachineClock(options.scheduler, { aheadMs, rate: 1 })
  }

  /** The running process's ledger, or undefined while the node is down. */
  get ledger(): DayLedger | undefined {
    return this.#process?.ledger
  }

  /** The running process's request handler, or undefined while the node is down. */
  get handler(): RequestHandler | undefined {
    return this.#handler
  }

  /** Kills the process if there is one, and starts a new one. */
  restart(): void {
    this.kill()
    const { scheduler, random, curve, constants } = this.#options
    const clock = new ProcessClock(scheduler, this.#machineClock)
    const ledger = new DayLedger({
      clock,
      random,
      logger: SILENT_LOGGER,
      curve,
      key: this.#createSigner(clock),
      table: this.table,
      signingHistory: this.#createSigningHistory(clock),
      getSigningHistoryStartMs: () => 0,
      constants,
    })
    this.#process = { ledger, clock }
    ledger.start(this.#createStreams(clock))
    this.connectToPeers()
  }

  kill(): void {
    this.#process?.clock.end()
    this.#process = undefined
    this.#handler = undefined
    this.#onPeer = undefined
  }

  /** Introduces this node and all reachable nodes to each other. */
  connectToPeers(): void {
    for (const peer of this.#getReachablePeers()) {
      this.#onPeer?.(peer.key.address)
      peer.#onPeer?.(this.key.address)
    }
  }

  #getReachablePeers(): readonly DayNode[] {
    return this.#options
      .getNodes()
      .filter((node) => node !== this && node.handler !== undefined && node.partition === this.partition)
  }

  #createSigner(clock: ProcessClock): TypedDataSigner {
    const { scheduler, curve, shouldCrash } = this.#options
    return {
      address: this.key.address,
      isRemote: false,
      sign: async ({ digest }) => {
        if (shouldCrash()) scheduler.after(0, () => this.restart())
        // After a crash, this sleep never ends, so the signature is never returned.
        await clock.sleep(1)
        return curve.sign(fromHex(digest), this.key.privateKey.reveal())
      },
      getFailureReason: () => undefined,
      stop: () => undefined,
    }
  }

  /** @param clock - identifies the process that owns this history, so that a killed process can't write to it */
  #createSigningHistory(clock: ProcessClock): DaySigningHistory {
    return {
      load: () => new Map(this.#signedDays),
      save: (signedDay) => {
        const { day } = signedDay.record
        if (this.#process?.clock !== clock) throw new Error('the process has already been killed')
        if (this.#signedDays.has(day)) {
          throw new Error(`${this.key.address} tried to sign a second record for day ${day}`)
        }
        this.#signedDays.set(day, signedDay)
      },
    }
  }

  #createStreams(clock: ProcessClock): RequestStreams {
    const { random, shouldDropMessage, onMessage } = this.#options

    /** Waits for one message to travel to or from the peer, and returns the peer. */
    const transmit = async (peerId: string): Promise<DayNode> => {
      await clock.sleep(MIN_LATENCY_MS + random() * (MAX_LATENCY_MS - MIN_LATENCY_MS))
      const peer = this.#getReachablePeers().find(({ key }) => key.address === peerId)
      if (peer === undefined || shouldDropMessage()) throw new Error('the connection was lost')
      return peer
    }

    return {
      peers: () => this.#getReachablePeers().map(({ key }) => key.address),
      onPeer: (listener) => {
        this.#onPeer = listener
        return () => undefined
      },
      serve: (handler) => {
        this.#handler = (request, peerId) => {
          onMessage(request, this)
          return handler(request, peerId)
        }
      },
      request: async (peerId, request) => {
        const peer = await transmit(peerId)
        const response = await peer.handler?.(request, this.key.address)
        await transmit(peerId)
        if (response === undefined) throw new Error('the peer refused the request')
        return response
      },
    }
  }
}
