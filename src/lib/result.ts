/** The reason why input was rejected. It is either a code, or a lower-case message that callers can append after a colon. */
export interface Err<E = string> {
  readonly error: E
}

/**
 * The outcome of parsing or validating input from peers or users. Invalid input is expected, so it is returned instead of
 * thrown. `T` must not have a field named `error`.
 */
export type Result<T, E = string> = T | Err<E>

export function isErr<R>(result: R): result is Extract<R, Err<unknown>> {
  return typeof result === 'object' && result !== null && 'error' in result
}

/**
 * Returns the value of a result that is expected to be valid.
 *
 * @throws {Error} with the result's message if it is an error
 */
export function unwrap<T extends object>(result: Result<T>): T {
  if ('error' in result) throw new Error(result.error)
  return result
}
