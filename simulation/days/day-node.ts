import { DayLedger, type DaySigningHistory } from '../../src/days/day-ledger.ts'
import type { PrivateKey } from '../../src/keys/keystore.ts'
import type { Random } from '../../src/lib/clock.ts'
import type { Logger } from '../../src/lib/logger.ts'
import type { RequestHandler, RequestStreams } from '../../src/p2p/sync/request-streams.ts'
import type { DayNumber, UnsignedDay } from '../../src/protocol/days/day-record.ts'
import { fromHex } from '../../src/protocol/hex.ts'
import type { ConstantsByRound } from '../../src/protocol/network.ts'
import type { Secp256k1 } from '../../src/protocol/signature.ts'
import type { SimulatedDayTable } from './day-table.ts'
import { MachineClock, ProcessClock } from '../runtime/process-clock.ts'
import type { Scheduler } from '../runtime/scheduler.ts'

const SILENT: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => SILENT,
}

/** Between two nodes, milliseconds. */
const LATENCY_MS = { least: 5, most: 500 }

export interface DayNodeOptions {
  readonly scheduler: Scheduler
  readonly random: Random
  readonly curve: Secp256k1
  readonly key: PrivateKey
  readonly constants: ConstantsByRound
  readonly table: SimulatedDayTable
  readonly getNodes: () => readonly DayNode[]
  /** Whether a message gets lost now. */
  readonly shouldDropMessage: () => boolean
  /** Called with each message that it receives. */
  readonly onMessage: (message: Uint8Array, node: DayNode) => void
  /** Whether the process is killed between its disk and its signature. */
  readonly shouldCrash: () => boolean
}

/** A machine with a disk, and a process that signs days while it runs. */
export class DayNode {
  readonly key: PrivateKey
  readonly table: SimulatedDayTable
  /** Nodes reach only those with the same number. */
  partition = 0
  readonly #options: DayNodeOptions
  readonly #machine: MachineClock
  /** What the key has signed: on the disk. */
  readonly #signed = new Map<DayNumber, UnsignedDay>()
  #running: { readonly ledger: DayLedger; readonly clock: ProcessClock } | undefined
  #handler: RequestHandler | undefined
  #onPeer: ((peerId: string) => void) | undefined

  constructor(options: DayNodeOptions) {
    this.#options = options
    this.key = options.key
    this.table = options.table
    this.#machine = new MachineClock(options.scheduler, { aheadMs: (options.random() - 0.5) * 10_000, rate: 1 })
  }

  /** What the process knows; undefined while there is none. */
  get ledger(): DayLedger | undefined {
    return this.#running?.ledger
  }

  get handler(): RequestHandler | undefined {
    return this.#handler
  }

  /** Ends the process at once, if there is one, and starts another one. */
  restart(): void {
    this.kill()
    const { scheduler, random, curve, constants, shouldCrash: crashes } = this.#options
    const clock = new ProcessClock(scheduler, this.#machine)
    const isRunning = (): boolean => this.#running?.clock === clock
    const memory: DaySigningHistory = {
      load: () => new Map(this.#signed),
      save: (day) => {
        if (!isRunning()) throw new Error('the process has ended')
        if (this.#signed.has(day.record.day)) throw new Error(`${this.key.address} signs a second record of a day`)
        this.#signed.set(day.record.day, day)
      },
    }
    const ledger = new DayLedger({
      clock,
      random,
      logger: SILENT,
      curve,
      key: {
        address: this.key.address,
        isRemote: false,
        sign: async ({ digest }) => {
          if (crashes()) scheduler.after(0, () => this.restart())
          await clock.sleep(1)
          return curve.sign(fromHex(digest), this.key.privateKey.reveal())
        },
        getFailureReason: () => undefined,
        stop: () => undefined,
      },
      table: this.table,
      signingHistory: memory,
      signsFromMs: () => 0,
      constants,
    })
    this.#running = { ledger, clock }
    ledger.start(this.#streams(clock))
    this.connectToPeers()
  }

  kill(): void {
    this.#running?.clock.end()
    this.#running = undefined
    this.#handler = undefined
    this.#onPeer = undefined
  }

  /** Connects to all nodes in reach. */
  connectToPeers(): void {
    for (const other of this.#peers()) {
      this.#onPeer?.(other.key.address)
      other.#onPeer?.(this.key.address)
    }
  }

  #peers(): readonly DayNode[] {
    return this.#options.getNodes().filter((node) => node !== this && node.handler && node.partition === this.partition)
  }

  #streams(clock: ProcessClock): RequestStreams {
    const { random, shouldDropMessage: loses } = this.#options
    const travel = async (peerId: string): Promise<DayNode> => {
      await clock.sleep(LATENCY_MS.least + random() * (LATENCY_MS.most - LATENCY_MS.least))
      const peer = this.#peers().find(({ key }) => key.address === peerId)
      if (peer === undefined || loses()) throw new Error('the connection is lost')
      return peer
    }
    return {
      peers: () => this.#peers().map(({ key }) => key.address),
      onPeer: (listener) => {
        this.#onPeer = listener
        return () => undefined
      },
      serve: (handler) => {
        this.#handler = (request, peerId) => {
          this.#options.onMessage(request, this)
          return handler(request, peerId)
        }
      },
      request: async (peerId, request) => {
        const response = await (await travel(peerId)).handler?.(request, this.key.address)
        await travel(peerId)
        if (response === undefined) throw new Error('the peer refuses the request')
        return response
      },
    }
  }
}
