import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Config } from '../config/config.ts'
import { SignatureVerifier } from '../core/gossip/signature-verifier.ts'
import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import { createTimeSlice } from '../lib/async.ts'
import type { Components } from '../lib/components.ts'
import type { PriceTable } from '../core/consensus/price-rows.ts'
import type { TableEvent } from '../core/events.ts'
import type { PriceHistory } from '../protocol/history.ts'
import type { ConstantsByRound } from '../protocol/network.ts'
import type { Secp256k1 } from '../protocol/signature.ts'
import type { Metrics } from '../monitoring/metrics.ts'
import type { Shutdown } from './shutdown.ts'

/** What every node is started with. */
export interface NodeComponents extends Components {
  /** For `/metrics` and the metrics of libp2p; undefined for none. */
  readonly metrics?: Pick<Metrics, 'registry' | 'text' | 'contentType'> | undefined
  /** Called when the node cannot go on and must be stopped. */
  readonly onFatal: (error: Error) => void
  /** Called with the URL of each HTTP server that this node starts. */
  readonly onHttp?: (url: string) => Promise<void>
  /** Aborted when the node is to stop, also while it starts: it may have to wait for the founding of its network. */
  readonly stopping?: AbortSignal | undefined
}

/** What all parts of a node share from its start on. */
export interface NodeContext extends NodeComponents {
  readonly config: Config
  readonly curve: Secp256k1
  readonly verifier: SignatureVerifier
  /** What is opened first is closed last. */
  readonly shutdown: Shutdown
  /** Whether the process is overloaded, in which case work that can wait should wait. By default it never is. */
  readonly isBusy?: (() => boolean) | undefined
}

/** The same once the network is known, for the parts that the simulator runs, too. */
export interface NetworkContext extends Omit<NodeContext, 'config'> {
  readonly constants: ConstantsByRound
}

/** The arithmetic of signatures, as fast as this machine has it; which one it is, is said. */
export function loadCurve({ clock, logger, counters }: Components): Pick<NodeContext, 'curve' | 'verifier'> {
  const { curve, fallback: fault } = loadSecp256k1()
  const { implementation } = curve
  counters.add('gp_secp256k1_loaded_total', { implementation })
  if (fault === undefined) logger.info(`signatures are verified by ${implementation}`)
  else if (fault.code === 'not-loaded') {
    logger.info(`signatures are verified by ${implementation}, slower than libsecp256k1: ${fault.reason}`)
  } else logger.warn(`libsecp256k1 gives wrong answers here (${fault.reason}): ${implementation} is used instead`)
  return { curve, verifier: new SignatureVerifier({ curve, yieldToEventLoop: createTimeSlice(clock, nextTurn) }) }
}

/** The table that a node writes to. */
export interface TableBackend {
  readonly table: PriceTable
  /** The database, for people. */
  readonly name: string
  /** Whether other nodes may write to it, so that nodes take turns. */
  readonly isShared: boolean
  /** The committed history, to compare it with that of peers. */
  readonly history: PriceHistory
  /** Must be called with every event of the table's writer. */
  readonly onEvent?: ((event: TableEvent) => void) | undefined
}

export interface RunningNode {
  readonly peerId: string
  /** Multiaddrs at which it can be reached, with its peer id. */
  readonly addresses: readonly string[]
  /** `http://HOST:PORT`; undefined when it serves no HTTP. */
  readonly httpUrl: string | undefined
  /** Why it cannot do its work now, a sentence each. */
  readiness(): readonly string[]
  /** Idempotent. */
  stop(): Promise<void>
}
