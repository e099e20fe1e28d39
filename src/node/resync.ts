import type { Config } from '../config/config.ts'
import { NodeDisk } from '../db/disk/node-disk.ts'
import { NodeDiskError } from '../db/disk/sqlite.ts'
import { TableWriter } from '../core/table-writer.ts'
import type { Clock } from '../lib/clock.ts'
import { withChildLogger } from '../lib/components.ts'
import { readLastSettings } from '../members/network-settings.ts'
import { type HistoryProgress, HistorySync, type HistorySyncResult, getHistoryRange } from '../p2p/sync/history-sync.ts'
import { SyncPeer } from '../p2p/sync/sync-peer.ts'
import type { Round } from '../protocol/statement.ts'
import { openLibp2pNetwork } from './libp2p-network.ts'
import { type NodeComponents, loadCurve } from './components.ts'
import { Shutdown } from './shutdown.ts'
import { openTable } from './table.ts'

const SHUTDOWN_LIMITS = { allMs: 9_000, stepMs: 4_000 }
/** How long to wait for the first peer, and for more of them, milliseconds. */
const FIRST_PEER_MS = 30_000
const MORE_PEERS_MS = 3_000
const POLL_PEERS_MS = 250
/** Before a peer whose session stopped is asked again, milliseconds, and how often in a row without a row. */
const RETRY_MS = 2_000
const MAX_ATTEMPTS = 3

/** What came of one peer in the end, with all that was taken over from it. */
export interface PeerResult extends Omit<HistorySyncResult, 'outcome'> {
  /** `lied`: it gave a response that is provably false, for `reason`. */
  readonly outcome: HistorySyncResult['outcome'] | 'lied'
}

export interface ResyncReport {
  /** By peer id. */
  readonly peers: ReadonlyMap<string, PeerResult>
  /** What the history has now, as far back as was requested. */
  readonly history: { readonly rows: number; readonly days: number }
}

/** Called before each peer: how many there are, and how many of them are done. */
type OnPeer = (peerId: string, count: { readonly done: number; readonly all: number }) => void

export interface ResyncOptions {
  /** How far back, milliseconds; Infinity is all of it. */
  readonly historyMs: number
  readonly signal: AbortSignal
  readonly onPeer: OnPeer
  readonly onProgress: (progress: HistoryProgress) => void
}

/**
 * Takes over committed history from the peers of a node that does not run, until it agrees with all that are connected.
 * What has come into the table stays there, however this ends.
 *
 * @throws when that cannot be done, with a message that says what to do instead; the reason of the signal
 */
export async function resync(
  components: NodeComponents,
  configured: Config,
  options: ResyncOptions,
): Promise<ResyncReport> {
  const common = withChildLogger(components, 'sync')
  const { clock } = common
  const { curve, verifier } = loadCurve(common)
  const settings = await readLastSettings({ curve, clock }, configured)
  if (settings === undefined) {
    throw new Error('the members of the network have not signed its first version yet')
  }
  const { config, constants } = settings
  assertCanResync(config, options)
  const { historyMs, signal, onPeer, onProgress } = options
  const shutdown = new Shutdown({ clock, ...SHUTDOWN_LIMITS })
  const context = { ...components, config, curve, verifier, shutdown }
  try {
    const disk = openDisk(components, config)
    shutdown.add('disk', () => disk.close())
    const { table, history, onEvent } = await openTable(context)
    const writer = new TableWriter({ ...components, constants, table, onEvent })
    /** Throws the reason why the table cannot be asked. */
    const checkTable = (): Promise<unknown> => writer.countMissing({ from: 0 as Round, before: 0 as Round })
    // It also makes the tables of an empty database, and shows which peers have the same one.
    await checkTable()

    const liars = new Set<string>()
    const access = { isBanned: (peerId: string) => liars.has(peerId) }
    const network = await openLibp2pNetwork(context, { savedPeers: disk.peers, access })
    network.start()
    const { syncStreams: streams } = network

    const penalize = (peerId: string): void => {
      liars.add(peerId)
      network.hangUp(peerId)
    }
    const parts = { ...common, constants, streams, penalize, history, table: writer, verifier, budget: undefined }
    const historySync = new HistorySync(parts, historyMs)
    const sync = async (peerId: string): Promise<PeerResult> => {
      const result = await historySync.sync(new SyncPeer(parts, peerId, signal), { onProgress })
      signal.throwIfAborted()
      if (result.reason === 'table') await checkTable()
      return liars.has(peerId) ? { ...result, outcome: 'lied' } : result
    }
    const peers = await syncWithPeers({ peers: () => streams.peers(), clock, sync, onPeer }, signal)
    const days = await history.readDays(getHistoryRange(constants, { wallMs: clock.now().wallMs, historyMs }))
    const rows = days.reduce((sum, { leaves }) => sum + leaves, 0)
    return { peers, history: { rows, days: days.length } }
  } finally {
    await shutdown.run(components)
  }
}

function assertCanResync({ bootstrap, constants }: Config, { historyMs }: ResyncOptions): void {
  if (bootstrap) throw new Error('a bootstrap node has no database to fill: unset GP_BOOTSTRAP')
  if (constants.signers.open) {
    throw new Error(
      `${constants.network} is an open network, where anybody could make a history: name its signers in GP_SIGNERS`,
    )
  }
  if (historyMs === 0) {
    throw new Error('GP_HISTORY is off: say with --from DATE how far back, or set it to all')
  }
}

/** Nobody else may use the data directory: peers know a node by its peer id. */
function openDisk({ clock, logger }: NodeComponents, { dataDir, syncIntervalMs }: Config): NodeDisk {
  try {
    return new NodeDisk({ clock, logger }, { directory: dataDir })
  } catch (cause) {
    if (!(cause instanceof NodeDiskError) || cause.code !== 'in-use') throw cause
    throw new Error(
      `the node of ${dataDir} is running, and synchronises with a peer every ${syncIntervalMs / 1_000} s by itself (GP_SYNCINTERVAL); stop it to do that here`,
      { cause },
    )
  }
}

export interface PeersToSync {
  /** Those that are connected. */
  readonly peers: () => readonly string[]
  readonly clock: Clock
  readonly sync: (peerId: string) => Promise<PeerResult>
  readonly onPeer?: OnPeer
}

/**
 * Synchronises with one connected peer after another until none is left. Those whose session stopped are asked again, in
 * turn.
 *
 * @throws what `sync` throws, and the reason of the signal
 */
export async function syncWithPeers(
  { peers, clock, sync, onPeer }: PeersToSync,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, PeerResult>> {
  const results = new Map<string, PeerResult>()
  /** Sessions in a row that brought no row. */
  const attempts = new Map<string, number>()
  const attemptsOf = (peerId: string): number => attempts.get(peerId) ?? 0
  const isDone = (peerId: string): boolean => {
    const outcome = results.get(peerId)?.outcome
    return outcome !== undefined && (outcome !== 'stopped' || attemptsOf(peerId) >= MAX_ATTEMPTS)
  }
  let lastMs = clock.now().monoMs
  for (;;) {
    signal.throwIfAborted()
    const connected = peers()
    const [next] = connected.filter((peerId) => !isDone(peerId)).toSorted((a, b) => attemptsOf(a) - attemptsOf(b))
    if (next === undefined) {
      if (clock.now().monoMs - lastMs >= (results.size === 0 ? FIRST_PEER_MS : MORE_PEERS_MS)) return results
      await clock.sleep(POLL_PEERS_MS, signal)
      continue
    }
    if (attempts.has(next)) await clock.sleep(RETRY_MS, signal)
    onPeer?.(next, { done: connected.filter(isDone).length, all: connected.length })
    const result = await sync(next)
    attempts.set(next, result.written + result.disputed > 0 ? 1 : attemptsOf(next) + 1)
    const { written = 0, present = 0, disputed = 0 } = results.get(next) ?? {}
    results.set(next, {
      ...result,
      written: result.written + written,
      present: result.present + present,
      disputed: result.disputed + disputed,
    })
    lastMs = clock.now().monoMs
  }
}
