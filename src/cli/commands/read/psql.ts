import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Command } from 'commander'
import { TableUnavailableError } from '../../../core/consensus/price-rows.ts'
import { closeClient, connectDatabase } from '../../../db/connection/connection.ts'
import { createLibpqEnvironment } from '../../../db/connection/database-target.ts'
import { getErrorCode } from '../../../lib/errors.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import { queryDatabase } from '../../connect/database.ts'
import { CommandError } from '../../errors.ts'
import { type DatabaseFlags, addDatabaseFlags } from '../../options/flags.ts'
import { createCommandLogger } from '../../runtime.ts'

const IN_COMPOSE = 'docker compose exec postgres psql -U postgres prices'

export const HELP = `
Runs psql, which must be installed, and passes all other options and arguments on to it. If psql has an option with the same name
as one above, put -- before it.

With Docker Compose, use the psql in the Postgres container instead: ${IN_COMPOSE}

The exit code is that of psql, or 1 if psql is not installed or the database is unreachable.

Examples:
  gossip-price psql
  gossip-price psql -c "SELECT network, pair, price, time FROM current_price"
  gossip-price psql -- --help`

const NOT_INSTALLED = `psql is not installed. To install it:

  Debian, Ubuntu   sudo apt install postgresql-client
  Fedora           sudo dnf install postgresql
  macOS            brew install libpq && brew link --force libpq

With docker compose, use that of the container:

  ${IN_COMPOSE}`

/** `gossip-price psql`: a database shell. */
export function register(command: Command): void {
  command.argument('[arguments...]', 'options and arguments for psql').allowUnknownOption()
  addDatabaseFlags(command).action(async (args: readonly string[], flags: DatabaseFlags) => {
    const env = createLibpqEnvironment(await queryDatabase(flags, requireReachable))
    // Ctrl-C is for psql, which cancels a query.
    process.on('SIGINT', () => undefined)
    const psql = spawn('psql', args, { env, stdio: 'inherit' })
    try {
      const [exitCode] = (await once(psql, 'exit')) as [number | null]
      process.exitCode = exitCode ?? EXIT_CODES.failed
    } catch (cause) {
      throw getErrorCode(cause) === 'ENOENT' ? new CommandError(NOT_INSTALLED, { cause }) : cause
    }
  })
}

/**
 * @returns the same URL
 * @throws {TableUnavailableError} when no server responds; psql reports other problems, or asks for a password
 */
async function requireReachable(url: string): Promise<string> {
  try {
    await closeClient(await connectDatabase({ logger: createCommandLogger() }, url))
  } catch (error) {
    if (!(error instanceof TableUnavailableError) || error.code === 'unreachable') throw error
  }
  return url
}
