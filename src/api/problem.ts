/**
 * The API's error responses, which are "problem documents".
 *
 * @see https://www.rfc-editor.org/rfc/rfc9457
 */
import { STATUS_CODES } from 'node:http'
import type { Duplex } from 'node:stream'
import { TableUnavailableError } from '../core/consensus/price-rows.ts'
import { CodedError, getErrorCode } from '../lib/errors.ts'

export const PROBLEM_TYPE = 'application/problem+json'

interface ProblemOptions extends ErrorOptions {
  /** Fields to add to the document. */
  readonly extraFields?: Readonly<Record<string, unknown>>
  /** Headers to add to the response. */
  readonly headers?: Readonly<Record<string, string>>
}

/** A route throws this error to respond with a problem document. Its message is sent to the client, but its cause never is. */
export class HttpProblem extends CodedError<`http-${number}`> {
  override readonly name = 'HttpProblem'
  readonly status: number
  readonly extraFields: ProblemOptions['extraFields']
  readonly headers: Readonly<Record<string, string>>

  /** @param detail - one or more complete sentences */
  constructor(status: number, detail: string, { extraFields, headers = {}, cause }: ProblemOptions = {}) {
    super(`http-${status}`, detail, { cause })
    this.status = status
    this.extraFields = extraFields
    this.headers = headers
  }

  /** Returns the problem document. */
  toJSON(): object {
    const { status, message: detail, extraFields } = this
    const title = STATUS_CODES[status] ?? 'Error'
    return { type: 'about:blank', title, status, detail, ...extraFields }
  }
}

/** Creates the status 400 error for one invalid parameter. */
export function createParameterProblem(parameter: string, detail: string): HttpProblem {
  const extraFields = { errors: [{ parameter, detail }] }
  return new HttpProblem(400, `The parameter ${parameter} is invalid: ${detail}.`, { extraFields })
}

/** Chooses the response for any error that a request caused, without revealing internal details to the client. */
export function toProblem(error: unknown): HttpProblem {
  if (error instanceof HttpProblem) return error
  if (error instanceof TableUnavailableError) {
    const detail = "The database is unavailable: try again later. See the node's log for the reason."
    return new HttpProblem(503, detail, { headers: { 'retry-after': '5' }, cause: error })
  }
  if (getErrorCode(error) === 'FST_ERR_BAD_URL') return new HttpProblem(400, 'The URL is not valid.')
  return new HttpProblem(500, "Internal error: see the node's log.")
}

/** The responses for the errors that Node's HTTP parser reports, by error code. */
const CLIENT_ERROR_PROBLEMS: Readonly<Record<string, HttpProblem>> = {
  HPE_HEADER_OVERFLOW: new HttpProblem(431, 'The headers are too large.'),
  ERR_HTTP_REQUEST_TIMEOUT: new HttpProblem(408, 'The request took too long to arrive.'),
}
const MALFORMED_REQUEST_PROBLEM = new HttpProblem(400, 'The request is malformed.')

/** Responds to a malformed request and closes the connection. Node provides no response object here, so this writes raw HTTP. */
export function handleClientError(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy()
    return
  }

  const problem = CLIENT_ERROR_PROBLEMS[error.code ?? ''] ?? MALFORMED_REQUEST_PROBLEM
  const body = JSON.stringify(problem)
  const head = [
    `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status]}`,
    `content-type: ${PROBLEM_TYPE}`,
    'cache-control: no-store',
    'connection: close',
    `content-length: ${Buffer.byteLength(body)}`,
  ]
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`, () => socket.destroy())
}
