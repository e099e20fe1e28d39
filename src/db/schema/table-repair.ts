// Restores all defaults, constraints and indexes that our tables have lost, enables their triggers, and explains what is in the way.

import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, DatabaseError } from 'pg'
import { getErrorCode } from '../../lib/errors.ts'
import type { Logger } from '../../lib/logger.ts'
import { onPrimary } from '../connection/load-balancing.ts'
import { watchBuilds } from './blocked-index.ts'
import { connectDatabase } from '../connection/connection.ts'
import { beginWithBuildLock } from './indexes.ts'
import { findLockHolder } from '../connection/lock-holder.ts'
import { type RepairSession, restorePart } from './restore-part.ts'
import { findRepairRequirement } from './schema-repair.ts'
import { SQL_STATE, isConnectionFailure, isConstraintViolation, isLockFailure } from '../connection/sql-state.ts'
import { type TablePart, formatPart, findMissingParts } from './table-parts.ts'
import { describeViolatingRows } from './violating-rows.ts'

const MAX_BUSY_ATTEMPTS = 5
const RETRY_MS = 2_000

export interface TableRepair {
  readonly restored: readonly TablePart[]
  /** The parts that couldn't be restored. A warning has given the reason. */
  readonly missing: readonly TablePart[]
}

/**
 * Repairs the tables of a migrated database, without losing any row. Any number of processes may call this concurrently.
 *
 * A part that can't be restored is not an error, because Compose and the local cluster start their nodes only after this has succeeded.
 */
export async function repairTables(logger: Logger, url: string): Promise<TableRepair> {
  await using client = await connectDatabase({ logger }, url)
  const dropped = await findMissingParts(onPrimary(client))
  if (dropped.length === 0) return { restored: [], missing: [] }

  const requirement = await findRepairRequirement(client, url)
  if (requirement === undefined) await restoreUnlessBlocked({ logger, client, url })
  else logger.warn(`cannot repair the tables: run gossip-price migrate with ${requirement}`)

  const missing = await findMissingParts(onPrimary(client))
  const missingLabels = new Set(missing.map(formatPart))
  return { restored: dropped.filter((part) => !missingLabels.has(formatPart(part))), missing }
}

async function restoreUnlessBlocked(session: RepairSession): Promise<void> {
  const { logger, client, url } = session
  logger.warn('restoring constraints, indexes, defaults or triggers, which can take minutes on a large table')
  await using watch = watchBuilds(logger, url)
  if ((await restoreAll(session, () => watch.getBlocker() !== undefined)) === 'finished') return

  const blocker =
    watch.getBlocker() ?? (await findLockHolder(async (text, values) => (await client.query(text, values)).rows))
  logger.warn(
    `cannot repair the tables until ${blocker ?? 'another connection'} ends its transaction. If that transaction never ends, ` +
      'stop its program. Then run gossip-price migrate again',
  )
}

async function restoreAll(session: RepairSession, isAnyBuildBlocked: () => boolean): Promise<'finished' | 'blocked'> {
  const { logger, client, url } = session
  await using lockClient = await connectDatabase({ logger }, url)
  while (!(await beginWithBuildLock(lockClient))) {
    if (isAnyBuildBlocked()) return 'blocked'
    await sleep(RETRY_MS)
  }

  for (const part of await findMissingParts(onPrimary(client))) {
    try {
      await restoreWithRetries(session, part)
    } catch (error) {
      if (!(error instanceof DatabaseError) || isConnectionFailure(getErrorCode(error))) throw error
      if (isLockFailure(getErrorCode(error))) return 'blocked'
      logger.warn(`cannot restore the ${formatPart(part)}: ${await explainFailure(client, part, error)}`)
      // Making this column NOT NULL would stop the nodes' inserts.
      if (part.type === 'DEFAULT') break
    }
  }
  await lockClient.query('COMMIT')
  return 'finished'
}

async function restoreWithRetries(session: RepairSession, part: TablePart): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await restorePart(session, part)
    } catch (error) {
      if (error instanceof DatabaseError) await session.client.query('ROLLBACK')
      if (!isLockFailure(getErrorCode(error)) || attempt === MAX_BUSY_ATTEMPTS) throw error
      await sleep(RETRY_MS)
    }
  }
}

async function explainFailure(client: Client, part: TablePart, error: DatabaseError): Promise<string> {
  if (isConstraintViolation(getErrorCode(error))) {
    await client.query('BEGIN; SET LOCAL statement_timeout = 0')
    const rows = await describeViolatingRows(client, part)
    await client.query('COMMIT')
    if (rows !== undefined) {
      return `it is violated by ${rows}. Nothing was deleted: see "If rows are in the way" in docs/database-administration.md`
    }
  }
  // Even the owner of a table may not enable the internal triggers of its foreign keys.
  if (part.type === 'TRIGGER' && error.code === SQL_STATE.insufficientPrivilege) {
    return `${error.message}. Run gossip-price migrate again as a superuser`
  }
  return `${error.message}. Correct that, and run gossip-price migrate again. schema.sql has the original definition of ${part.table}`
}
