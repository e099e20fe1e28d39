import { UpstreamError } from '../../lib/errors.ts'
import type { Address } from '../../protocol/address.ts'
import type { DataToSign } from '../../protocol/eip712.ts'
import { fromHex } from '../../protocol/hex.ts'
import type { Secp256k1 } from '../../protocol/signature.ts'
import type { Signature } from '../../protocol/statement.ts'
import type { PrivateKey } from './keystore.ts'

/** Signs EIP-712 typed data with a node's key, whether the key is in this process or on a remote signer. */
export interface TypedDataSigner {
  readonly address: Address
  /**
   * Whether the key is on a remote signer. A signature can then exist outside this process as soon as it is requested, so the caller
   * must record on disk what it is about to sign before it calls {@link sign}.
   */
  readonly isRemote: boolean
  /**
   * @param options.retryForMs - how long to keep retrying failed requests. By default, they aren't retried
   * @returns a signature by {@link address}, in canonical form
   * @throws {SigningError} if a remote signer fails
   */
  sign(data: DataToSign, options?: { readonly retryForMs?: number }): Promise<Signature>
  /** Returns why the last request failed, or undefined if it succeeded or there hasn't been one. The HTTP API publishes it. */
  getFailureReason(): string | undefined
  /** Aborts all pending requests. */
  stop(): void
}

/** These codes are also label values of the metric `gp_remote_signer_seconds`. */
export type SigningErrorCode =
  | 'timeout'
  | 'unreachable'
  | 'http-status'
  | 'unexpected-shape'
  | 'error-answer'
  | 'wrong-signature'

/** A remote signer didn't return a valid signature. The message is meant for operators, and never contains a secret. */
export class SigningError extends UpstreamError<SigningErrorCode> {
  override readonly name = 'SigningError'
}

/** Creates a signer for a private key that this process holds. */
export function createLocalSigner(curve: Pick<Secp256k1, 'sign'>, key: PrivateKey): TypedDataSigner {
  return {
    address: key.address,
    isRemote: false,
    sign: async ({ digest }) => curve.sign(fromHex(digest), key.privateKey.reveal()),
    getFailureReason: () => undefined,
    stop: () => undefined,
  }
}
