import { CodedError } from '../../lib/errors.ts'

export type ProofFileErrorCode =
  /** A file can't be checked, because it is not a proof. The message says what it is instead, and what to do. */
  | 'not-a-proof'
  /** A file can't be checked, because the reader's fingerprint is not in any member list that is at hand. It may be genuine. */
  | 'unconfirmed-pin'
  /** A file was not created, because it would not pass verification. */
  | 'would-be-invalid'

/**
 * A proof file can't be checked or created. This is not a verdict: a file that is a proof, but fails verification, causes an
 * `InvalidDataError` instead. The message can follow a colon.
 */
export class ProofFileError extends CodedError<ProofFileErrorCode> {
  override readonly name = 'ProofFileError'
}

export function isUnconfirmedPinError(error: unknown): error is ProofFileError {
  return error instanceof ProofFileError && error.code === 'unconfirmed-pin'
}

export function isNotAProofError(error: unknown): error is ProofFileError {
  return error instanceof ProofFileError && error.code === 'not-a-proof'
}
