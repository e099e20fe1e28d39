import type { ConnectionSettings } from '../../lib/connection-string.ts'

/** What other drivers call the parameters that select a database, in lower case, with libpq's name for each. */
const LIBPQ_NAMES: ReadonlyMap<string, string> = new Map([
  ['database', 'dbname'],
  ['databasename', 'dbname'],
  ['db', 'dbname'],
  ['dbname', 'dbname'],
  ['host', 'host'],
  ['hostname', 'host'],
  ['server', 'host'],
  ['port', 'port'],
  ['uid', 'user'],
  ['user', 'user'],
  ['userid', 'user'],
  ['username', 'user'],
])

/** A string for .NET or ODBC is parsed as a single parameter, whose value contains all the others. */
const SEMICOLON_FORMAT = /;(?:host|server|database)=/i
/** A line such as `DATABASE_URL=postgres://…` is parsed as one unknown parameter too. */
const PASTED_URL = /^["`]?(?:jdbc:)?postgres(?:ql)?(?:\+\w+)?:\/\//i

/**
 * Returns a warning if the settings select a database in a way that has no effect. It quotes no value, because one may contain the password.
 *
 * @param database - describes the database that is used instead
 */
export function describeIgnoredTarget(settings: ConnectionSettings, database: string): string | undefined {
  const ignored = Object.entries(settings).filter(([name, value]) => {
    const libpqName = LIBPQ_NAMES.get(name.toLowerCase())
    if (libpqName !== undefined) return settings[libpqName] !== value
    if (PASTED_URL.test(value)) return true
    return /^[A-Z]/.test(name) && SEMICOLON_FORMAT.test(value)
  })
  if (ignored.length === 0) return undefined

  const parameters = ignored.map(([name]) => `${name}=…`).join(', ')
  return (
    `ignoring ${parameters} in the connection string, and using ${database}. To select another database, write ` +
    'postgres://USER@HOST:PORT/DATABASE with nothing before it, or host=HOST user=USER dbname=DATABASE in lower case and without semicolons'
  )
}
