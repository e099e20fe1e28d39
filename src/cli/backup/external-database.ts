// Finds and reads the database in a node's GP_DATABASEURL, for its backup.

import { readFile } from 'node:fs/promises'
import { ConfigError } from '../../config/problem.ts'
import { connectDatabase } from '../../db/connection/connection.ts'
import { describeDatabase, inlinePgVariables, isSameDatabase } from '../../db/connection/database-target.ts'
import { isMarkedAsEmbedded } from '../../db/embedded/embedded-url.ts'
import { listOtherTables, writeDump } from '../../db/dump/write-dump.ts'
import type { NodeConnection } from '../../agreements/members/control-socket.ts'
import { getDataPath } from '../../lib/data-files.ts'
import { getErrorMessage, isBug } from '../../lib/errors.ts'
import { ignoreMissingFile } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'
import { USE_PG_DUMP } from '../../lib/manual-links.ts'
import { type Result, isErr } from '../../lib/result.ts'
import { formatList } from '../../lib/text.ts'
import { getConfiguredDatabaseUrl } from '../connect/database.ts'
import { CommandError } from '../errors.ts'
import type { DatabaseFlags } from '../options/flags.ts'
import { splitIntoPieces } from './saved-prices.ts'
import type { TarItem } from './tar-stream.ts'

const MAX_LISTED_TABLES = 20
const PASS_URL =
  'Start the node, or pass --database. If those prices have a backup of their own, pass --without-database'

/**
 * Returns the URL of the node's external database, or undefined if it has none. An error explains why the URL is unknown.
 * The result includes the PG* variables, because the backup of an embedded Postgres clears them.
 *
 * @param node - undefined if the node is stopped
 */
export async function findExternalDatabase(
  dataDir: string,
  node: NodeConnection | undefined,
  flags: DatabaseFlags,
): Promise<Result<string> | undefined> {
  if (flags.database !== undefined) {
    const url = getConfiguredDatabaseUrl(flags)
    if (url === undefined) throw new CommandError('no backup was written, because --database is empty: specify its URL')
    return inlinePgVariables(url)
  }

  const recordFile = getDataPath(dataDir, 'externalDatabase')
  const recorded = (await readFile(recordFile, 'utf8').catch(ignoreMissingFile))?.trim()
  const nodeUrl =
    node?.databaseUrl !== undefined && !isMarkedAsEmbedded(node.databaseUrl) ? node.databaseUrl : undefined
  if (recorded === undefined) return nodeUrl

  if (node !== undefined && nodeUrl === undefined) {
    return {
      error: `The node has used ${recorded}, but now runs without GP_DATABASEURL. Run gossip-price health for advice`,
    }
  }
  const url = nodeUrl ?? readStoppedNodeUrl()
  if (url === undefined)
    return { error: `The node is stopped, so the URL of ${recorded || 'its database'} is unknown. ${PASS_URL}` }
  // A new, empty database must not replace the backup of the one that has the prices.
  if (isSameDatabase(describeDatabase(url), recorded)) return inlinePgVariables(url)
  return {
    error: `GP_DATABASEURL specifies ${describeDatabase(url)}, but the node last wrote to ${recorded}. Pass the right URL with --database`,
  }
}

function readStoppedNodeUrl(): string | undefined {
  try {
    return getConfiguredDatabaseUrl({})
  } catch (error) {
    // A service's user can't read the operator's private .env, and that is no reason to go without the keys.
    if (error instanceof ConfigError) return undefined
    throw error
  }
}

/** The rows of an external database. A failure doesn't end the backup, so that the node's keys are still saved. */
export class ExternalPrices {
  /** Sentences that say why the rows are missing or incomplete. It is final once {@link read} has ended. */
  failure: string | undefined
  /** Set if the rows were saved, but the database also has tables that aren't ours. */
  otherTablesNote: string | undefined
  readonly #logger: Logger
  readonly #url: Result<string>

  constructor(logger: Logger, url: Result<string>) {
    this.#logger = logger
    this.#url = url
  }

  async *read(): AsyncGenerator<TarItem> {
    const url = this.#url
    if (isErr(url)) {
      this.failure = url.error
      return
    }

    try {
      await using client = await connectDatabase({ logger: this.#logger }, url)
      const otherTables = await listOtherTables(client)
      yield* splitIntoPieces(writeDump(client))
      if (otherTables.length === 0) return
      const names = formatList(otherTables, MAX_LISTED_TABLES)
      this.otherTablesNote = `the backup doesn't include the other tables of ${describeDatabase(url)}: ${names}. To save them, ${USE_PG_DUMP}`
    } catch (error) {
      if (isBug(error)) throw error
      this.failure = `Cannot read ${describeDatabase(url)}: ${getErrorMessage(error)}`
    }
  }
}
