import { existsSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { type ConnectionSettings, assertValidSettings, parseConnectionString } from '../../lib/connection-string.ts'

export interface DatabaseServer {
  /** A name, an IP address, or the directory of a Unix-domain socket. */
  readonly host: string
  readonly port: number
  /** Where to connect to instead of looking up the name. */
  readonly address?: string | undefined
}

/** Everything that is known about a database before connecting to it. */
export interface DatabaseTarget {
  /** At least one; they are tried in this order. */
  readonly servers: readonly DatabaseServer[]
  readonly user: string
  readonly database: string
  /** Undefined: a password file may have it. */
  readonly password: string | undefined
  /** Whether the password is that of the environment variable PGPASSWORD. */
  readonly isPasswordFromEnvironment: boolean
  /** The rest, by the names of libpq. */
  readonly settings: ConnectionSettings
}

/** What libpq takes from the environment where the connection string leaves it out. */
const PG_VARIABLES = {
  host: 'PGHOST',
  hostaddr: 'PGHOSTADDR',
  port: 'PGPORT',
  dbname: 'PGDATABASE',
  user: 'PGUSER',
  password: 'PGPASSWORD',
  passfile: 'PGPASSFILE',
  options: 'PGOPTIONS',
  application_name: 'PGAPPNAME',
  sslmode: 'PGSSLMODE',
  sslnegotiation: 'PGSSLNEGOTIATION',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  channel_binding: 'PGCHANNELBINDING',
  target_session_attrs: 'PGTARGETSESSIONATTRS',
  connect_timeout: 'PGCONNECT_TIMEOUT',
} as const

const DEFAULT_PORT = 5432
const SOCKET_DIRECTORIES = ['/var/run/postgresql', '/tmp']

/**
 * Where a connection string leads to.
 *
 * @throws {ConnectionStringError}
 */
export function resolveDatabaseTarget(url: string): DatabaseTarget {
  const given = parseConnectionString(url)
  const settings = assertValidSettings(addPgVariables(given))
  const user = settings['user'] ?? getSystemUserName()
  return {
    servers: parseServers(settings),
    user,
    database: settings['dbname'] ?? user,
    password: settings['password'],
    isPasswordFromEnvironment: given['password'] === undefined && settings['password'] !== undefined,
    settings,
  }
}

/** A connection string with what the PG* variables of this process add, for a process that does not have them. */
export function inlinePgVariables(url: string): string {
  const settings = Object.entries(addPgVariables(parseConnectionString(url))).filter(([name]) => /^\w+$/.test(name))
  return settings.map(([name, value]) => `${name}='${value.replace(/['\\]/g, '\\$&')}'`).join(' ')
}

/** Where a database is, for people: user, host, port and name; never the password. */
export function describeDatabase(url: string): string {
  try {
    const { servers, user, database } = resolveDatabaseTarget(url)
    return `${user}@${servers.map(({ host, port }) => `${host}:${port}`).join(',')}/${database}`
  } catch {
    // What cannot be read cannot be redacted either.
    return 'the database of GP_DATABASEURL'
  }
}

/**
 * Empties the PG* variables of a process, or of one that it starts: for those that use an embedded Postgres, while the
 * variables speak of another. Were they removed, `.env` could set them again.
 */
export function clearPgVariables(env = process.env): void {
  for (const variable of Object.values(PG_VARIABLES)) env[variable] = ''
}

/** The environment of this process, with the PG* variables by which `psql` connects as this program does. */
export function createLibpqEnvironment(url: string): NodeJS.ProcessEnv {
  const { user, database, settings } = resolveDatabaseTarget(url)
  // Only Node knows no-verify, which is what libpq does without a file of authorities.
  const sslmode = settings['sslmode'] === 'no-verify' ? 'require' : settings['sslmode']
  const values: Readonly<Record<string, string | undefined>> = { ...settings, user, dbname: database, sslmode }
  const variables = Object.entries(PG_VARIABLES).map(([name, variable]) => [variable, values[name]])
  // libpq would prefer the parameters of a service.
  return { ...process.env, PGSERVICE: undefined, ...Object.fromEntries(variables) }
}

function addPgVariables(given: ConnectionSettings): ConnectionSettings {
  const settings: Record<string, string> = {}
  for (const [name, variable] of Object.entries(PG_VARIABLES)) {
    const value = process.env[variable]
    if (value !== undefined && value !== '') settings[name] = value
  }
  // An address belongs to the host that it was given with.
  if (given['host'] !== undefined) delete settings['hostaddr']
  return { ...settings, ...given }
}

function parseServers({ host, hostaddr, port = '' }: ConnectionSettings): readonly DatabaseServer[] {
  const hosts = (host ?? hostaddr ?? '').split(',')
  const addresses = hostaddr?.split(',')
  const ports = port.split(',')
  return hosts.map((each, index) => {
    const number = Number(ports.length === 1 ? ports[0] : ports[index]) || DEFAULT_PORT
    return { host: each === '' ? findLocalHost(number) : each, port: number, address: addresses?.[index] }
  })
}

/** Where psql would look: a socket of this machine; without one, its loopback address. */
function findLocalHost(port: number): string {
  return SOCKET_DIRECTORIES.find((directory) => existsSync(join(directory, `.s.PGSQL.${port}`))) ?? 'localhost'
}

function getSystemUserName(): string {
  try {
    return userInfo().username
  } catch {
    // A user id without a name, as containers may have.
    return process.env['USER'] ?? 'postgres'
  }
}
