import type { RowReader } from '../../../db/verify/row-reader.ts'
import { escapeUnprintable, formatList, formatUtcTime } from '../../../lib/text.ts'
import { DAY_MS } from '../../../lib/time.ts'
import type { DatabaseReport } from './verify-database-summary.ts'

interface AuditRequest {
  /** The value of `--network`. */
  readonly network: string | undefined
  readonly nowMs: number
}

/**
 * Explains why an audit has found no row, if the cause is a mistake or a database that nobody writes to. Such an audit would otherwise
 * pass forever. It is normal to find no row in a new network, in an outage that has ended, or in a period that has just begun.
 */
export async function explainEmptyAudit(
  reader: Pick<RowReader, 'listNetworks' | 'findLastPriceTime'>,
  { rows, range }: Pick<DatabaseReport, 'rows' | 'range'>,
  { network, nowMs }: AuditRequest,
): Promise<string | undefined> {
  if (rows.prices + rows.equivocations > 0) return undefined

  if (network !== undefined) {
    const networks = await reader.listNetworks()
    if (!networks.includes(network)) return describeUnknownNetwork(network, networks)
  }

  const { fromMs } = range
  if (fromMs === undefined || fromMs > nowMs - DAY_MS) return undefined
  const lastPriceMs = await reader.findLastPriceTime(range.network)
  if (lastPriceMs === undefined || lastPriceMs >= fromMs) return undefined
  return (
    `the last price in this database is from ${formatUtcTime(lastPriceMs)}, which is before --from: check that this is the right ` +
    'database, and that nodes or replication still write to it'
  )
}

function describeUnknownNetwork(network: string, networks: readonly string[]): string {
  const known = networks.length === 0 ? 'no node has used it' : `it has ${formatList(networks)}`
  return escapeUnprintable(
    `this database doesn't know the network ${network} (${known}): check --network and --database`,
  )
}
