import { CodedError } from '../../lib/errors.ts'

type ConnectErrorCode =
  /** The server requires a password, but none is configured. */
  | 'missing-password'
  /** The file in `sslrootcert`, `sslcert` or `sslkey` is missing or invalid. */
  | 'invalid-tls-file'
  | 'tls-not-supported'
  /** The error's `cause` is Node's original TLS error. */
  | 'tls-handshake-failed'
  | 'no-channel-binding'
  /** The server has not completed a method that `require_auth` allows. */
  | 'forbidden-authentication'
  /** The server asks for a method that `pg` doesn't implement. */
  | 'unsupported-authentication'
  | 'lookup-timeout'

/**
 * A failure to connect to Postgres that this client detected, as opposed to one that the server reported. Code outside this folder
 * never sees this error, because `toUnavailableError` converts it into a message for the operator.
 */
export class ConnectError extends CodedError<ConnectErrorCode> {
  override readonly name = 'ConnectError'
}

const TLS_NEGOTIATION_CODES: ReadonlySet<ConnectErrorCode> = new Set([
  'tls-not-supported',
  'tls-handshake-failed',
  'no-channel-binding',
])

/** Whether the client and the server could not agree on how to encrypt the connection. */
export function isTlsNegotiationError(error: unknown): boolean {
  return error instanceof ConnectError && TLS_NEGOTIATION_CODES.has(error.code)
}
