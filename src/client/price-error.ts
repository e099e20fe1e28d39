import { CodedError } from '../lib/errors.ts'
import type * as Api from './client.d.ts'

/** Why there is no price. */
export class PriceError extends CodedError<Api.PriceError['code']> implements Api.PriceError {
  override readonly name = 'PriceError'
  readonly problems: readonly Api.NodeProblem[]

  constructor(code: Api.PriceError['code'], message: string, problems: readonly Api.NodeProblem[] = []) {
    super(code, message)
    this.problems = problems
  }
}

/** The most informative first: a node that has an old price says more than one that does not respond. */
const CODES: readonly Api.ProblemCode[] = ['too-old', 'too-few-signers', 'invalid', 'no-price', 'unreachable']

/** Why a price is invalid that was observed after the present time of this device. */
export const FUTURE_PRICE_MESSAGE = 'its price is from the future: check the clock of this device'

/** The error of a request to which no node had a price. */
export function toPriceError(problems: readonly Api.NodeProblem[]): PriceError {
  const ahead = problems.filter(({ message }) => message === FUTURE_PRICE_MESSAGE).length
  if (ahead > 1 && 2 * ahead > problems.length) {
    const now = new Date().toISOString()
    const text = `the clock of this device is slow: it shows ${now}, and the newest prices of ${ahead} nodes are later. Set the clock`
    return new PriceError('invalid', text, problems)
  }
  const message = formatProblems(problems) || 'the newest rounds have no undisputed price'
  return new PriceError(selectProblemCode(problems), message, problems)
}

export function selectProblemCode(problems: readonly Api.NodeProblem[]): Api.ProblemCode {
  return CODES.find((each) => problems.some((problem) => problem.code === each)) ?? 'no-price'
}

export function formatProblems(problems: readonly Api.NodeProblem[]): string {
  return problems.map(({ node, message }) => `${node}: ${message}`).join('; ')
}

/** Why a response of a node cannot be used. */
export class NodeError extends CodedError<Api.ProblemCode> {
  /** Of an HTTP error. */
  readonly status: number | undefined
  /** Of a statement that too few have signed. */
  readonly round: number | undefined

  constructor(code: Api.ProblemCode, message: string, details: Partial<Pick<NodeError, 'status' | 'round'>> = {}) {
    super(code, message)
    this.status = details.status
    this.round = details.round
  }
}

export function toNodeProblem(node: string, { code, message }: NodeError): Api.NodeProblem {
  return { node, code, message }
}

/**
 * What a request for the data of a node has thrown.
 *
 * @throws errors with a `digest`: frameworks throw them in `fetch`, and have to get them back
 */
export function toNodeError(error: unknown): NodeError {
  if ('digest' in Object(error)) throw error
  return error as NodeError
}
