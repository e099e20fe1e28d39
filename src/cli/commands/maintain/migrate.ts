import type { Command } from 'commander'
import { buildIndexes } from '../../../db/connection/indexes.ts'
import { migrate } from '../../../db/connection/migrations.ts'
import { getConfiguredDatabaseUrl } from '../../connect/database.ts'
import { CommandError } from '../../errors.ts'
import { type JsonFlag, printResult } from '../../output/terminal.ts'
import { createCommandLogger } from '../../runtime.ts'

export const HELP = `
Applies the pending migrations and builds missing indexes. Nodes do this themselves at startup if their database role is allowed
to. You need this command if they use a restricted role such as prices_writer. It is safe to run it repeatedly or concurrently.

Examples:
  gossip-price migrate
  gossip-price migrate --database postgres://owner@db.example.com/prices`

/** `gossip-price migrate` creates the database tables, or brings them up to date. */
export function register(command: Command): void {
  command
    .option('--database <url>', 'Postgres URL with a role that can create tables (default: GP_DATABASEURL)')
    .option('--json', 'print the applied migrations as JSON')
    .action(migrateDatabase)
}

async function migrateDatabase(flags: JsonFlag & { readonly database?: string }): Promise<void> {
  const url = getConfiguredDatabaseUrl(flags)
  if (url === undefined) {
    throw new CommandError(
      'specify the database with --database URL or GP_DATABASEURL; nodes migrate their embedded Postgres themselves',
    )
  }

  const logger = createCommandLogger()
  const applied = await migrate({ logger }, { url })
  await buildIndexes({ logger }, { url })

  const summary = applied.length === 0 ? 'the tables are up to date' : `applied ${applied.join(', ')}`
  printResult(flags, { applied }, [summary])
}
