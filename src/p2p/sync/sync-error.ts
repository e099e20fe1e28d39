import { CodedError } from '../../lib/errors.ts'

export type SyncErrorCode =
  | 'not-connected'
  /** The peer does not speak the protocol, or that of another version or network. */
  | 'not-spoken'
  | 'timeout'
  | 'too-long'
  | 'broken'
  | 'refused'
  /** The response is provably false, and the peer was blamed for it. */
  | 'false'

/** A peer gave no usable response. */
export class SyncError extends CodedError<SyncErrorCode> {
  override readonly name = 'SyncError'
  /** The code, or more precisely which refusal or offence; a label of metrics. */
  readonly reason: string

  constructor(code: SyncErrorCode, message: string = code, options: { readonly reason?: string } & ErrorOptions = {}) {
    super(code, message, options)
    this.reason = options.reason ?? code
  }
}

export function createTimeoutError(ms: number, reason = 'timeout'): SyncError {
  return new SyncError('timeout', `timeout after ${ms / 1_000} s`, { reason })
}
