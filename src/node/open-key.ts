import { openRemoteSigner } from '../keys/remote-signer.ts'
import { loadSigningKey } from '../keys/signing-key.ts'
import { type TypedDataSigner, createLocalSigner } from '../keys/typed-data-signer.ts'
import type { NodeContext } from './components.ts'

/** How long the start waits for a remote signer whose address is not configured, milliseconds. */
const START_MS = 30_000

export interface OpenedKey {
  readonly key: TypedDataSigner
  /** Whether it was generated now, so that nothing can have been signed with it before. */
  readonly isNew: boolean
  /** Its keystore, where that is in the data directory; files that the operator named are never changed. */
  readonly ownKeystore: string | undefined
}

/** Opens the key that a node signs with, in this process or in a remote signer. */
export async function openKey(context: NodeContext): Promise<OpenedKey> {
  const { curve } = context
  const source = context.config.keySource
  const logger = context.logger.child('keys')
  if (source.kind === 'remote-signer') {
    logger.info(`the signing key is in the remote signer ${source.url.reveal().host}`)
    const key = await openRemoteSigner({ ...context, logger }, source, { curve, retryForMs: START_MS })
    return { key, isNew: false, ownKeystore: undefined }
  }
  const { isNew, file, ...key } = await loadSigningKey(source, logger)
  return { key: createLocalSigner(curve, key), isNew, ownKeystore: source.kind === 'data-dir' ? file : undefined }
}
