import { existsSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import {
  type ConnectionOptions,
  type SecureContext,
  type SecureContextOptions,
  createSecureContext,
  getCACertificates,
} from 'node:tls'
import type { ConnectionSettings } from '../../lib/connection-string.ts'
import { validateClientCertificate } from '../../lib/client-certificate.ts'
import { getErrorCode } from '../../lib/errors.ts'
import { TextFileError } from '../../lib/decode-text.ts'
import { quoteForShell, readTextFileLeniently } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'
import type { DatabaseServer, DatabaseTarget } from './database-target.ts'

/** libpq ignores a password file that others can read. */
const OTHERS = 0o077

/** The password that a file has for a server, as `HOST:PORT:DATABASE:USER:PASSWORD`; undefined when none has one. */
export async function findPasswordInFile(
  logger: Logger,
  { host, port }: DatabaseServer,
  { user, database, settings }: DatabaseTarget,
): Promise<string | undefined> {
  const file = settings['passfile'] ?? findPathInHome('.pgpass')
  if (file === undefined) return undefined
  const expected = [host.startsWith('/') ? 'localhost' : host, String(port), database, user]
  for (const line of await readPrivateLines(logger, file)) {
    // A backslash takes a colon, or itself, into a field.
    const fields = [...line.matchAll(/((?:[^\\:]|\\.)*)(?::|$)/g)].map(([, field = '']) =>
      field.replace(/\\(.)/g, '$1'),
    )
    if (expected.every((value, index) => fields[index] === '*' || fields[index] === value))
      return fields[expected.length]
  }
  return undefined
}

/** Undefined for a user without a home directory, as containers may have. */
function findPathInHome(...path: readonly string[]): string | undefined {
  try {
    return join(homedir(), ...path)
  } catch {
    return undefined
  }
}

async function readPrivateLines(logger: Logger, file: string): Promise<readonly string[]> {
  try {
    const stats = await stat(file)
    // /dev/null stands for no passwords.
    if (!stats.isFile()) return []
    if (process.platform !== 'win32' && (stats.mode & OTHERS) !== 0) {
      warnOnce(logger, `${file} is ignored, since others may read it: chmod 600 ${quoteForShell(file)}`)
      return []
    }
    const lines = readTextFileLeniently(file).split('\n')
    return lines.filter((line) => line !== '' && !line.startsWith('#'))
  } catch (error) {
    if (error instanceof TextFileError) warnOnce(logger, error.message)
    return []
  }
}

/** A file that a parameter of the connection string names cannot be used. */
export class TlsFileError extends Error {
  override readonly name = 'TlsFileError'
}

/**
 * What `sslmode`, `sslrootcert`, `sslcert` and `sslkey` mean to libpq: without a file of authorities `require` accepts
 * every certificate; with one it is `verify-ca`. Where libpq would refuse to verify without that file, certificates of
 * public authorities are accepted, for the name of the host only.
 *
 * @throws {TlsFileError}
 */
export function createTlsOptions(logger: Logger, settings: ConnectionSettings): ConnectionOptions {
  const { sslmode = 'prefer', sslrootcert } = settings
  const own = loadClientCertificate(logger, settings)
  if (sslrootcert === 'system') return { secureContext: getSystemContext(own) }
  const isVerified = sslmode.startsWith('verify-')
  if (!isVerified && sslmode !== 'require') return { ...own, rejectUnauthorized: false }
  if (isVerified && sslrootcert !== undefined && !existsSync(sslrootcert)) {
    throw new TlsFileError(
      `there is no file ${sslrootcert}, which sslrootcert names: correct it, or write sslrootcert=system for the ` +
        'authorities that this machine trusts',
    )
  }
  const ca = readSetting(logger, settings, 'sslrootcert', 'root.crt')
  if (ca === undefined) return { ...own, rejectUnauthorized: isVerified }
  if (!ca.includes('-----BEGIN ')) {
    const file = sslrootcert ?? findPathInHome('.postgresql', 'root.crt')
    throw new TlsFileError(`${file}, the file of sslrootcert, holds no certificate in PEM format`)
  }
  return { ...own, ca, ...(sslmode !== 'verify-full' && { checkServerIdentity: () => undefined }) }
}

function loadClientCertificate(logger: Logger, settings: ConnectionSettings): SecureContextOptions {
  try {
    const cert = readSetting(logger, settings, 'sslcert', 'postgresql.crt')
    if (cert === undefined) return {}
    const key = readSetting(logger, settings, 'sslkey', 'postgresql.key')
    if (key === undefined)
      throw new TlsFileError('there is a client certificate, and no key for it: name the file of its key in sslkey')
    const own = { cert, key, passphrase: settings['sslpassword'] }
    const fault = validateClientCertificate(own)?.error
    if (fault === undefined) return own
    throw new TlsFileError(
      `the client certificate is not usable, because ${fault}: check sslcert, sslkey and sslpassword`,
    )
  } catch (error) {
    const isNamed = settings['sslcert'] !== undefined || settings['sslkey'] !== undefined
    if (isNamed || !(error instanceof TlsFileError)) throw error
    // Few servers ask for one, and those say so.
    warnOnce(logger, `the client certificate in ~/.postgresql is not used: ${error.message}`)
    return {}
  }
}

/** The text of the file that a parameter names, or of libpq's default; undefined where there is none. */
function readSetting(
  logger: Logger,
  settings: ConnectionSettings,
  name: string,
  defaultName: string,
): string | undefined {
  const named = settings[name]
  const path = named ?? findPathInHome('.postgresql', defaultName)
  if (path === undefined) return undefined
  try {
    return readTextFileLeniently(path)
  } catch (cause) {
    // The home directory may be that of another user, as after `su`.
    if (named === undefined && !existsSync(path)) return undefined
    if (getErrorCode(cause) !== 'ENOENT') {
      const reason = cause instanceof TextFileError ? cause.reason : getErrorCode(cause)
      const where = named === undefined ? path : `${path}, which ${name} names,`
      throw new TlsFileError(`${where} cannot be read (${reason})`, { cause })
    }
    warnOnce(logger, `there is no file ${path}, which ${name} names: it is ignored`)
    return undefined
  }
}

const systemContexts = new Map<string, SecureContext>()

/** Reading hundreds of certificates takes a tenth of a second, too long for each connection. */
function getSystemContext(own: SecureContextOptions): SecureContext {
  const key = JSON.stringify([own.cert, own.key])
  const context =
    systemContexts.get(key) ??
    createSecureContext({ ...own, ca: [...getCACertificates('default'), ...getCACertificates('system')] })
  systemContexts.set(key, context)
  return context
}

const warnings = new Set<string>()

/** Each new connection would find the same again. */
function warnOnce(logger: Logger, message: string): void {
  if (warnings.has(message)) return
  warnings.add(message)
  logger.warn(message)
}
