import { DatabaseError } from 'pg'
import { type TableUnavailableCode, TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { CodedError, getErrorCode } from '../../lib/errors.ts'
import { TlsFileError } from './credentials.ts'
import { describeDatabase, resolveDatabaseTarget } from './database-target.ts'

/** The server and this client do not agree about TLS; when the handshake failed, the cause is Node's error. */
export class TlsError extends CodedError<'not-offered' | 'failed' | 'unbound'> {
  override readonly name = 'TlsError'
}

/** The server requires a password, and none is known. */
export class MissingPasswordError extends Error {
  override readonly name = 'MissingPasswordError'
}

/** Whether a server accepts only encrypted connections; poolers and managed services say so in different ways. */
export function requiresTls({ message }: DatabaseError): boolean {
  return /no encryption|\b(?:SSL|TLS)\b.*\brequired|insecure/i.test(message)
}

/** The schema is not the one this version writes, and this role cannot change that. */
export function createNotMigratedError(url: string, options?: ErrorOptions): TableUnavailableError {
  const message =
    `The tables in ${describeDatabase(url)} are missing or old: run \`gossip-price migrate\` (from a checkout ` +
    '`npm run migrate`) with a GP_DATABASEURL whose role may create tables.'
  return new TableUnavailableError('not-migrated', message, options)
}

/** Another program uses names that the tables of this one need. */
export function createForeignTableError(url: string, names: string): TableUnavailableError {
  const message =
    `Another program has a table in ${describeDatabase(url)} whose name gossip-price needs (${names}): make a database for ` +
    'gossip-price, with CREATE DATABASE, and name it in GP_DATABASEURL.'
  return new TableUnavailableError('foreign-table', message)
}

/**
 * Why the database cannot be asked now, as a sentence for an operator.
 *
 * @param error - what `pg` or this folder threw
 * @param url - connection string of the database
 * @param holder - the connection whose lock was waited for
 */
export function toUnavailableError(error: unknown, url: string, holder?: string): TableUnavailableError {
  if (error instanceof TableUnavailableError) return error
  const found = explanationsOf(error, url, holder).find(({ when }) => when)
  const text = found?.text ?? `${describeDatabase(url)} failed (${getReason(error)}): look into the log of Postgres.`
  return new TableUnavailableError(found?.code ?? 'other', text, { cause: error })
}

/** What the server or the operating system said. */
function getReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  // Several addresses of one host that all fail come as one error without a message.
  if (error.message === '') return getErrorCode(error)
  // What follows in an error of TLS is advice on how to run Node.
  return error instanceof TlsError ? (error.message.split(/[;\n]/)[0] ?? '') : error.message
}

interface Explanation {
  readonly when: boolean
  readonly code?: TableUnavailableCode
  readonly text: string
}

const OF_PGPASSWORD =
  'PGPASSWORD. With docker compose that is POSTGRES_PASSWORD, which Postgres takes when its volume is made, and never after: ' +
  'put back the one of that time, or change it there with ALTER ROLE'

/** The first one that applies counts. */
function explanationsOf(error: unknown, url: string, holder: string | undefined): readonly Explanation[] {
  const database = describeDatabase(url)
  const { settings, isPasswordFromEnvironment: isPasswordOfEnvironment } = resolveDatabaseTarget(url)
  const { sslmode = 'verify-full', sslrootcert = 'system' } = settings
  const authority = sslrootcert === 'system' ? 'that is known' : `of ${sslrootcert}`
  const password = isPasswordOfEnvironment ? OF_PGPASSWORD : 'GP_DATABASEURL, or --database'
  const reason = getReason(error)
  // SQLSTATE: https://www.postgresql.org/docs/18/errcodes-appendix.html
  const state = error instanceof DatabaseError ? (error.code ?? 'XX000') : ''
  // The reason where the state says too little: Postgres has one for several refusals, and poolers have one for all.
  const refusal = /^(?:08|28|42501|53300|XX000)/.test(state) ? reason : ''
  // Why TLS failed: a code of TlsError, or of Node and OpenSSL.
  const tls = error instanceof TlsError ? getErrorCode(error.code === 'failed' ? error.cause : error) : ''
  return [
    {
      when: holder !== undefined,
      text: `The tables of ${database} are locked by ${holder} (${reason}): end that transaction, or the connection with pg_terminate_backend.`,
    },
    { when: error instanceof TlsFileError, text: `${database} cannot be connected to: ${reason}.` },
    {
      when: error instanceof MissingPasswordError,
      code: 'wrong-password',
      text: `${database} requires a password: write it into GP_DATABASEURL, or --database, or set PGPASSWORD.`,
    },
    {
      when: tls === 'not-offered',
      text:
        `${database} does not encrypt connections (${reason}), and sslmode=${sslmode} requires it: turn on ssl in Postgres, or ` +
        'set sslmode=prefer.',
    },
    {
      when: tls === 'unbound',
      text: `${database} offers no channel binding, which channel_binding=require requires: remove that, or name Postgres itself.`,
    },
    {
      when: tls === 'ERR_TLS_CERT_ALTNAME_INVALID',
      text:
        `The certificate of ${database} is for another host (${reason}): name the host as the certificate does, or set ` +
        'sslmode=verify-ca and, in sslrootcert, the file of its authority.',
    },
    {
      when: /^CERT_(?:HAS_EXPIRED|NOT_YET_VALID)$/.test(tls),
      text: `The certificate of ${database} is not valid today (${reason}): renew it, or set the clock of this machine.`,
    },
    {
      when: /SELF_SIGNED|^UNABLE_TO_|^CERT_(?:SIGNATURE_FAILURE|UNTRUSTED)$/.test(tls),
      text:
        `The certificate of ${database} is signed by no authority ${authority} (${reason}): let sslrootcert name the file of ` +
        'its authority, or encrypt without a check by sslmode=require and no sslrootcert.',
    },
    {
      when: error instanceof TlsError,
      text: `TLS with ${database} fails (${reason}): check sslmode, sslrootcert, sslcert and sslkey.`,
    },
    {
      when: error instanceof DatabaseError && requiresTls(error),
      text: `${database} accepts only encrypted connections (${reason}): set sslmode=require in GP_DATABASEURL, or --database.`,
    },
    {
      when: /client certificate/i.test(refusal),
      text: `${database} requires a client certificate (${reason}): name its file in sslcert, and that of its key in sslkey.`,
    },
    {
      when: refusal.includes('pg_hba.conf'),
      code: 'wrong-password',
      text: `${database} accepts no such connection (${reason}): add it to pg_hba.conf, or correct GP_DATABASEURL, or --database.`,
    },
    {
      when: /startup parameter/i.test(refusal),
      text:
        `A pooler before ${database} does not know a parameter (${reason}): remove it from GP_DATABASEURL, or --database, ` +
        'and from the PG* variables.',
    },
    {
      when: /row-level security/i.test(refusal),
      code: 'no-permission',
      text:
        `${database} may hide rows from this role (${reason}): turn that off with ALTER TABLE … DISABLE ROW LEVEL SECURITY, or ` +
        'connect as the role that owns the tables.',
    },
    {
      when: state === '3D000' || /database .*(?:does not exist|not found)|no such database/i.test(refusal),
      code: 'no-database',
      text: `There is no database ${database}: create it, or correct GP_DATABASEURL, or --database.`,
    },
    {
      when: state === '53300' || /too many|no more connections|max client/i.test(refusal),
      text:
        `${database} accepts no more connections (${reason}): end some clients, or raise the limit, which is max_connections of ` +
        'the server, max_client_conn of a pooler, or CONNECTION LIMIT of the role or database. A node needs eight.',
    },
    {
      when: state.startsWith('28') || /^SASL|authentication failed|no such user/i.test(reason),
      code: 'wrong-password',
      text: `${database} refuses this user and password (${reason}): correct ${password}.`,
    },
    {
      when: state === '42501',
      code: 'no-permission',
      text:
        `The role of ${database} lacks a right (${reason}): grant it SELECT and INSERT on prices, equivocations, ` +
        'network_versions, signed_days and day_stamps, and SELECT, INSERT and UPDATE on networks and signer_quiet_periods.',
    },
    {
      when: ['42P01', '42703', '42883'].includes(state),
      code: 'not-migrated',
      text: createNotMigratedError(url).message,
    },
    // The first table that migrations create: it is ours, or they would not have begun.
    {
      when: state === '42P07' && /\bnetworks\b/.test(reason),
      text: `${database} has tables without the list of their migrations (${reason}): restore the whole backup, or wait until it is.`,
    },
    { when: state === '42P07', code: 'foreign-table', text: createForeignTableError(url, reason).message },
    { when: state === '53100', text: `The disk of ${database} is full: make room on it.` },
    {
      when: state === '25006',
      text:
        `${database} is read-only: let GP_DATABASEURL name the primary server, not a standby, or all of them with ` +
        'target_session_attrs=read-write.',
    },
    {
      when: state === '' && /timeout|ETIMEDOUT/i.test(reason),
      code: 'unreachable',
      text:
        `${database} does not answer in time (${reason}): look into the log of Postgres, and whether a firewall drops ` +
        'connections; or correct GP_DATABASEURL, or --database.',
    },
    // The operating system's errors have a code, those of pg only a text. 08: connection exception; 57P: the server starts or ends.
    {
      when: state === '' ? 'code' in Object(error) || /connection/i.test(reason) : /^(?:08|57P)/.test(state),
      code: 'unreachable',
      text: `${database} cannot be reached (${reason}): start Postgres, or correct GP_DATABASEURL, or --database.`,
    },
  ]
}
