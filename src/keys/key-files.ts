import { randomBytes, randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { link, mkdir, rename, stat, unlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { getErrorCode } from '../lib/errors.ts'
import { TextFileError, decodeText } from '../lib/decode-text.ts'
import { quoteForShell, readFileBytes, syncToDisk, ignoreMissingFile } from '../lib/files.ts'
import type { Logger } from '../lib/logger.ts'
import { SecretValue } from '../lib/secret-value.ts'
import { getFirstLine } from '../lib/text.ts'
import { KeyError } from './key-error.ts'
import { type KeystoreCost, type PrivateKey, decryptKeystore, encryptKeystore } from './keystore.ts'

/** A keystore, and the file whose first line is its password. */
export interface KeyFiles {
  readonly file: string
  readonly passwordFile: string
}

/**
 * Opens a keystore with the password in its password file.
 *
 * @returns undefined when the keystore does not exist
 * @throws {KeyError} `no-password`, and what reading and decrypting can throw
 */
export async function readKeyFiles({ file, passwordFile }: KeyFiles, logger: Logger): Promise<PrivateKey | undefined> {
  const keystore = await readPrivateFile(file, logger)
  if (keystore === undefined) return undefined
  const text = decodeText(keystore, file)
  const password = await readPassword({ file, passwordFile }, logger)
  for (const candidate of possiblePasswords(password)) {
    try {
      return await decryptKeystore(text, new SecretValue(candidate), file)
    } catch (error) {
      if (!(error instanceof KeyError) || error.code !== 'wrong-password') throw error
    }
  }
  const isEmpty = getFirstLine(decodeText(password, passwordFile)) === ''
  const which = isEmpty ? `the first line of ${passwordFile} is empty: an empty password` : 'the password'
  throw new KeyError('wrong-password', `${which} does not open ${file}, or the file is damaged`)
}

/**
 * Writes a key into a new keystore. Without a password file, a random password is written first, so that there is never
 * a keystore without its password.
 *
 * @throws {KeyError} `exists` when the keystore exists, which is then left as it is
 */
export async function writeKeyFiles(
  { file, passwordFile }: KeyFiles,
  { privateKey, cost }: { readonly privateKey: SecretValue<Uint8Array>; readonly cost: KeystoreCost },
  logger: Logger,
): Promise<void> {
  if (existsSync(file)) throw new KeyError('exists', `${file} exists already`)
  // Another process may write one at the same time.
  if (!existsSync(passwordFile)) {
    await createPrivateFile(passwordFile, `${randomBytes(24).toString('hex')}\n`).catch((error: unknown) => {
      if (!isFileExistsError(error)) throw error
    })
  }
  const password = getFirstLine(decodeText(await readPassword({ file, passwordFile }, logger), passwordFile))
  // An empty one is accepted for keystores of other programs only.
  if (password === '') {
    const message = `the first line of ${passwordFile} is empty: put a password there, or delete the file to have one generated`
    throw new KeyError('no-password', message)
  }
  await createPrivateFile(file, await encryptKeystore(privateKey, { password: new SecretValue(password), cost }))
}

/** @throws {KeyError} `no-password`, `unreadable` */
async function readPassword({ file, passwordFile }: KeyFiles, logger: Logger): Promise<Uint8Array> {
  const password = await readPrivateFile(passwordFile, logger)
  if (password !== undefined) return password
  throw new KeyError('no-password', `${passwordFile} does not exist: put the password of ${file} there`)
}

/**
 * The passwords that a password file can mean, the most likely first. Some wallets normalise what is typed and others do
 * not, and `echo` of Windows adds a space.
 */
function possiblePasswords(bytes: Uint8Array): ReadonlySet<string> {
  // Release 0.1 decoded every password file as UTF-8, so its keystores may be encrypted with that reading.
  const asUtf8 = getFirstLine(Buffer.from(bytes).toString())
  let line = asUtf8
  try {
    line = getFirstLine(decodeText(bytes, ''))
  } catch (error) {
    if (!(error instanceof TextFileError)) throw error
  }
  return new Set([line, line.normalize('NFKC'), line.trim(), asUtf8])
}

/**
 * Creates a file that only its owner can read: completely or not at all, and on disk when this resolves. When several
 * processes create the same file at once, one of them succeeds.
 *
 * @throws {KeyError} `exists` when the file exists, which is then left as it is; `unwritable`
 */
export async function createPrivateFile(file: string, content: string | Uint8Array): Promise<void> {
  const temporary = `${file}.${randomUUID()}.tmp`
  try {
    await mkdir(dirname(file), { recursive: true })
    await writeFile(temporary, content, { flag: 'wx', mode: 0o600, flush: true })
    await renameToNew(temporary, file)
    await syncToDisk(dirname(file))
  } catch (error) {
    if (getErrorCode(error) === 'EEXIST') throw new KeyError('exists', `${file} exists already`, { cause: error })
    const advice = 'see that this user may write there, and that its disk has space'
    throw new KeyError('unwritable', `cannot write ${file} (${getErrorCode(error)}): ${advice}`, { cause: error })
  }
}

/** A hard link fails when the name is taken, which a rename does not; some file systems have no hard links. */
async function renameToNew(from: string, to: string): Promise<void> {
  try {
    await link(from, to)
  } catch (error) {
    if (getErrorCode(error) === 'EEXIST' || existsSync(to)) throw error
    await rename(from, to)
  } finally {
    await unlink(from).catch(ignoreMissingFile)
  }
}

/**
 * Reads a file that only its owner should be able to read; logs a warning when others can read it too.
 *
 * @returns undefined when it does not exist
 * @throws {KeyError} `unreadable`
 */
export async function readPrivateFile(file: string, logger: Logger): Promise<Uint8Array | undefined> {
  try {
    const bytes = readFileBytes(file)
    const { mode } = await stat(file)
    // Windows has no such bits and reports all of them as set.
    if (process.platform !== 'win32' && (mode & 0o044) !== 0) {
      logger.warn(`other users of this machine can read ${file}: run chmod 600 ${quoteForShell(file)}`)
    }
    return bytes
  } catch (cause) {
    if (getErrorCode(cause) === 'ENOENT') return undefined
    const reason = cause instanceof TextFileError ? cause.reason : getErrorCode(cause)
    throw new KeyError('unreadable', `cannot read ${file} (${reason}): see that this user may read it`, { cause })
  }
}

export function isFileExistsError(error: unknown): boolean {
  return error instanceof KeyError && error.code === 'exists'
}

/** Where the signing key of a data directory is. */
export function getKeyFiles(directory: string): KeyFiles {
  return { file: join(directory, 'signing-key.json'), passwordFile: join(directory, 'signing-key.password') }
}
