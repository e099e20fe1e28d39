import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { DayAgreementDriver } from '../../../src/agreements/days/day-agreement-driver.ts'
import { requireConfig } from '../../../src/config/config.ts'
import type { Environment } from '../../../src/config/variables.ts'
import { PendingRows } from '../../../src/core/consensus/pending-rows.ts'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import { createLocalSigner } from '../../../src/core/keys/typed-data-signer.ts'
import { TableWriter } from '../../../src/core/write/table-writer.ts'
import { NodeDisk } from '../../../src/db/disk/node-disk.ts'
import { findInvalidRows, rowToAttestation } from '../../../src/db/verify/validate-row.ts'
import type { PostgresPriceTable } from '../../../src/db/write/price-table.ts'
import { getOrInsert } from '../../../src/lib/memoize.ts'
import { DAY_MS, HOUR_MS } from '../../../src/lib/time.ts'
import { createAuditPolicy } from '../../../src/node/services/audit.ts'
import { loadPastSettings } from '../../../src/node/settings/past-settings.ts'
import { openDayTable } from '../../../src/node/services/services.ts'
import { assertSettingsKeepHistory } from '../../../src/node/settings/settings-guard.ts'
import type { RequestHandler, RequestStreams } from '../../../src/p2p/sync/request-streams.ts'
import { SyncError } from '../../../src/p2p/sync/sync-error.ts'
import { createCachingCurve } from '../../../src/protocol/caching-curve.ts'
import { MAX_ROUND } from '../../../src/protocol/days/day-record.ts'
import { type NetworkSettings, createFixedSettings } from '../../../src/protocol/network.ts'
import { matchesCurrentSettings } from '../../../src/protocol/row-validity.ts'
import { getRoundAt } from '../../../src/protocol/statement.ts'
import { type TestDatabase, createTestDatabase } from '../db/postgres.ts'
import { openPriceTable } from '../db/price-tables.ts'
import { defer } from '../defer.ts'
import { ManualClock } from '../manual-clock.ts'
import { type TestSigner, attest, price, round, statement, testCurve } from '../protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../recorders.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

export const ROUND_MS = 8 * HOUR_MS
export const ROUNDS_PER_DAY = DAY_MS / ROUND_MS
/** In each round, the clock runs in steps for long enough to sign a day. It then jumps to the next round. */
const STEP_MS = 10_000
const STEPS_PER_ROUND = 18

const curve = { ...testCurve, ...createCachingCurve(testCurve, 10_000) }

/** A node's real settings checks, disk, table writer and agreement on days. */
class OperatedNode {
  readonly key
  readonly env
  readonly settings
  readonly pendingRows
  readonly writer
  readonly days
  readonly #table
  readonly #auditPolicy

  /** Follows the order of `startGossipNode`. */
  static async start(network: OperatedNetwork, key: TestSigner, env: Environment): Promise<OperatedNode> {
    const { settings } = requireConfig(env)
    assertSettingsKeepHistory(network.createContext(settings), network.getDisk(key))
    await network.getTable(settings).assertSameInterval()
    return new OperatedNode(network, key, env)
  }

  private constructor(network: OperatedNetwork, key: TestSigner, env: Environment) {
    const context = network.createContext(requireConfig(env).settings)
    const { settings } = context
    const disk = network.getDisk(key)
    const table = network.getTable(settings)
    const past = loadPastSettings(context, disk)
    past.save()

    const pendingRows = new PendingRows({ ...context, store: disk.pendingRows, rowRules: past.rowRules })
    const writer = new TableWriter({
      ...context,
      table,
      writtenRows: pendingRows,
      onSettled: (row, outcome) => pendingRows.settle(row, outcome),
      onFatal: assert.fail,
    })
    this.days = new DayAgreementDriver({
      ...context,
      settings: past.settings,
      acceptedSettings: past.acceptedSettings,
      key: createLocalSigner(curve, key),
      table: openDayTable(context, { disk, past, table, writer }),
      signingHistory: disk.openDaySigningHistory({ signer: key.address, network: settings.network }),
      getSigningHistoryStartMs: () => 0,
    })
    this.key = key
    this.env = env
    this.settings = settings
    this.pendingRows = pendingRows
    this.writer = writer
    this.#table = table
    this.#auditPolicy = createAuditPolicy({ rowRules: past.rowRules, copies: disk.pendingRows })
  }

  /** Validates the rows from a round on as the audit does, keeps the valid ones, and returns the others. */
  async audit(fromRound = 0) {
    const rows = await this.#table.readRawRows({ from: round(fromRound), before: MAX_ROUND }, [])
    const invalidRows = findInvalidRows(rows, { curve, ...this.#auditPolicy })
    for (const row of rows.filter(({ id }) => !invalidRows.some((invalid) => invalid.row.id === id))) {
      this.pendingRows.settle({ attestation: rowToAttestation(row), lastSignedAtMs: 0 }, { kind: 'present' })
    }
    return invalidRows
  }
}

/**
 * Statically configured nodes that share a real Postgres database, and run for days on a manual clock. Gossip is not simulated: each
 * proposal is signed by all running signers whose settings allow it.
 */
export class OperatedNetwork {
  readonly clock = new ManualClock()
  readonly database: TestDatabase
  readonly nodes = new Map<string, OperatedNode>()
  /** The rows that a quorum of honest signers has signed. */
  readonly honestRows: PriceRow[] = []
  readonly #directory: string
  readonly #disks = new Map<string, NodeDisk>()
  readonly #tables = new Map<string, PostgresPriceTable>()
  readonly #handlers = new Map<string, RequestHandler>()
  readonly #queries = new Set<unknown>()

  private constructor(database: TestDatabase, directory: string) {
    this.database = database
    this.#directory = directory
  }

  static async open(t: TestContext): Promise<OperatedNetwork> {
    const network = new OperatedNetwork(await createTestDatabase(t), await temporaryDirectory(t))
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

  createContext(settings: NetworkSettings) {
    const components = {
      clock: this.clock,
      random: () => 0,
      logger: new RecordingLogger(),
      counters: new RecordingCounters(),
    }
    return { ...components, curve, settings: createFixedSettings(settings), versions: () => [] }
  }

  getDisk({ address }: TestSigner): NodeDisk {
    const components = { clock: this.clock, logger: new RecordingLogger() }
    return getOrInsert(
      this.#disks,
      address,
      () => new NodeDisk(components, { directory: join(this.#directory, address) }),
    )
  }

  /** The table's queries are tracked, so that the clock can stand still while one is running. */
  getTable({ network = 'test-network', intervalMs = ROUND_MS } = {}): PostgresPriceTable {
    const table = getOrInsert(this.#tables, `${network} ${intervalMs}`, () =>
      openPriceTable(this.database, { network, intervalMs }),
    )
    return new Proxy(table, {
      get:
        (target, method) =>
        (...args: unknown[]) => {
          const query = Reflect.apply(Reflect.get(target, method), target, args)
          this.#queries.add(query)
          return query
        },
    })
  }

  /** Restarts a node with these variables. It rejects if the node refuses them, and the node then stays down. */
  async start(key: TestSigner, env: Environment): Promise<OperatedNode> {
    await this.stop(key)
    const defaults = { GP_NETWORK: 'test-network', GP_FETCHPRICEINTERVAL: `${ROUND_MS / 1_000}` }
    const node = await OperatedNode.start(this, key, { ...defaults, ...env })
    this.nodes.set(key.address, node)
    if (!node.settings.signers.open) node.days.start(this.#createStreams(node))
    return node
  }

  async stop({ address }: TestSigner): Promise<void> {
    const node = this.nodes.get(address)
    this.nodes.delete(address)
    this.#handlers.delete(address)
    await node?.days.stop()
    node?.pendingRows.stop()
  }

  async runDays(count: number): Promise<void> {
    for (let index = 0; index < count * ROUNDS_PER_DAY; index++) await this.runRound()
  }

  /** @param beforeWriting - runs while the round's rows are only on the nodes' disks */
  async runRound(beforeWriting?: (rows: readonly PriceRow[]) => Promise<void>): Promise<void> {
    const rows = [...this.nodes.values()].flatMap((node) => this.#propose(node))
    for (const node of this.nodes.values()) node.pendingRows.flush()
    await beforeWriting?.(rows)
    for (const node of this.nodes.values()) await node.writer.write(node.pendingRows.restore())
    for (const node of this.nodes.values()) await node.audit(this.round - 1)

    for (let step = 0; step < STEPS_PER_ROUND; step++) {
      await this.clock.advance(STEP_MS)
      await this.#waitForQueries()
    }
    this.clock.compute(ROUND_MS - STEPS_PER_ROUND * STEP_MS)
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
