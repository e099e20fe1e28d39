// The list of all checks that poll the database for a problem.

import { findMissingObjects } from '../../db/schema/schema-file.ts'
import { findMissingParts } from '../../db/schema/table-parts.ts'
import { findWebGrants } from '../../db/schema/web-roles.ts'
import type { PostgresTable } from '../backends/table.ts'
import type { DatabaseCheck } from '../monitoring/health/database-check.ts'
import { createDatabaseClockCheck } from '../monitoring/health/database-clock.ts'
import { createLostDaysCheck } from '../monitoring/health/lost-days.ts'
import { createMissingObjectsCheck } from '../monitoring/health/missing-objects.ts'
import type { ProblemChecks } from '../monitoring/health/problems.ts'
import { createWebWritesCheck } from '../monitoring/health/web-writes.ts'
import type { EnteredContext } from '../settings/enter-network.ts'
import type { DaySigning } from './day-signing.ts'

export type DatabaseChecks = ReturnType<typeof createDatabaseChecks>

/** An entry in the list is all that a check needs to be started, reported under its problem code, and stopped. */
export function createDatabaseChecks(
  context: EnteredContext,
  { table, name: database }: PostgresTable,
  daySigning: DaySigning | undefined,
) {
  const components = {
    clock: context.clock,
    logger: context.logger.child('postgres'),
    findMissingObjects: () => findMissingObjects(table),
    findMissingParts: () => findMissingParts(table),
    findWebGrants: () => findWebGrants(table),
    listStoredDays: () => table.days.listStoredDays(),
    readDatabaseTimeMs: () => table.nowMs(),
  }
  const { dataDir } = context.config
  const { network } = context.settings

  const checksByCode = {
    'expired-days': daySigning?.expiredDays,
    'lost-days': createLostDaysCheck(components, { dataDir, network, database }),
    'missing-objects': createMissingObjectsCheck(components, database),
    'web-writes': createWebWritesCheck(components, database),
    'database-clock': createDatabaseClockCheck(components, database),
  } satisfies Partial<Record<keyof ProblemChecks, DatabaseCheck | undefined>>

  const all: readonly DatabaseCheck[] = Object.values(checksByCode).filter((check) => check !== undefined)
  for (const check of all) context.shutdown.add('check of the database', check.stop)

  const problemChecks = Object.fromEntries(
    Object.entries(checksByCode).map(([code, check]) => [code, () => check?.getProblem()]),
  ) as Record<keyof typeof checksByCode, DatabaseCheck['getProblem']>
  return {
    all,
    problemChecks: { ...problemChecks, 'missing-indexes': checksByCode['missing-objects'].getIndexWarning },
  }
}
