import { InvalidDataError } from '../../lib/errors.ts'

export type UnverifiedTimestampCode =
  /** The timestamp's signature is valid, but its certificates don't lead to any trust anchor. */
  | 'unknown-authority'
  /** The timestamp's signature is valid, but a certificate breaks a rule of RFC 5280 or RFC 3161. */
  | 'invalid-chain'
  /** The timestamp or one of its certificates uses an algorithm that this program can't verify. */
  | 'unsupported-algorithm'
  /** Too few trusted signers signed the timestamped record. The network may have had different signers on that day. */
  | 'untrusted-signers'

/**
 * A timestamp can't be accepted, although nothing shows that it is corrupt. Someone who trusts other authorities or signers, or
 * who uses other software, may accept it. A corrupt or forged timestamp causes a plain {@link InvalidDataError} instead.
 */
export class UnverifiedTimestampError extends InvalidDataError<UnverifiedTimestampCode> {
  constructor(code: UnverifiedTimestampCode, message: string) {
    super(message, { code })
  }
}

/** Returns whether a timestamp would be worth checking again with another trust anchor. */
export function isUnknownAuthorityError(error: unknown): boolean {
  return error instanceof UnverifiedTimestampError && error.code === 'unknown-authority'
}

export function isUnsupportedAlgorithmError(error: unknown): error is UnverifiedTimestampError {
  return error instanceof UnverifiedTimestampError && error.code === 'unsupported-algorithm'
}
