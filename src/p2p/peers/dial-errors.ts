import { CodedError, getErrorCode, getErrorMessage } from '../../lib/errors.ts'

/** Explanations for operators, by error code. The codes are label values of the metric `gp_dials_total`. */
const REASONS = {
  self: 'it is this node itself',
  refused: 'connection refused',
  'no-answer': 'the connection timed out',
  'unknown-name': 'its host name does not resolve',
  unreachable: 'there is no route to the host',
  'no-web-socket':
    'the WebSocket connection failed: check that a server is listening, that its certificate is trusted, and that any proxy in front of it forwards WebSockets',
  handshake:
    'the handshake failed: it is not a gossip-price node, uses a different GP_NETWORKKEY, or is too busy to respond',
  'not-allowed': 'it is not listed in GP_ALLOWPEERS',
} as const

type DialErrorCode = keyof typeof REASONS | 'other' | 'wrong-peer'

/** The keys are the names of libp2p's errors, and the error codes of the operating system. */
const CODES_BY_CAUSE: Readonly<Record<string, DialErrorCode>> = {
  InvalidPeerIdError: 'self',
  TimeoutError: 'no-answer',
  AbortError: 'no-answer',
  DialDeniedError: 'not-allowed',
  ConnectionInterceptedError: 'not-allowed',
  ECONNREFUSED: 'refused',
  ENOTFOUND: 'unknown-name',
  EAI_AGAIN: 'unknown-name',
  EAI_FAIL: 'unknown-name',
  EHOSTUNREACH: 'unreachable',
  ENETUNREACH: 'unreachable',
  EADDRNOTAVAIL: 'unreachable',
  ETIMEDOUT: 'no-answer',
  ECONNRESET: 'handshake',
  EPIPE: 'handshake',
}

/** A failed dial whose cause is already known, for example that the peer has no address. */
export class DialError extends CodedError<DialErrorCode> {
  override readonly name = 'DialError'
}

/** Wraps the reason why a WebSocket did not open, such as an untrusted certificate or an unexpected HTTP status. */
export function createWebSocketError(cause: unknown): DialError {
  return new DialError('no-web-socket', `${REASONS['no-web-socket']} (${getErrorMessage(cause)})`, { cause })
}

interface DialFailure {
  readonly code: DialErrorCode
  /** An explanation that can follow "… cannot be reached: ". */
  readonly reason: string
}

/** Classifies the error from a failed dial, and explains it to the operator. */
export function describeDialError(error: unknown): DialFailure {
  if (error instanceof DialError) return { code: error.code, reason: error.message }
  // Several addresses of the peer were tried. Report the first, because it was the most likely to work.
  if (error instanceof AggregateError && error.errors.length > 0) return describeDialError(error.errors[0])

  const code = classifyDialError(error)
  const message = getErrorMessage(error)
  if (code === 'other') return { code, reason: message }
  if (code !== 'wrong-peer') return { code, reason: REASONS[code] }

  // The Noise library reports the actual peer id only in its error message.
  const actualPeer = /peer id (?<peerId>\w+) does not match/.exec(message)?.groups?.['peerId'] ?? 'a different one'
  return { code, reason: `the peer at this address is ${actualPeer}, not the one after /p2p/` }
}

function classifyDialError(error: unknown): DialErrorCode {
  if (!(error instanceof Error)) return 'other'
  // When a WebSocket fails to open, a browser provides only an event without any details.
  if (error.cause instanceof Event) return 'no-web-socket'
  if (error.name === 'EncryptionFailedError') {
    return error.message.includes('does not match expected remote peer id') ? 'wrong-peer' : 'handshake'
  }
  return CODES_BY_CAUSE[error.name] ?? CODES_BY_CAUSE[getErrorCode(error)] ?? 'other'
}
