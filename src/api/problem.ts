import { STATUS_CODES } from 'node:http'
import type { Duplex } from 'node:stream'
import { TableUnavailableError } from '../core/consensus/price-rows.ts'
import { getErrorCode } from '../lib/errors.ts'

export const PROBLEM_TYPE = 'application/problem+json'

interface ProblemOptions extends ErrorOptions {
  /** Further members of the document. */
  readonly members?: Readonly<Record<string, unknown>>
  /** In addition to those of every response. */
  readonly headers?: Readonly<Record<string, string>>
}

/** A request that is answered with a problem document; the message is its detail. */
export class HttpProblem extends Error {
  override readonly name = 'Problem'
  readonly status: number
  readonly members: ProblemOptions['members']
  readonly headers: Readonly<Record<string, string>>

  constructor(status: number, detail: string, { members, headers = {}, cause }: ProblemOptions = {}) {
    super(detail, { cause })
    this.status = status
    this.members = members
    this.headers = headers
  }

  /** The problem document. @see https://www.rfc-editor.org/rfc/rfc9457 */
  toJSON(): object {
    const { status, message: detail, members } = this
    const title = STATUS_CODES[status] ?? 'Error'
    return { type: 'about:blank', title, status, detail, ...members }
  }
}

/** A 400 about one parameter. */
export function createParameterProblem(parameter: string, detail: string): HttpProblem {
  const members = { errors: [{ parameter, detail }] }
  return new HttpProblem(400, `The parameter ${parameter} is wrong: ${detail}.`, { members })
}

/** The answer to a request that failed. Causes are for the log only. */
export function toProblem(cause: unknown): HttpProblem {
  if (cause instanceof HttpProblem) return cause
  if (cause instanceof TableUnavailableError) {
    const detail = 'The database does not answer: try again later. The log of the node has the reason.'
    return new HttpProblem(503, detail, { headers: { 'retry-after': '5' }, cause })
  }
  if (getErrorCode(cause) === 'FST_ERR_BAD_URL') return new HttpProblem(400, 'The URL is not valid.')
  return new HttpProblem(500, 'Internal error: see the log of the node.')
}

const CONNECTION_PROBLEMS: Readonly<Record<string, HttpProblem>> = {
  HPE_HEADER_OVERFLOW: new HttpProblem(431, 'The headers are too large.'),
  ERR_HTTP_REQUEST_TIMEOUT: new HttpProblem(408, 'The request took too long to arrive.'),
}
const MALFORMED = new HttpProblem(400, 'The request is malformed.')

/** Answers what cannot be parsed as a request, and closes the connection. */
export function handleClientError(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy()
    return
  }
  const problem = CONNECTION_PROBLEMS[error.code ?? ''] ?? MALFORMED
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
