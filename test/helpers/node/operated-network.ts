import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { requireConfig } from '../../../src/config/config.ts'
import type { Environment } from '../../../src/config/variables.ts'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import { NodeDisk } from '../../../src/db/disk/node-disk.ts'
import { PostgresPriceHistory } from '../../../src/db/read/price-history.ts'
import { PostgresDayTable } from '../../../src/db/write/day-table.ts'
import type { PostgresPriceTable } from '../../../src/db/write/price-table.ts'
import type { Clock } from '../../../src/lib/clock.ts'
import { getOrInsert } from '../../../src/lib/memoize.ts'
import { DAY_MS, HOUR_MS } from '../../../src/lib/time.ts'
import type { RequestHandler, RequestStreams } from '../../../src/p2p/sync/request-streams.ts'
import { SyncError } from '../../../src/p2p/sync/sync-error.ts'
import { matchesCurrentSettings } from '../../../src/protocol/row-validity.ts'
import { getRoundAt } from '../../../src/protocol/statement.ts'
import { ALL_TIMES } from '../core/select-waiting-rows.ts'
import { type TestDatabase, createTestDatabase } from '../db/postgres.ts'
import { openPriceTable } from '../db/price-tables.ts'
import { defer } from '../defer.ts'
import { ManualClock } from '../manual-clock.ts'
import { type TestSigner, attest, price, statement } from '../protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../recorders.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { type Machine, OperatedNode } from './operated-node.ts'

export const ROUND_MS = 8 * HOUR_MS
export const ROUNDS_PER_DAY = DAY_MS / ROUND_MS
/** A day is signed in the second round of the next day. */
const SIGNING_ROUND = 1
/** In each round, the clock runs in steps for long enough to sign a day. It then jumps to the next round. */
const STEP_MS = 10_000
const STEPS_PER_ROUND = 18

interface StartOptions {
  readonly clockAheadMs?: number
  readonly loadPast?: Machine['loadPast']
}

/**
 * Statically configured nodes with real Postgres databases, which run for days on a manual clock. Gossip is not simulated: each
 * proposal is signed by all running signers whose settings allow it.
 */
export class OperatedNetwork {
  /** The true time, which is also that of the price source. */
  readonly clock = new ManualClock()
  /** The database of all nodes that have no separate one. */
  readonly database: TestDatabase
  readonly nodes = new Map<string, OperatedNode>()
  /** The rows that a quorum of honest signers has signed. */
  readonly honestRows: PriceRow[] = []
  isSourceReachable = true
  readonly #t: TestContext
  readonly #directory: string
  readonly #disks = new Map<string, NodeDisk>()
  readonly #diskLossTimesMs = new Map<string, number>()
  readonly #databases = new Map<string, TestDatabase>()
  readonly #tables = new Map<string, { table: PostgresPriceTable; history: PostgresPriceHistory }>()
  readonly #handlers = new Map<string, RequestHandler>()
  readonly #queries = new Set<unknown>()
  /** The nodes that have not audited their whole table yet. */
  readonly #newNodes = new Set<OperatedNode>()
  #diskCount = 0

  private constructor(t: TestContext, database: TestDatabase, directory: string) {
    this.#t = t
    this.database = database
    this.#directory = directory
  }

  static async open(t: TestContext): Promise<OperatedNetwork> {
    const network = new OperatedNetwork(t, await createTestDatabase(t), await temporaryDirectory(t))
    defer(t, async () => {
      for (const { key } of network.nodes.values()) await network.stop(key)
      for (const disk of network.#disks.values()) disk.close()
    })
    return network
  }

  /** The round that {@link runRound} runs next. */
  get round() {
    return getRoundAt(this.clock.now().wallMs, ROUND_MS)
  }

  getNode({ address }: TestSigner): OperatedNode {
    return this.nodes.get(address) ?? assert.fail(`${address} is not running`)
  }

  getDisk({ address }: TestSigner): NodeDisk {
    return getOrInsert(this.#disks, address, () => this.#createDisk())
  }

  /** Stops a node, and deletes everything in its data directory except for the key. */
  async loseDisk(key: TestSigner): Promise<void> {
    await this.stop(key)
    this.getDisk(key).close()
    this.#disks.set(key.address, this.#createDisk())
    this.#diskLossTimesMs.set(key.address, this.clock.now().wallMs)
  }

  #createDisk(): NodeDisk {
    const directory = join(this.#directory, `${this.#diskCount++}`)
    return new NodeDisk({ clock: this.clock, logger: new RecordingLogger() }, { directory })
  }

  getDatabase({ address }: TestSigner): TestDatabase {
    return this.#databases.get(address) ?? this.database
  }

  /** Gives a node a separate database from its next start on. By default, that is a new one. */
  async useDatabase({ address }: TestSigner, database?: TestDatabase): Promise<void> {
    this.#databases.set(address, database ?? (await createTestDatabase(this.#t)))
  }

  getTable(database = this.database): PostgresPriceTable {
    return this.#openTable(database).table
  }

  #openTable(database: TestDatabase, { network = 'test-network', intervalMs = ROUND_MS } = {}) {
    return getOrInsert(this.#tables, `${database.url} ${network} ${intervalMs}`, () => {
      const components = { clock: this.clock, logger: new RecordingLogger(), counters: new RecordingCounters() }
      const history = new PostgresPriceHistory(components, { url: database.url, network, intervalMs })
      database.defer(() => history.close())
      return { table: this.#track(openPriceTable(database, { network, intervalMs })), history: this.#track(history) }
    })
  }

  /** Tracks an object's queries, so that the clock can stand still while one is running. */
  #track<Store extends object>(store: Store): Store {
    return new Proxy(store, {
      get: (target, name) => {
        const member: unknown = Reflect.get(target, name)
        if (member instanceof PostgresDayTable) return this.#track(member)
        if (typeof member !== 'function') return member
        return (...args: unknown[]) => {
          const query = Reflect.apply(member, target, args)
          this.#queries.add(query)
          return query
        }
      },
    })
  }

  /** Returns the ids of the rows that the views serve, in ascending order. */
  async readServedIds(database = this.database): Promise<readonly string[]> {
    const rows = await database.query<{ id: string }>("SELECT id FROM undisputed_prices WHERE network = 'test-network'")
    return rows.map(({ id }) => id).toSorted()
  }

  async deleteRows(ids: readonly string[], database = this.database): Promise<void> {
    for (const table of ['prices', 'equivocations']) {
      await database.query(
        `SET session_replication_role = replica; DELETE FROM ${table} WHERE id = ANY ('{${ids.join()}}')`,
      )
    }
  }

  /** Restarts a node with these variables. It rejects if the node refuses them, and the node then stays down. */
  async start(
    key: TestSigner,
    variables: Environment,
    { clockAheadMs = 0, loadPast }: StartOptions = {},
  ): Promise<OperatedNode> {
    await this.stop(key)
    const env = { GP_NETWORK: 'test-network', GP_FETCHPRICEINTERVAL: `${ROUND_MS / 1_000}`, ...variables }
    const clock: Clock = {
      now: () => ({ ...this.clock.now(), wallMs: this.clock.now().wallMs + clockAheadMs }),
      after: (delayMs, task) => this.clock.after(delayMs, task),
      sleep: (delayMs, signal) => this.clock.sleep(delayMs, signal),
    }
    const stores = this.#openTable(this.getDatabase(key), requireConfig(env).settings)
    const disk = { disk: this.getDisk(key), signingHistoryStartMs: this.#diskLossTimesMs.get(key.address) ?? 0 }
    const node = await OperatedNode.start({ clock, loadPast, ...disk, ...stores }, key, env)
    this.nodes.set(key.address, node)
    this.#newNodes.add(node)
    await node.writer.write(node.pendingRows.restore(ALL_TIMES).rows)
    if (!node.settings.signers.open) {
      node.days.start(this.#createStreams(node))
      node.days.reload()
    }
    return node
  }

  async stop({ address }: TestSigner): Promise<void> {
    const node = this.nodes.get(address)
    this.nodes.delete(address)
    this.#handlers.delete(address)
    await node?.stop()
  }

  async runDays(count: number): Promise<void> {
    for (let index = 0; index < count * ROUNDS_PER_DAY; index++) await this.runRound()
  }

  /** A cheaper {@link runDays}, which skips {@link runMinutes} except in the rounds in which a day is signed. */
  async fastForwardDays(count: number): Promise<void> {
    for (let index = 0; index < count * ROUNDS_PER_DAY; index++) {
      await this.#writeRound()
      if (this.round % ROUNDS_PER_DAY === SIGNING_ROUND) await this.runMinutes()
      await this.#endRound()
    }
  }

  /** @param beforeWriting - runs while the round's rows are only on the nodes' disks */
  async runRound(beforeWriting?: (rows: readonly PriceRow[]) => Promise<void>): Promise<void> {
    await this.#writeRound(beforeWriting)
    await this.runMinutes()
    await this.#endRound()
  }

  async #writeRound(beforeWriting?: (rows: readonly PriceRow[]) => Promise<void>): Promise<void> {
    const rows = [...this.nodes.values()].flatMap((node) => this.#propose(node))
    for (const node of this.nodes.values()) node.pendingRows.flush()
    await beforeWriting?.(rows)
    for (const { pendingRows, writer } of this.nodes.values()) {
      // These nodes have no engine that would hold the rows in memory, so they read them back from disk.
      for (const { attestation } of rows) pendingRows.unload(attestation.id)
      await writer.write(pendingRows.restore(ALL_TIMES).rows)
    }
    for (const node of this.nodes.values()) {
      await this.#finish(node.audit(this.#newNodes.delete(node) ? 0 : this.round - 1))
    }
  }

  async #endRound(): Promise<void> {
    await this.#syncHistory()
    this.clock.compute((this.round + 1) * ROUND_MS - this.clock.now().wallMs)
  }

  /** Lets the nodes work for three minutes, without proposing prices. */
  async runMinutes(): Promise<void> {
    if (this.isSourceReachable) {
      for (const node of this.nodes.values()) node.sourceClock.recordTime('source', this.clock.now().wallMs)
    }
    for (let step = 0; step < STEPS_PER_ROUND; step++) {
      await this.clock.advance(STEP_MS)
      await this.#waitForQueries()
    }
  }

  async #syncHistory(): Promise<void> {
    const nodes = [...this.nodes.values()].filter(({ settings }) => !settings.signers.open)
    for (const node of nodes) {
      const peers = nodes.filter((peer) => this.getDatabase(peer.key) !== this.getDatabase(node.key))
      for (const peer of peers) await this.#finish(node.syncWith(peer))
    }
  }

  /** Waits for a task that needs both the database and the clock. */
  async #finish(task: Promise<unknown>): Promise<void> {
    const state = { isDone: false }
    void Promise.allSettled([task]).then(() => (state.isDone = true))
    for (let stepMs = 0; !state.isDone; stepMs = 100) {
      await this.clock.advance(stepMs)
      await this.#waitForQueries()
    }
    await task
  }

  async #waitForQueries(): Promise<void> {
    while (this.#queries.size > 0) {
      const queries = [...this.#queries]
      this.#queries.clear()
      await Promise.allSettled(queries)
      await this.clock.advance(0)
    }
  }

  #propose({ key, settings }: OperatedNode): readonly PriceRow[] {
    const observedAt = this.clock.now().wallMs
    const proposedRound = getRoundAt(observedAt, settings.intervalMs)
    const { network, pairs, source } = settings.at(proposedRound)
    return pairs.flatMap((pair) => {
      const fields = { network, pair, source, observedAt, round: proposedRound, proposer: key.address }
      const proposal = statement({ ...fields, price: price(`${3_000 + (this.honestRows.length % 7)}`) })
      const receivers = [...this.nodes.values()].filter(
        (node) => node.settings.network === network && matchesCurrentSettings(proposal, node.settings),
      )
      const signers = receivers.filter((node) => node.settings.signers.allows(node.key.address, proposedRound))
      if (!signers.some((node) => node.key === key)) return []

      const { id, signatures } = attest(proposal, ...signers.map((node) => node.key))
      let firstRow: PriceRow | undefined
      for (const node of receivers) {
        const allowed = new Map(
          [...signatures].filter(([signer]) => node.settings.signers.allows(signer, proposedRound)),
        )
        if (allowed.size < node.settings.at(proposedRound).minimumSigners) continue
        const row = { attestation: { id, statement: proposal, signatures: allowed }, lastSignedAtMs: observedAt }
        node.pendingRows.keep(row)
        firstRow ??= row
      }
      if (firstRow !== undefined) this.honestRows.push(firstRow)
      return firstRow ?? []
    })
  }

  #createStreams({ key: { address } }: OperatedNode): RequestStreams {
    return {
      peers: () => [...this.#handlers.keys()].filter((peer) => peer !== address),
      onPeer: () => () => undefined,
      serve: (handler) => void this.#handlers.set(address, handler),
      request: async (peer, request) => {
        const response = await this.#handlers.get(peer)?.(request, address)
        if (response === undefined) throw new SyncError('refused')
        return response
      },
    }
  }
}
