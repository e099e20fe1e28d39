import type { EngineEffect, EngineEvent, Engine } from '../../src/core/consensus/engine.ts'
import type { PriceRow } from '../../src/core/consensus/price-rows.ts'
import type { Instant } from '../../src/lib/clock.ts'
import type { NodeComponents } from '../../src/node/components.ts'
import type { Shutdown } from '../../src/node/shutdown.ts'
import type { SignedStatus } from '../../src/protocol/status.ts'
import type { GossipPeer } from '../network/gossip-peer.ts'
import type { Machine } from './machine.ts'
import type { ProcessClock } from '../runtime/process-clock.ts'

/** One process of a machine. */
export interface NodeProcess {
  readonly machine: Machine
  readonly number: number
  readonly clock: ProcessClock
  readonly shutdown: Shutdown
  readonly components: NodeComponents
  isAlive: boolean
  isStopping: boolean
  engine?: Engine
  peer?: GossipPeer
}

/** Observes the processes of all machines. */
export interface ProcessObserver {
  onEvent(
    process: NodeProcess,
    event: EngineEvent,
    at: { readonly now: Instant; readonly effects: readonly EngineEffect[] },
  ): void
  onPublish(process: NodeProcess, topic: string, data: Uint8Array): void
  onStored(process: NodeProcess, row: PriceRow): void
  onWrite(process: NodeProcess, rows: readonly PriceRow[]): void
  /** A status was accepted. */
  onStatus(process: NodeProcess, signed: SignedStatus): void
  onDisconnect(process: NodeProcess, peerId: string): void
  onExit(process: NodeProcess): void
  onInternalError(process: NodeProcess, what: string, error?: unknown): void
}
