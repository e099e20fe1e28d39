/** The code of an error of the operating system, such as `ENOENT`; other errors as text. */
export function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : String(error)
}

/** What was thrown, as text for people. */
export function messageOf(error: unknown): string {
  // Node joins the errors of several addresses of one host without a message.
  if (error instanceof AggregateError && error.message === '') return error.errors.map(messageOf).join('; ')
  if (!(error instanceof Error)) return String(error)
  return error.message === '' ? error.name : error.message
}

/** An error with a message for people, and a code that programs can rely on. */
export class CodedError<Code extends string> extends Error {
  readonly code: Code

  constructor(code: Code, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}
