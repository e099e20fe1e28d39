import { CodedError } from '../lib/errors.ts'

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

/** A key cannot be read or written. The message is for an operator and holds no secret. */
export class KeyError extends CodedError<KeyErrorCode> {
  override readonly name = 'KeyError'
}
