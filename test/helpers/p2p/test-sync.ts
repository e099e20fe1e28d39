import assert from 'node:assert/strict'
import { SignatureVerifier } from '../../../src/core/gossip/signature-verifier.ts'
import { SyncPeer, type SyncPeerComponents } from '../../../src/p2p/sync/sync-peer.ts'
import type { HistorySyncComponents } from '../../../src/p2p/sync/history-session.ts'
import { HistorySync } from '../../../src/p2p/sync/history-sync.ts'
import type { PendingSyncComponents } from '../../../src/p2p/sync/pending-sync.ts'
import { type SyncServerComponents, createSyncServer } from '../../../src/p2p/sync/sync-server.ts'
import type { RequestStreams } from '../../../src/p2p/sync/request-streams.ts'
import { SyncError } from '../../../src/p2p/sync/sync-error.ts'
import {
  SYNC_PROTOCOL,
  type SyncResponse,
  type SyncRequest,
  decodeSyncResponse,
  decodeSyncRequest,
  encodeSyncResponse,
} from '../../../src/p2p/sync/sync-messages.ts'
import type { Hex } from '../../../src/protocol/hex.ts'
import { type NetworkSettings, type SettingsByRound, createFixedSettings } from '../../../src/protocol/network.ts'
import { createSignerSet } from '../../../src/protocol/signer-set.ts'
import type { Attestation } from '../../../src/protocol/statement.ts'
import { createRowRules } from '../../../src/protocol/trust/round-rules.ts'
import { ENGINE_SETTINGS, attestFake } from '../core/test-engine.ts'
import { HistoryInMemory } from '../db/history-in-memory.ts'
import { ALLOWED, type TestInbox, createTestInbox } from '../core/test-inbox.ts'
import { createKeyedHashCurve } from '../core/keys/keyed-hash-curve.ts'
import { UNLIMITED_BUDGET } from '../core/unlimited-budget.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, statement } from '../protocol/statements.ts'
import { NO_UNWRITTEN_ROWS } from '../no-guards.ts'

export const SETTINGS: NetworkSettings = {
  network: statement().network,
  pairs: ['ETH-USD', 'BTC-USD'],
  source: statement().source,
  intervalMs: ENGINE_SETTINGS.intervalMs,
  quietPeriodMs: ENGINE_SETTINGS.quietPeriodMs,
  minimumSigners: ENGINE_SETTINGS.minimumSigners,
  maximumSigners: ENGINE_SETTINGS.maximumSigners,
  maxDeviation: 10_000_000n,
  signers: createSignerSet(ALLOWED.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))),
}

/** A row that was committed `roundsAgo` rounds before the initial time of the test clocks. */
export function createCommittedAttestation(
  roundsAgo: number,
  { signers = 3 }: { readonly signers?: number } = {},
): Attestation {
  return attestFake(statement({ observedAt: OBSERVED_AT - roundsAgo * INTERVAL_MS }), ...ALLOWED.slice(0, signers))
}

/** Decodes a response, which must be valid. */
export function decodeResponse(bytes: Uint8Array): SyncResponse {
  const response = decodeSyncResponse(bytes, SETTINGS)
  return typeof response === 'string' ? assert.fail(response) : response
}

/** Mocked streams to peers, by name. They record all requests. */
export class FakeStreams implements RequestStreams {
  readonly requests: { readonly peerId: string; readonly request: SyncRequest }[] = []
  readonly #peers = new Map<string, (request: Uint8Array) => Promise<Uint8Array | undefined>>()
  readonly #listeners = new Set<(peerId: string) => void>()

  /** The kinds of requests that were sent, in order. */
  get kinds(): readonly string[] {
    return this.requests.map(({ request }) => request.kind)
  }

  /** Connects a peer with this request handler. */
  connect(peerId: string, respond: (request: Uint8Array) => Promise<Uint8Array | undefined>): void {
    this.#peers.set(peerId, respond)
    for (const listener of this.#listeners) listener(peerId)
  }

  /** Connects a peer that sends arbitrary responses. */
  connectLiar(peerId: string, respond: (request: SyncRequest) => SyncResponse | Uint8Array | undefined): void {
    this.connect(peerId, async (bytes) => {
      const request = decodeSyncRequest(bytes, SETTINGS)
      const response = typeof request === 'string' ? undefined : respond(request)
      return response === undefined || response instanceof Uint8Array
        ? response
        : encodeSyncResponse(response, SETTINGS)
    })
  }

  peers(): readonly string[] {
    return [...this.#peers.keys()]
  }

  onPeer(listener: (peerId: string) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  async request(peerId: string, bytes: Uint8Array): Promise<Uint8Array> {
    const request = decodeSyncRequest(bytes, SETTINGS)
    if (typeof request !== 'string') this.requests.push({ peerId, request })
    const response = await this.#peers.get(peerId)?.(bytes)
    if (response === undefined) throw new SyncError('broken', 'there is no response')
    if (response.length > SYNC_PROTOCOL.responseLimit) throw new SyncError('too-long')
    return response
  }

  serve(): void {}
}

export interface TestSync extends TestInbox {
  readonly streams: FakeStreams
  readonly table: HistoryInMemory
  /** The components that are needed to synchronise pending statements. */
  readonly pending: PendingSyncComponents & SyncPeerComponents & { readonly settings: SettingsByRound }
  /** Begins a session with a peer. */
  peer(peerId: string, signal?: AbortSignal): SyncPeer
  readonly history: HistorySync
  /** Creates another history sync with some components replaced. */
  openHistory(components: Partial<HistorySyncComponents>, historyMs?: number): HistorySync
  /** The reported peers with the reasons. */
  readonly blamed: { readonly peerId: string; readonly code: string }[]
  /** Responds to a request as this node. */
  respond(request: Uint8Array, peerId?: string): Promise<Uint8Array | undefined>
}

export interface TestSyncOptions {
  readonly historyMs?: number
  /** Identifies the database. */
  readonly server?: Hex
  readonly serving?: Partial<SyncServerComponents>
}

/** The synchronisation of a node: an engine with an inbox, a table, and client and server of the protocol. */
export function createTestSync({ historyMs = Infinity, server: name, serving }: TestSyncOptions = {}): TestSync {
  const work = createTestInbox()
  const { engine, clock, counters, logger, scores, signerPeers } = work
  const streams = new FakeStreams()
  const table = Object.assign(new HistoryInMemory(), { server: name })
  const blamed: { readonly peerId: string; readonly code: string }[] = []
  const blame: SyncPeerComponents['penalize'] = (peerId, offense) => {
    blamed.push({ peerId, code: offense.code })
    scores.penalize(peerId, offense)
  }
  const settings = createFixedSettings(SETTINGS)
  const client = { streams, clock, counters, penalize: blame, settings }
  const respond = createSyncServer(
    {
      ...NO_UNWRITTEN_ROWS,
      settings,
      localSigner: alice.address,
      pending: engine.pool,
      history: historyMs === 0 ? undefined : table,
      table,
      getSigners: (peerId) => (signerPeers.has(peerId) ? [`signer of ${peerId}`] : []),
      scores,
      penalize: (peerId, offense) => scores.penalize(peerId, offense),
      clock,
      counters,
      logger,
      ...serving,
    },
    historyMs,
  )
  const openHistory: TestSync['openHistory'] = (components, ownHistoryMs = Infinity) =>
    new HistorySync(
      {
        settings,
        rowRules: createRowRules(components?.settings ?? settings),
        history: table,
        table,
        verifier: new SignatureVerifier({
          curve: createKeyedHashCurve(),
          yieldToEventLoop: () => Promise.resolve(),
        }),
        budget: UNLIMITED_BUDGET,
        clock,
        counters,
        logger,
        ...components,
      },
      ownHistoryMs,
    )
  return {
    ...work,
    streams,
    table,
    peer: (peerId, signal = new AbortController().signal) => new SyncPeer(client, peerId, signal),
    pending: { ...client, pending: engine.pool, receive: (data, peerId) => work.inbox.receive(data, peerId) },
    history: openHistory({}),
    openHistory,
    blamed,
    respond: (request, peerId = 'peer') => respond(request, peerId),
  }
}

/** Advances `clock` until `promise` settles, and returns its result. */
export async function advanceUntilSettled<T>(promise: Promise<T>, { clock }: Pick<TestSync, 'clock'>): Promise<T> {
  const progress = { isOver: false }
  const settled = promise.finally(() => {
    progress.isOver = true
  })
  // The caller handles a rejection.
  settled.catch(() => undefined)
  for (let turn = 0; turn < 10_000 && !progress.isOver; turn++) {
    await clock.settle()
    if (!progress.isOver) await clock.advance(clock.nextInMs ?? 0)
  }
  return settled
}
