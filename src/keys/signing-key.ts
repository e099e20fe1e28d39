import { quoteForShell } from '../lib/files.ts'
import type { Logger } from '../lib/logger.ts'
import type { SecretValue } from '../lib/secret-value.ts'
import { KeyError } from './key-error.ts'
import { type KeyFiles, isFileExistsError, getKeyFiles, readKeyFiles, writeKeyFiles } from './key-files.ts'
import { type PrivateKey, generatePrivateKey, toPrivateKey } from './keystore.ts'

/** The key that a node signs with. */
export interface SigningKey extends PrivateKey {
  /** Whether this call generated it: then nothing can have been signed with it before. */
  readonly isNew: boolean
  /** Its keystore; undefined when the key comes from the environment. */
  readonly file: string | undefined
}

/** Where the signing key is. */
export type SigningKeySource =
  | { readonly kind: 'private-key'; readonly privateKey: SecretValue<Uint8Array> }
  | ({ readonly kind: 'key-file' } & KeyFiles)
  | { readonly kind: 'data-dir'; readonly directory: string }

/** @returns undefined when there is no key at `source` */
export async function findSigningKey(source: SigningKeySource, logger: Logger): Promise<SigningKey | undefined> {
  if (source.kind === 'private-key') return { ...toPrivateKey(source.privateKey), isNew: false, file: undefined }
  const files = source.kind === 'key-file' ? source : getKeyFiles(source.directory)
  const key = await readKeyFiles(files, logger)
  return key && { ...key, isNew: false, file: files.file }
}

/**
 * Finds the signing key. In a data directory without one, it generates one.
 *
 * @throws {KeyError} whose message says what to do
 */
export async function loadSigningKey(source: SigningKeySource, logger: Logger): Promise<SigningKey> {
  const found = await findSigningKey(source, logger)
  if (found !== undefined) return found
  if (source.kind !== 'data-dir') throw new KeyError('unreadable', describeMissingKey(source))
  const files = getKeyFiles(source.directory)
  const key = generatePrivateKey()
  try {
    // The password is stored next to the keystore: an expensive derivation would protect nothing.
    await writeKeyFiles(files, { privateKey: key.privateKey, cost: 'light' }, logger)
  } catch (error) {
    // Another process may have generated one at the same time.
    const other = isFileExistsError(error) ? await findSigningKey(source, logger) : undefined
    if (other === undefined) throw error
    return other
  }
  logger.info(`generated a signing key in ${files.file}: keep a backup of it and of its password`, {
    address: key.address,
  })
  return { ...key, isNew: true, file: files.file }
}

/** Says what to do where no key was found. */
export function describeMissingKey(source: SigningKeySource): string {
  if (source.kind === 'private-key') return 'GP_PRIVATEKEY is empty'
  if (source.kind === 'data-dir') {
    const { file } = getKeyFiles(source.directory)
    return `${file} does not exist: gossip-price keys new generates a key, and so does the first start of a node`
  }
  const [file, passwordFile] = [source.file, source.passwordFile].map(quoteForShell)
  return `${source.file} does not exist: gossip-price keys new --out ${file} --password-file ${passwordFile} creates it`
}
