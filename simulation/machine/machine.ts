import { SignatureVerifier } from '../../src/core/gossip/signature-verifier.ts'
import type { PrivateKey } from '../../src/keys/keystore.ts'
import { createTimeSlice } from '../../src/lib/async.ts'
import type { Random } from '../../src/lib/clock.ts'
import { noopMetrics } from '../../src/lib/measurements.ts'
import { createGossipNode } from '../../src/node/gossip-node.ts'
import type { NodeComponents } from '../../src/node/components.ts'
import { joinPeers } from '../../src/node/peers.ts'
import { Shutdown } from '../../src/node/shutdown.ts'
import type { SimulatedDatabase } from '../database/database.ts'
import { Disk, KilledError, type WriteFault } from './disk.ts'
import type { NodeProcess, ProcessObserver } from './node-process.ts'
import { createBackends } from './machine-backends.ts'
import { type SourceState, createSourceState } from './price-source.ts'
import { MachineClock, ProcessClock } from '../runtime/process-clock.ts'
import type { World } from '../world.ts'

/** A node must stop within this time, milliseconds. */
const STOP_MS = 10_000
/** The default of GP_SYNCINTERVAL. */
export const SYNC_INTERVAL_MS = 20_000

export interface MachineOptions {
  readonly index: number
  readonly key: PrivateKey
  readonly database: SimulatedDatabase
  readonly aheadMs: number
  readonly rate: number
  readonly isSynced: boolean
  /** Whether the signing history is lost on a restart, to test that the checks detect it. */
  readonly forgetsSigned: boolean
}

/** A computer that runs one node. Disk and clock persist when the process ends. */
export class Machine {
  readonly index: number
  readonly name: string
  readonly peerId: string
  readonly key: PrivateKey
  readonly clock: MachineClock
  readonly disk: Disk
  readonly sourceState: SourceState = createSourceState()
  readonly database: SimulatedDatabase
  process: NodeProcess | undefined
  startCount = 0
  /** Fault of the next write. */
  nextWriteFault: WriteFault | undefined
  isDiskFull = false
  /** Whether the next crash loses writes that were not synced. */
  losesPower = false
  readonly #world: World
  readonly #observer: ProcessObserver
  readonly #random: Random
  readonly #forgetsSigned: boolean
  /** Whether peers tell a process what its key has signed. Otherwise only its disk does. */
  readonly syncsWithPeers: boolean
  #startsAgain = false

  constructor(
    { world, observer }: { readonly world: World; readonly observer: ProcessObserver },
    options: MachineOptions,
  ) {
    const { index, key, database } = options
    this.#world = world
    this.#observer = observer
    this.#random = world.streams(`node ${index}`)
    this.index = index
    this.name = `n${index}`
    this.peerId = getSimulatedPeerId(index)
    this.key = key
    this.database = database
    this.#forgetsSigned = options.forgetsSigned
    this.syncsWithPeers = options.isSynced && !options.forgetsSigned
    this.clock = new MachineClock(world.scheduler, options)
    this.disk = new Disk({
      writeFault: () => this.#takeWriteFault(),
      survives: () => this.#random() < 0.5,
      kill: () => this.kill(),
      isSynced: options.isSynced,
    })
  }

  /** Starts a process if none runs; if one is stopping, after it has ended. */
  start(): void {
    this.#startsAgain = this.process?.isStopping ?? false
    if (this.process !== undefined) return
    this.startCount += 1
    if (this.#forgetsSigned) this.disk.eraseSigningHistory()
    const process = this.#createProcess()
    this.process = process
    this.#world.trace.record(this.name, `starts, process ${this.startCount}`)
    this.#startNode(process).catch((error: unknown) => {
      if (!(error instanceof KilledError)) this.#observer.onInternalError(process, 'a node does not start', error)
    })
  }

  /** Ends the process immediately. */
  kill(): void {
    const { process } = this
    if (process === undefined) return
    this.#world.trace.record(this.name, this.losesPower ? 'power failure' : 'killed')
    this.#end(process)
    if (this.losesPower) this.disk.losePower()
    this.losesPower = false
  }

  /** Stops the process, and kills it after a timeout. */
  stop(): void {
    const { process } = this
    if (process === undefined || process.isStopping) return
    process.isStopping = true
    this.#world.trace.record(this.name, 'stopping')
    process.clock.after(STOP_MS, () => {
      if (this.process !== process) return
      this.kill()
      if (this.#startsAgain) this.start()
    })
    this.#shutDown(process).catch((error: unknown) =>
      this.#observer.onInternalError(process, 'a node does not stop', error),
    )
  }

  async #shutDown(process: NodeProcess): Promise<void> {
    await process.shutdown.run(process.components)
    if (this.process !== process) return
    this.#world.trace.record(this.name, 'stopped')
    this.#end(process)
    if (this.#startsAgain) this.start()
  }

  #end(process: NodeProcess): void {
    process.isAlive = false
    this.process = undefined
    process.clock.end()
    if (process.peer !== undefined) {
      this.#world.network.leave(process.peer)
      this.#world.router.leave(process.peer)
    }
    this.#observer.onExit(process)
  }

  #takeWriteFault(): WriteFault | undefined {
    if (this.isDiskFull) return 'full'
    const writeFault = this.nextWriteFault
    this.nextWriteFault = undefined
    return writeFault
  }

  #createProcess(): NodeProcess {
    const clock = new ProcessClock(this.#world.scheduler, this.clock)
    const components: NodeComponents = {
      ...noopMetrics,
      clock,
      random: this.#random,
      counters: {
        add: (name, labels) => {
          if (labels?.['code'] === 'internal-error')
            this.#observer.onInternalError(process, `${name} counts an internal error`)
        },
      },
      logger: this.#loggerOf(() => process, ''),
      onFatal: (error) => this.#observer.onInternalError(process, 'a node cannot go on', error),
    }
    const process: NodeProcess = {
      machine: this,
      number: this.startCount,
      clock,
      components,
      shutdown: new Shutdown({ clock, allMs: 9_000, stepMs: 2_000 }),
      isAlive: true,
      isStopping: false,
    }
    return process
  }

  #loggerOf(processOf: () => NodeProcess, part: string): NodeComponents['logger'] {
    const say = (level: string, message: string, facts?: Readonly<Record<string, unknown>>): void => {
      const process = processOf()
      if (!process.isAlive) return
      this.#world.trace.record(this.name, `${level} ${part}: ${message}`)
      const isInternalError = level === 'error' && message.includes('report this')
      if (isInternalError && !(facts?.['error'] instanceof KilledError))
        this.#observer.onInternalError(process, message, facts?.['error'])
    }
    return {
      debug: () => undefined,
      info: (message) => say('info', message),
      warn: (message) => say('warn', message),
      error: (message, facts) => say('error', message, facts),
      child: (name) => this.#loggerOf(processOf, name),
    }
  }

  async #startNode(process: NodeProcess): Promise<void> {
    const { curve, constants } = this.#world
    const { components, clock, shutdown } = process
    const verifier = new SignatureVerifier({ curve, yieldToEventLoop: createTimeSlice(clock, () => Promise.resolve()) })
    const context = { ...components, curve, verifier, constants, shutdown }
    const backends = createBackends(process, { world: this.#world, observer: this.#observer, random: this.#random })
    const network = await joinPeers(context, backends.connect, { isBootstrap: false })
    const config = { allowedPeers: [], syncIntervalMs: SYNC_INTERVAL_MS, historyMs: Number.POSITIVE_INFINITY }
    const node = createGossipNode(context, { ...backends, network }, config)
    const { engine } = node
    const handle = engine.handle.bind(engine)
    engine.handle = (event, now) => {
      const effects = handle(event, now)
      if (process.isAlive) this.#observer.onEvent(process, event, { now, effects })
      return effects
    }
    node.events.subscribe((activity) => {
      if (activity.kind === 'status' && process.isAlive) this.#observer.onStatus(process, activity.signed)
    })
    process.engine = engine
    if (process.isAlive) node.start()
  }
}

/** The peer id of a node, in the format of libp2p. */
export function getSimulatedPeerId(index: number): string {
  return `12D3KooWSimulated${String(index).padStart(5, '0')}`
}
