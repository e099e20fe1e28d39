import { parseOption } from '../../config/config.ts'
import { VARIABLES } from '../../config/variables.ts'
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { connectionFile } from '../../db/connection/connection-file.ts'
import { describeDatabase } from '../../db/connection/database-target.ts'
import { MultiNetworkReader } from '../../db/read/multi-network-reader.ts'
import type { Attestation } from '../../protocol/statement.ts'
import { type RowReader, createRowReader } from '../../verify/row-reader.ts'
import { CommandError } from '../errors.ts'
import { type DatabaseFlags, type PriceFilterFlags, requireSingleLatest } from '../options/flags.ts'
import { type LocalNode, getSearchDirectories, findRunningNodes } from './local-nodes.ts'
import { createCommandLogger, readSettings } from '../runtime.ts'

/** None is named, and no node runs in this directory. */
export class NoDatabaseError extends CommandError {}

/**
 * The database of `--database` or GP_DATABASEURL; undefined when neither is set.
 *
 * @throws {ConfigError}
 */
export function getConfiguredDatabaseUrl({ database }: DatabaseFlags): string | undefined {
  if (database === undefined) return readSettings('databaseUrl').databaseUrl?.reveal()
  return parseOption('--database', database, VARIABLES.databaseUrl)?.reveal()
}

/**
 * Queries the database that `flags` or GP_DATABASEURL name, else the one that was started last in this directory and
 * still runs.
 *
 * @param query - gets the URL; it is called again with another when a database cannot be reached
 * @throws {CommandError} when there is no database; and what `query` throws
 */
export async function queryDatabase<T>(flags: DatabaseFlags, query: (url: string) => Promise<T>): Promise<T> {
  // `--data-dir` overrides the variable, but not the option.
  const configured =
    flags.database !== undefined || flags.dataDir === undefined ? getConfiguredDatabaseUrl(flags) : undefined
  if (configured !== undefined) return query(configured)
  const directories = getSearchDirectories(flags)
  const found = await connectionFile.find(directories)
  for (const { url } of found) {
    try {
      return await query(url)
    } catch (error) {
      // A cluster that was killed leaves its file.
      if (!(error instanceof TableUnavailableError) || error.code !== 'unreachable') throw error
    }
  }
  const { nodes, permissionError: denied } = await findRunningNodes(directories)
  const [ofNode] = nodes.flatMap(({ databaseUrl }) => databaseUrl ?? [])
  if (ofNode !== undefined) return query(ofNode)
  if (nodes.length > 0)
    throw new CommandError(
      'the node has no database yet: it is still starting, or waiting for the first members of its network to sign (see gossip-price members)',
    )
  if (denied !== undefined) throw denied
  if (found.length === 0) {
    const advice = 'start a node there, or name one with --database URL or GP_DATABASEURL'
    throw new NoDatabaseError(`no database is running for ${directories.join(' or ')}: ${advice}`)
  }
  const files = found.map(({ file }) => file).join(', ')
  throw new CommandError(`the database of ${files} does not respond: start its node, or wait if it is being started`)
}

/** The network that is meant: the named one, or, without `--database`, that of a node that runs here and writes to `url`. */
export async function findSelectedNetwork(
  flags: DatabaseFlags & PriceFilterFlags,
  url: string,
): Promise<string | undefined> {
  return flags.network ?? (await findLocalWriter(flags, url))?.network
}

/** A node on this machine that writes to the database at `url`. With `--database`, local nodes are ignored. */
export async function findLocalWriter(flags: DatabaseFlags, url: string): Promise<LocalNode | undefined> {
  if (flags.database !== undefined) return undefined
  const { nodes } = await findRunningNodes(getSearchDirectories(flags))
  return nodes.find(({ databaseUrl }) => databaseUrl && describeDatabase(databaseUrl) === describeDatabase(url))
}

/** Reads prices of the database that the flags name, and ends the connection. @throws {CommandError} */
export async function withPriceReader<T>(
  flags: DatabaseFlags & PriceFilterFlags,
  read: (prices: MultiNetworkReader, network: string | undefined) => Promise<T>,
): Promise<T> {
  const logger = createCommandLogger()
  const [prices, network] = await queryDatabase(flags, async (url) => {
    const meant = await findSelectedNetwork(flags, url)
    return [await MultiNetworkReader.open({ logger }, { url, network: meant }), meant] as const
  })
  try {
    return await read(prices, network)
  } finally {
    await prices.close()
  }
}

/** Reads rows of a database without trusting it, and ends the connection. */
export async function withRowReader<T>(url: string, read: (reader: RowReader) => Promise<T>): Promise<T> {
  const reader = createRowReader({ logger: createCommandLogger() }, { url })
  try {
    return await read(reader)
  } finally {
    await reader.close()
  }
}

/** The price of the newest round. @throws {CommandError} when there is none, or several networks or pairs have one */
export async function readLatestPrice(prices: MultiNetworkReader, pair: string | undefined): Promise<Attestation> {
  const latest = (await prices.getLatestRounds(pair)).map(({ price }) => price.attestation)
  return requireSingleLatest(latest, ({ statement }) => `--network ${statement.network} --pair ${statement.pair}`)
}
