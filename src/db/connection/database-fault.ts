import { DatabaseError } from 'pg'
import { type TableUnavailableCode, TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { CodedError, codeOf } from '../../lib/error-code.ts'
import { TlsFileError } from './credentials.ts'
import { type DatabaseTarget, describeDatabase, readTarget } from './database-target.ts'

/** The server and this client do not agree about TLS; when the handshake failed, the cause is Node's error. */
export class TlsError extends CodedError<'not-offered' | 'failed' | 'unbound'> {
  override readonly name = 'TlsError'
}

/** The server requires a password, and none is known. */
export class MissingPasswordError extends Error {
  override readonly name = 'MissingPasswordError'
}

/**
 * Whether the database refused the data itself, permanently: SQLSTATE class 22 (data exception) or 23 (integrity
 * constraint violation).
 */
export function isRefusal(error: unknown): error is DatabaseError {
  return error instanceof DatabaseError && /^2[23]/.test(error.code ?? '')
}

/** Whether a server accepts only encrypted connections; poolers and managed services say so in different ways. */
export function requiresTls({ message }: DatabaseError): boolean {
  return /no encryption|\b(?:SSL|TLS)\b.*\brequired|insecure/i.test(message)
}

/** The schema is not the one this version writes, and this role cannot change that. */
export function notMigrated(url: string, options?: ErrorOptions): TableUnavailableError {
  return unavailable(NOT_MIGRATED, { database: describeDatabase(url) }, options)
}

/** Another program uses names that the tables of this one need. */
export function foreignTable(url: string, names: string): TableUnavailableError {
  return unavailable(FOREIGN_TABLE, { database: describeDatabase(url), reason: names }, undefined)
}

/**
 * Why the database cannot be asked now, as a sentence for an operator.
 *
 * @param error - what `pg` or this folder threw
 * @param url - connection string of the database
 * @param holder - the connection whose lock was waited for
 */
export function asUnavailable(error: unknown, url: string, holder?: string): TableUnavailableError {
  if (error instanceof TableUnavailableError) return error
  const reason = reasonOf(error)
  const target = readTarget(url)
  const { sslmode = 'verify-full', sslrootcert = 'system' } = target.settings
  const authority = sslrootcert === 'system' ? 'that is known' : `of ${sslrootcert}`
  const facts = { database: describeDatabase(url), reason, sslmode, authority, holder: holder ?? '' }
  return unavailable(holder === undefined ? explanationOf(error, reason, target) : LOCKED, facts, { cause: error })
}

function unavailable(
  { code = 'other', text }: Explanation,
  facts: Readonly<Record<string, string>>,
  options: ErrorOptions | undefined,
): TableUnavailableError {
  const message = text.replace(/\{(\w+)\}/g, (_, name: string) => facts[name] ?? '')
  return new TableUnavailableError(code, message, options)
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  // Several addresses of one host that all fail come as one error without a message.
  if (error.message === '') return codeOf(error)
  // What follows in an error of TLS is advice on how to run Node.
  return error instanceof TlsError ? (error.message.split(/[;\n]/)[0] ?? '') : error.message
}

/** `{database}` and `{reason}`, what the server or the operating system said, are filled in. */
interface Explanation {
  readonly code?: TableUnavailableCode
  readonly text: string
}

const WRONG_PASSWORD: Explanation = {
  code: 'wrong-password',
  text: '{database} refuses this user and password ({reason}): correct GP_DATABASEURL, or --database.',
}
const WRONG_PGPASSWORD: Explanation = {
  code: 'wrong-password',
  text:
    '{database} refuses this user and password ({reason}): correct PGPASSWORD. With docker compose that is ' +
    'POSTGRES_PASSWORD, which Postgres takes when its volume is made, and never after: put back the one of that time, ' +
    'or change it there with ALTER ROLE.',
}
const NO_PASSWORD: Explanation = {
  code: 'wrong-password',
  text: '{database} requires a password: write it into GP_DATABASEURL, or --database, or set PGPASSWORD.',
}
const NOT_ALLOWED: Explanation = {
  code: 'wrong-password',
  text: '{database} accepts no such connection ({reason}): add it to pg_hba.conf, or correct GP_DATABASEURL, or --database.',
}
const TLS_REQUIRED: Explanation = {
  text: '{database} accepts only encrypted connections ({reason}): set sslmode=require in GP_DATABASEURL, or --database.',
}
const CERTIFICATE_REQUIRED: Explanation = {
  text: '{database} requires a client certificate ({reason}): name its file in sslcert, and that of its key in sslkey.',
}
const UNKNOWN_PARAMETER: Explanation = {
  text:
    'A pooler before {database} does not know a parameter ({reason}): remove it from GP_DATABASEURL, or --database, ' +
    'and from the PG* variables.',
}
const NO_DATABASE: Explanation = {
  code: 'no-database',
  text: 'There is no database {database}: create it, or correct GP_DATABASEURL, or --database.',
}
const NO_PERMISSION: Explanation = {
  code: 'no-permission',
  text:
    'The role of {database} lacks a right ({reason}): grant it SELECT and INSERT on prices, equivocations, ' +
    'network_versions and signed_days, and SELECT, INSERT and UPDATE on networks.',
}
const ROW_SECURITY: Explanation = {
  code: 'no-permission',
  text:
    '{database} may hide rows from this role ({reason}): turn that off with ALTER TABLE … DISABLE ROW LEVEL SECURITY, or ' +
    'connect as the role that owns the tables.',
}
const NOT_MIGRATED: Explanation = {
  code: 'not-migrated',
  text:
    'The tables in {database} are missing or old: run `gossip-price migrate` (from a checkout `npm run migrate`) with a ' +
    'GP_DATABASEURL whose role may create tables.',
}
const UNREACHABLE: Explanation = {
  code: 'unreachable',
  text: '{database} cannot be reached ({reason}): start Postgres, or correct GP_DATABASEURL, or --database.',
}
const NO_ANSWER: Explanation = {
  code: 'unreachable',
  text:
    '{database} does not answer in time ({reason}): look into the log of Postgres, and whether a firewall drops ' +
    'connections; or correct GP_DATABASEURL, or --database.',
}
const DISK_FULL: Explanation = { text: 'The disk of {database} is full: make room on it.' }
const NO_CONNECTION_LEFT: Explanation = {
  text:
    '{database} accepts no more connections ({reason}): end some clients, or raise the limit, which is max_connections of ' +
    'the server, max_client_conn of a pooler, or CONNECTION LIMIT of the role or database. A node needs eight.',
}
const READ_ONLY: Explanation = {
  text:
    '{database} is read-only: let GP_DATABASEURL name the primary server, not a standby, or all of them with ' +
    'target_session_attrs=read-write.',
}
const LOCKED: Explanation = {
  text: 'The tables of {database} are locked by {holder} ({reason}): end that transaction, or the connection with pg_terminate_backend.',
}
const NO_LIST: Explanation = {
  text: '{database} has tables without the list of their migrations ({reason}): restore the whole backup, or wait until it is.',
}
const FOREIGN_TABLE: Explanation = {
  code: 'foreign-table',
  text:
    'Another program has a table in {database} whose name gossip-price needs ({reason}): make a database for gossip-price, ' +
    'with CREATE DATABASE, and name it in GP_DATABASEURL.',
}
const UNKNOWN: Explanation = { text: '{database} failed ({reason}): look into the log of Postgres.' }

const TLS_FILE: Explanation = { text: '{database} cannot be connected to: {reason}.' }
const NO_TLS: Explanation = {
  text:
    '{database} does not encrypt connections ({reason}), and sslmode={sslmode} requires it: turn on ssl in Postgres, or ' +
    'set sslmode=prefer.',
}
const NO_CHANNEL_BINDING: Explanation = {
  text: '{database} offers no channel binding, which channel_binding=require requires: remove that, or name Postgres itself.',
}
const UNKNOWN_AUTHORITY: Explanation = {
  text:
    'The certificate of {database} is signed by no authority {authority} ({reason}): let sslrootcert name the file of ' +
    'its authority, or encrypt without a check by sslmode=require and no sslrootcert.',
}
const OTHER_HOST: Explanation = {
  text:
    'The certificate of {database} is for another host ({reason}): name the host as the certificate does, or set ' +
    'sslmode=verify-ca and, in sslrootcert, the file of its authority.',
}
const EXPIRED: Explanation = {
  text: 'The certificate of {database} is not valid today ({reason}): renew it, or set the clock of this machine.',
}
const TLS_FAILED: Explanation = {
  text: 'TLS with {database} fails ({reason}): check sslmode, sslrootcert, sslcert and sslkey.',
}

/** By SQLSTATE. @see https://www.postgresql.org/docs/18/errcodes-appendix.html */
const BY_CODE: Readonly<Record<string, Explanation>> = {
  '28P01': WRONG_PASSWORD,
  '28000': WRONG_PASSWORD,
  '3D000': NO_DATABASE,
  '42501': NO_PERMISSION,
  '42P01': NOT_MIGRATED,
  '42703': NOT_MIGRATED,
  '42883': NOT_MIGRATED,
  '53100': DISK_FULL,
  '53300': NO_CONNECTION_LEFT,
  '25006': READ_ONLY,
}

/** Postgres has one code for several reasons to accept nobody, and poolers have one for all. */
const BY_TEXT: readonly (readonly [text: RegExp, explanation: Explanation])[] = [
  [/client certificate/i, CERTIFICATE_REQUIRED],
  [/pg_hba\.conf/, NOT_ALLOWED],
  [/startup parameter/i, UNKNOWN_PARAMETER],
  [/authentication failed|no such user/i, WRONG_PASSWORD],
  [/row-level security/i, ROW_SECURITY],
  [/database .*(?:does not exist|not found)|no such database/i, NO_DATABASE],
  [/too many|no more connections|max client/i, NO_CONNECTION_LEFT],
]

/** By the codes of Node and OpenSSL. */
const BY_TLS_CODE: readonly (readonly [code: RegExp, explanation: Explanation])[] = [
  [/^ERR_TLS_CERT_ALTNAME_INVALID$/, OTHER_HOST],
  [/^CERT_(?:HAS_EXPIRED|NOT_YET_VALID)$/, EXPIRED],
  [/SELF_SIGNED|^UNABLE_TO_|^CERT_(?:SIGNATURE_FAILURE|UNTRUSTED)$/, UNKNOWN_AUTHORITY],
]

function explanationOf(error: unknown, reason: string, target: DatabaseTarget): Explanation {
  if (error instanceof TlsFileError) return TLS_FILE
  if (error instanceof MissingPasswordError) return NO_PASSWORD
  if (error instanceof TlsError) {
    if (error.code === 'not-offered') return NO_TLS
    if (error.code === 'unbound') return NO_CHANNEL_BINDING
    const code = codeOf(error.cause)
    return BY_TLS_CODE.find(([pattern]) => pattern.test(code))?.[1] ?? TLS_FAILED
  }
  const wrongPassword = target.isPasswordOfEnvironment ? WRONG_PGPASSWORD : WRONG_PASSWORD
  if (error instanceof DatabaseError) {
    if (requiresTls(error)) return TLS_REQUIRED
    const code = error.code ?? ''
    // The first table that migrations create: it is ours, or they would not have begun.
    if (code === '42P07') return /\bnetworks\b/.test(reason) ? NO_LIST : FOREIGN_TABLE
    const byText = /^(?:08|28|42501|53300|XX000)/.test(code)
      ? BY_TEXT.find(([text]) => text.test(reason))?.[1]
      : undefined
    // Classes 08, connection exception, and 57P, the server starts or ends.
    const found = byText ?? BY_CODE[code] ?? (/^(?:08|57P)/.test(code) ? UNREACHABLE : UNKNOWN)
    return found === WRONG_PASSWORD ? wrongPassword : found
  }
  if (reason.startsWith('SASL')) return wrongPassword
  // The operating system's errors have a code, those of pg itself only a text.
  const isSystemError = error instanceof Error && 'code' in error
  if (/timeout|ETIMEDOUT/i.test(reason)) return NO_ANSWER
  return isSystemError || /connection/i.test(reason) ? UNREACHABLE : UNKNOWN
}
