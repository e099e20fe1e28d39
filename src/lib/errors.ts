/** Returns an error's `code`, such as `ENOENT`. Anything without a code is converted to a string. */
export function getErrorCode(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : String(error)
}

/** In Node.js and Deno, the outermost error only says "fetch failed". */
export function getRootCauseMessage(error: unknown): string {
  const { message, code, cause } = error as Partial<Error> & { readonly code?: string }
  if (cause !== undefined) return getRootCauseMessage(cause)
  return message || code || 'no response'
}

/** Returns a readable message for any thrown value. */
export function getErrorMessage(error: unknown): string {
  // When connections to all addresses of a host fail, Node.js throws an AggregateError with an empty message.
  if (error instanceof AggregateError && error.message === '') return error.errors.map(getErrorMessage).join('; ')
  if (!(error instanceof Error)) return String(error)
  return error.message === '' ? error.name : error.message
}

/**
 * Whether an error comes from a mistake in the code, such as reading a property of `undefined`. A plain `Error` is judged by its
 * cause. Any other class means that somebody has recognized the failure.
 */
export function isBug(error: unknown): boolean {
  if (error instanceof ReferenceError) return true
  if (error instanceof TypeError) {
    // Built-ins also throw a TypeError for bad input, with a code such as ERR_INVALID_URL. `fetch` throws one with a cause.
    return 'code' in error ? error.code === 'ERR_INVALID_ARG_TYPE' : error.cause === undefined
  }
  return error instanceof Error && error.constructor === Error && isBug(error.cause)
}

/** An error with a message for people, and a code that programs can rely on. */
export class CodedError<Code extends string> extends Error {
  readonly code: Code

  constructor(code: Code, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

export interface UpstreamErrorOptions extends ErrorOptions {
  /** Set this if the message quotes a server or its settings, either of which may contain a secret. */
  readonly publicMessage?: string | undefined
}

/** A server that the operator has configured has failed. Only the log and the operator's terminal may show `message`. */
export class UpstreamError<Code extends string> extends CodedError<Code> {
  /** The message for the HTTP API and for peers. */
  readonly publicMessage: string

  constructor(code: Code, message: string, options?: UpstreamErrorOptions) {
    super(code, message, options)
    this.publicMessage = options?.publicMessage ?? message
  }
}

/** Like {@link getErrorMessage}, for a message that leaves this machine. */
export function getPublicMessage(error: unknown): string {
  return error instanceof UpstreamError ? error.publicMessage : getErrorMessage(error)
}

/**
 * Signed data, or a file that contains it, is malformed or fails verification. Deeply nested parsers and verifiers throw
 * this error instead of passing a `Result` up through every level. The message starts in lower case, to follow a colon.
 */
export class InvalidDataError<Code extends string = string> extends CodedError<Code | 'invalid'> {
  override readonly name: string = 'InvalidDataError'

  constructor(message: string, options?: ErrorOptions & { readonly code?: Code }) {
    super(options?.code ?? 'invalid', message, options)
  }
}

/**
 * Converts an error that was caught while reading untrusted data to an {@link InvalidDataError}. It also accepts a
 * `RangeError`, which built-ins such as `BigInt` and `Date` throw for a value that is out of range.
 *
 * @throws any other error, because such an error doesn't mean that the data is invalid
 */
export function toInvalidDataError(error: unknown): InvalidDataError {
  if (error instanceof InvalidDataError) return error
  if (error instanceof RangeError) return new InvalidDataError(error.message, { cause: error })
  throw error
}

/** Whether {@link toInvalidDataError} accepts the error. */
export function isInvalidData(error: unknown): error is InvalidDataError | RangeError {
  return error instanceof InvalidDataError || error instanceof RangeError
}
