import { CodedError } from '../lib/errors.ts'
import type { Address } from '../protocol/address.ts'
import type { DataToSign } from '../protocol/eip712.ts'
import { fromHex } from '../protocol/hex.ts'
import type { Secp256k1 } from '../protocol/signature.ts'
import type { Signature } from '../protocol/statement.ts'
import type { PrivateKey } from './keystore.ts'

/** Signs EIP-712 typed data with the key of a node, wherever the key is. */
export interface TypedDataSigner {
  readonly address: Address
  /** Whether requests leave this process. What they are about must then be on disk before. */
  readonly isRemote: boolean
  /**
   * @param options - `retryForMs`: how long failed requests are repeated, milliseconds. @default they are not
   * @returns the signature, which is by {@link address} and in the only valid form
   * @throws {SigningError}
   */
  sign(data: DataToSign, options?: { readonly retryForMs?: number }): Promise<Signature>
  /** Why there are no signatures now; undefined when there are, as far as is known. */
  getFailureReason(): string | undefined
  /** Ends all requests. */
  stop(): void
}

export type SigningErrorCode =
  | 'timeout'
  | 'unreachable'
  | 'http-status'
  | 'unexpected-shape'
  | 'error-answer'
  | 'wrong-signature'

/** A key outside this process gave no valid signature. The message is for an operator and holds no secret. */
export class SigningError extends CodedError<SigningErrorCode> {
  override readonly name = 'SigningError'
}

/** Signs in this process. */
export function createLocalSigner(curve: Pick<Secp256k1, 'sign'>, key: PrivateKey): TypedDataSigner {
  return {
    address: key.address,
    isRemote: false,
    sign: async ({ digest }) => curve.sign(fromHex(digest), key.privateKey.reveal()),
    getFailureReason: () => undefined,
    stop: () => undefined,
  }
}
