import { CodedError } from '../../lib/errors.ts'

/** The error code for a peer that doesn't support the protocol, or that uses a different protocol version or network. */
export const INCOMPATIBLE_PEER = 'not-spoken'

/** All of these codes except `invalid-response` are also metric label values, so they must not be renamed. */
export type SyncErrorCode =
  | 'not-connected'
  | typeof INCOMPATIBLE_PEER
  | 'timeout'
  /** A message exceeded the size limit. */
  | 'too-long'
  /** The stream failed for any other reason. */
  | 'broken'
  /** One side declined to continue, for example because it is overloaded or stopping. */
  | 'refused'
  /** The response is provably invalid, and the peer has been penalized for it. */
  | 'invalid-response'

/** A request to a peer didn't produce a usable response. */
export class SyncError extends CodedError<SyncErrorCode> {
  override readonly name = 'SyncError'
  /** The specific refusal or violation if there is one, and otherwise the same as `code`. It is used as a metric label. */
  readonly reason: string

  constructor(code: SyncErrorCode, message: string = code, options: { readonly reason?: string } & ErrorOptions = {}) {
    super(code, message, options)
    this.reason = options.reason ?? code
  }
}

export function createTimeoutError(timeoutMs: number, reason = 'timeout'): SyncError {
  return new SyncError('timeout', `timed out after ${timeoutMs / 1_000} s`, { reason })
}

/** Whether a single message was too long. The code `too-long` also covers messages that were only too long together. */
export function isOversizedMessage(error: unknown): boolean {
  return error instanceof SyncError && error.cause instanceof Error && error.cause.name === 'InvalidDataLengthError'
}
