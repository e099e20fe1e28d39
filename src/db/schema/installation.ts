import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { CodedError } from '../../lib/errors.ts'
import { PACKAGE_DIRECTORY } from '../../version.ts'

export const MIGRATIONS_DIRECTORY = join(PACKAGE_DIRECTORY, 'migrations')

export class InstallationError extends CodedError<'no-migrations'> {
  override readonly name = 'InstallationError'
}

/**
 * Call this before starting anything that writes prices or creates the tables.
 *
 * @throws {InstallationError} if the migrations are missing, as in the reduced package that nodes offer for download
 */
export function requireFullPackage(): void {
  if (existsSync(MIGRATIONS_DIRECTORY)) return
  throw new InstallationError(
    'no-migrations',
    `this installation cannot store prices, because ${MIGRATIONS_DIRECTORY} is missing. ` +
      "A node's gossip-price.tgz is for reading and verifying prices, and has no migrations. " +
      "Install the full package from a release or a clone of the project's git repository, as its docs/install.md describes",
  )
}
