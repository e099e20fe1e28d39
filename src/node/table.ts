import { join } from 'node:path'
import { connectionFile } from '../db/connection/connection-file.ts'
import { describeDatabase, clearPgVariables } from '../db/connection/database-target.ts'
import { startEmbeddedPostgres } from '../db/embedded/embedded-postgres.ts'
import { buildIndexes } from '../db/connection/indexes.ts'
import { PostgresPriceHistory } from '../db/read/price-history.ts'
import type { SignerQuietPeriod } from '../db/write/prepared-database.ts'
import { PostgresPriceTable } from '../db/write/price-table.ts'
import { createRowReader } from '../verify/row-reader.ts'
import { ROW_RETENTION_MS } from '../core/consensus/pending-rows.ts'
import type { PriceRow } from '../core/consensus/price-rows.ts'
import type { TableEvent } from '../core/events.ts'
import { withChildLogger } from '../lib/components.ts'
import type { Logger } from '../lib/logger.ts'
import { SecretValue } from '../lib/secret-value.ts'
import type { VersionChain } from '../protocol/members/version-chain.ts'
import { TableAudit } from '../verify/table-audit.ts'
import { type ExpectedRules, rowToAttestation } from '../verify/validate-row.ts'
import type { NetworkContext, NodeContext, TableBackend } from './components.ts'

/** Embedded Postgres ends by itself with its last user, so a node need not wait long for it, milliseconds. */
const POSTGRES_STOP_MS = 4_000
const CLOCK_TOLERANCE_S = 30
const AUDIT_QUERY_TIMEOUT_MS = 30_000

export interface PostgresTable extends TableBackend {
  readonly table: PostgresPriceTable
  /** Of its database. */
  readonly url: SecretValue<string>
}

/** Opens the table in the configured database, or in an embedded Postgres of this node's own. */
export async function openTable(context: NodeContext, quietPeriod?: SignerQuietPeriod): Promise<PostgresTable> {
  const components = withChildLogger(context, 'postgres')
  const { config, logger, shutdown } = components
  const { network, intervalMs } = config.constants
  const url = config.databaseUrl?.reveal() ?? (await startNodePostgres(components))
  const database = { url, network, intervalMs }
  const table = new PostgresPriceTable(components, { ...database, quietPeriod })
  shutdown.add('table', () => table.close())
  const history = new PostgresPriceHistory(components, database)
  shutdown.add('history', () => history.close())
  const closing = new AbortController()
  const build = (): Promise<void> =>
    buildIndexes({ logger }, { url, signal: closing.signal }).catch((error: unknown) => {
      if (!closing.signal.aborted) logger.warn('indexes are missing, so some queries are slow', { error })
    })
  let indexes = Promise.resolve()
  shutdown.add('indexes', async () => {
    closing.abort()
    await indexes
  })
  return {
    url: new SecretValue(url),
    table,
    name: describeDatabase(url),
    isShared: config.databaseUrl !== undefined,
    history,
    onEvent(event: TableEvent): void {
      history.handle(event)
      // Before the table has answered there may be none.
      if (event.kind === 'server') {
        indexes = indexes.then(build)
        void compareClocks(components, table)
      }
    },
  }
}

/** Views tell by the clock of the database which prices are final, and how old they are. */
export async function compareClocks(
  { clock, logger }: Pick<NodeContext, 'clock' | 'logger'>,
  table: Pick<PostgresPriceTable, 'nowMs'>,
): Promise<void> {
  // Without an answer there is nothing to compare; the writer of the table reports an outage.
  const nowMs = await table.nowMs().catch(() => Number.NaN)
  const seconds = Math.round((nowMs - clock.now().wallMs) / 1_000)
  if (!(Math.abs(seconds) > CLOCK_TOLERANCE_S)) return
  logger.warn(
    `the clock of the database is ${Math.abs(seconds)} s ${seconds > 0 ? 'ahead of' : 'behind'} that of this machine: ` +
      'synchronise both, or views show prices as final too early or too late',
  )
}

async function startNodePostgres({ config, clock, logger, shutdown }: NodeContext): Promise<string> {
  clearPgVariables()
  const directory = join(config.dataDir, 'postgres')
  const postgres = await startEmbeddedPostgres({ clock, logger }, { directory, database: 'prices' })
  shutdown.add('embedded Postgres', () => postgres.stop(), { atMostMs: POSTGRES_STOP_MS })
  await connectionFile.write(config.dataDir, postgres.url)
  shutdown.add('connection file', () => connectionFile.remove(config.dataDir))
  logger.info(`rows go to a Postgres of this node's own, on port ${postgres.port}: gossip-price prices shows them`)
  return postgres.url
}

/** Stores new versions of the network in the table, whenever it answers. */
export function createVersionWriter(
  logger: Logger,
  table: Pick<PostgresPriceTable, 'saveVersions'>,
  versions: () => VersionChain,
): (event: TableEvent) => void {
  let saved: VersionChain = []
  let hasWarned = false
  const save = async (chain: VersionChain): Promise<void> => {
    try {
      await table.saveVersions(chain)
      hasWarned = false
    } catch (error) {
      saved = []
      if (!hasWarned) logger.warn('the versions of the network are not in the database yet', { error })
      hasWarned = true
    }
  }
  return ({ kind }) => {
    // It may lack them.
    if (kind === 'server') saved = []
    const chain = versions()
    if (chain.length === 0 || chain === saved) return
    saved = chain
    void save(chain)
  }
}

interface AuditOptions {
  readonly url: SecretValue<string>
  readonly expected: ExpectedRules
  readonly network: string
  /** Takes the valid rows of {@link ROW_RETENTION_MS}. */
  readonly keep: (row: PriceRow) => void
}

/** Reads the whole table slowly, again and again, and reports invalid rows. This node keeps the others. */
export function createAudit(
  context: Omit<NetworkContext, 'verifier' | 'constants'>,
  { url, expected, network, keep }: AuditOptions,
): (event: TableEvent) => void {
  const components = withChildLogger(context, 'audit')
  const { clock, counters, shutdown } = components
  const reader = createRowReader(components, { url: url.reveal(), queryTimeoutMs: AUDIT_QUERY_TIMEOUT_MS })
  shutdown.add('connection of the audit', () => reader.close())
  const audit = new TableAudit(
    {
      ...components,
      source: reader,
      onInvalidRow({ faults }) {
        for (const code of new Set(faults.map((fault) => fault.code))) counters.add('gp_false_rows_total', { code })
      },
      onValidRow(row) {
        if (row.network !== network || Number(row.observedMs) < clock.now().wallMs - ROW_RETENTION_MS) return
        keep({ attestation: rowToAttestation(row), lastSignedAtMs: Number(row.lastSignedMs) })
      },
    },
    { expected },
  )
  components.gauges.watch('gp_audited_rows', () => audit.validatedRowCount)
  shutdown.add('audit', () => audit.stop())
  return (event) => {
    // Before the table has answered there may be none.
    if (event.kind === 'server') audit.start()
  }
}
