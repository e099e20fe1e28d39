import { CodedError } from '../../lib/errors.ts'

export type KeyErrorCode =
  | 'unreadable'
  | 'unwritable'
  | 'exists'
  | 'no-password'
  | 'not-a-keystore'
  | 'wrong-password'
  | 'damaged'
  | 'not-a-key'
  | 'no-remote-key'

/** A key can't be read or written. The message is meant for operators, and never contains a secret. */
export class KeyError extends CodedError<KeyErrorCode> {
  override readonly name = 'KeyError'
}
