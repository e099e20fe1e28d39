import { mapInParallel, createBrowserTimeSlice } from '../lib/async.ts'
import { groupBy } from '../lib/group-by.ts'
import type { NodeProblem } from './client.d.ts'
import { openDayFiles } from './day-files.ts'
import { refreshTrust } from './pinned-trust.ts'
import { NodeError, toNodeError, toNodeProblem } from './price-error.ts'
import {
  type Query,
  type NodeRequestContext,
  requestFromAllNodes,
  requestJson,
  getResourceUrl,
  withRetries,
} from './request.ts'
import { findMedianStatement } from './round-prices.ts'
import type { Settings } from './settings.ts'
import { type ListedStatement, parseListedStatement, signatureFault } from './verify-statement.ts'

const FIRST_PAGE = 100
const LARGEST_PAGE = 500

/** What a node has, as far as it is valid. */
export interface NodeResult {
  readonly node: string
  /** By id. */
  readonly statements: Map<string, ListedStatement>
  /** Rounds of statements that too few of the trusted signers have signed. */
  readonly roundsWithoutQuorum: Set<number>
  problem: NodeProblem | undefined
  /** The round from which on it has delivered everything. */
  completeFrom: number
}

/** The statements to read. */
interface QueryOptions {
  /** The oldest round that is needed. @default the newest of the node */
  readonly firstRound?: number | undefined
  /** Only statements that were observed before it, milliseconds since the Unix epoch. */
  readonly endMs?: number | undefined
  /**
   * Whether all of it is needed: each node is waited for as long as it returns pages, and requests that fail after the first
   * one are repeated. @default false
   */
  readonly isRange?: boolean
  /** Is told the oldest round that a node has delivered. */
  readonly onRead?: ((round: number) => void) | undefined
  /** Is told which part of the rounds is verified, from 0 to 1. */
  readonly onVerified?: ((part: number) => void) | undefined
}

/** Asks all nodes for their statements, and verifies them. Rejects only with errors of frameworks. */
export async function queryNodes(settings: Settings, options: QueryOptions = {}): Promise<readonly NodeResult[]> {
  const problems = await refreshTrust(settings)
  if (problems !== undefined) return problems.map((problem) => emptyAnswer(problem.node, problem))
  const answers = await requestFromAllNodes(settings, (node, turn) => readNode(node, settings, { ...options, ...turn }))
  await verifySignatures(answers, settings, options)
  for (const answer of answers) keepCounted(answer, options)
  return answers
}

function emptyAnswer(node: string, problem?: NodeProblem): NodeResult {
  return { node, statements: new Map(), roundsWithoutQuorum: new Set(), problem, completeFrom: Infinity }
}

async function readNode(
  node: string,
  settings: Settings,
  options: QueryOptions & NodeRequestContext,
): Promise<NodeResult> {
  const { firstRound = -Infinity, endMs, isRange = false, signal, onDelivered, onRead } = options
  const answer = emptyAnswer(node)
  let oldest = Infinity
  let hasPrices = false
  try {
    for await (const page of pagesOf(node, { ...settings, signal }, options)) {
      hasPrices = true
      for (const json of page) {
        const listed = parseListedStatement(json, settings)
        if (listed instanceof NodeError) noteFault(answer, listed)
        // Otherwise a node could keep others waiting with the same pages for ever.
        else if (answer.statements.get(listed.id)?.provisional === listed.provisional) {
          noteFault(answer, new NodeError('invalid', 'it returned a price twice'))
        } else {
          answer.statements.set(listed.id, listed)
          if (!listed.provisional) oldest = Math.min(oldest, listed.round)
        }
      }
      if (answer.problem?.code === 'invalid') return answer
      // The last round may continue on the next page.
      answer.completeFrom = oldest + 1
      onRead?.(answer.completeFrom)
    }
    answer.completeFrom = firstRound
    // A range with an end may be from before the network started. Without an end, no prices means that the pair has none.
    if (isRange && (hasPrices || endMs !== undefined)) return answer
    if (hasPrices) onDelivered()
    else answer.problem = { node, code: 'no-price', message: `it has no price of ${settings.pair}` }
  } catch (error) {
    const fault = toNodeError(error)
    const isArchive = !signal.aborted && (await hasOnlyFiles(fault, node, settings))
    answer.problem = toNodeProblem(node, fault)
    if (isArchive) answer.problem = { node, code: 'too-old', message: 'it is an archive, which has signed days only' }
    if (signal.aborted) answer.problem = { node, code: 'unreachable', message: 'it did not respond in time' }
  }
  return answer
}

/**
 * Prices of a node with their proofs: first the provisional ones, if they are wanted, so that none is missed that is written
 * meanwhile. Then the written ones, newest first, until all of `firstRound` have come.
 *
 * @throws {NodeError}
 */
async function* pagesOf(
  node: string,
  { pair, trust, provisional, signal, timeoutMs }: Settings,
  { firstRound, endMs, isRange = false }: QueryOptions,
): AsyncGenerator<readonly unknown[], void, undefined> {
  const requestPath = (path: string, query: Query = {}): Promise<unknown> =>
    requestJson(getResourceUrl(node, path, query), { signal, timeoutMs })
  const requestPage = (path: string, query: Query): Promise<Page> => requestPath(path, query).then(readPage)
  if (provisional) {
    // Release 0.1 doesn't serve provisional prices.
    const page = await requestPage('v1/prices/provisional', { pair }).catch(() => undefined)
    const needed = page?.prices.filter(({ round }) => !(round < (firstRound ?? 0))) ?? []
    if (needed.length > 0) yield needed
  }

  let oldestNeeded = firstRound
  const readProved = async (query: Query): Promise<Page> => {
    try {
      return await requestPage('v1/prices', { ...query, proof: 'true' })
    } catch (error) {
      if ((error as NodeError).status !== 400) throw error
      // Release 0.1 doesn't include proofs in lists, so fetch each proof separately.
      const { prices, next } = await requestPage('v1/prices', query)
      const needed = oldestNeeded ?? prices.at(0)?.round ?? 0
      const prove = async (price: ListedPrice): Promise<ListedPrice> =>
        price.round < needed ? price : ((await requestPath(`v1/prices/${price.id}`)) as ListedPrice)
      return { prices: await mapInParallel(prices, prove), next }
    }
  }

  const period = { pair, ...(endMs !== undefined && { to: new Date(endMs).toISOString() }) }
  // Usually one round, and a row that shows that it is complete.
  let limit = isRange ? FIRST_PAGE : Math.min(trust.signers.entries.length + 1, LARGEST_PAGE)
  for (let cursor: string | null = ''; cursor !== null;) {
    const position: Query = cursor === '' ? {} : { cursor }
    const page: Page = await withRetries({ signal, isRepeated: () => isRange && cursor !== '' }, (failures) => {
      // It may take too long, or need too many requests.
      if (failures > 0) limit = Math.ceil(limit / 4)
      return readProved({ ...period, limit: String(limit), ...position })
    })
    const [newest, oldest] = [page.prices.at(0), page.prices.at(-1)]
    if (isRange && page.next !== null && 2 * page.prices.length < limit) {
      // Otherwise a node could keep its clients busy for ever.
      throw new NodeError('invalid', 'it returned pages that are not full')
    }
    if (newest === undefined || oldest === undefined) return
    const needed = (oldestNeeded ??= newest.round)
    yield page.prices.filter(({ round }) => !(round < needed))
    if (oldest.round < needed) return
    cursor = page.next
    limit = Math.min(2 * limit, LARGEST_PAGE)
  }
}

/** Its members may be anything: only the proof is verified. */
interface ListedPrice {
  readonly id: string
  readonly round: number
}

interface Page {
  readonly prices: readonly ListedPrice[]
  readonly next: string | null
}

function readPage(json: unknown): Page {
  const { prices, next = null } = (json ?? {}) as Partial<Page>
  const isList = Array.isArray(prices) && !prices.includes(null)
  if (isList && (next === null || typeof next === 'string')) return { prices, next }
  throw new NodeError('invalid', 'it returned no list of prices: is it a gossip-price node?')
}

/** The problem of a node is its first invalid statement, or else the first one with too few signatures. */
function noteFault(answer: NodeResult, fault: NodeError): void {
  if (fault.round !== undefined) answer.roundsWithoutQuorum.add(fault.round)
  const isWorse = fault.code === 'invalid' && answer.problem?.code !== 'invalid'
  if (answer.problem === undefined || isWorse) answer.problem = toNodeProblem(answer.node, fault)
}

/** Whether an address that returns no prices is that of an archive. */
async function hasOnlyFiles({ status = 500, code }: NodeError, node: string, settings: Settings): Promise<boolean> {
  if (code !== 'invalid' && status >= 500) return false
  return (await openDayFiles(node, settings, settings.signal).catch(() => undefined)) !== undefined
}

/**
 * Verifies the signatures that matter, and removes statements that are not what was signed. In a round of which all nodes list
 * the same, that is the price: if one of them is honest, the other statements are valid, too, and a single node could also
 * leave them out.
 */
async function verifySignatures(
  answers: readonly NodeResult[],
  { signal }: Settings,
  options: QueryOptions,
): Promise<void> {
  const all = answers.flatMap((answer) => Array.from(answer.statements.values(), (each) => [answer, each] as const))
  const rounds = groupBy(all, ([, { round }]) => round)
  /** Nodes whose newest round is verified: all of its statements count for which round is the newest. */
  const reached = new Set<NodeResult>()
  const endTurn = createBrowserTimeSlice()
  let done = 0
  for (const [round, listed] of [...rounds].toSorted(([a], [b]) => b - a)) {
    if (signal?.aborted === true) return
    const listOf = (answer: NodeResult): string => describe(listed.flatMap(([of, each]) => (of === answer ? each : [])))
    const concerned = answers.filter((answer) => answer.completeFrom <= round || listed.some(([of]) => of === answer))
    const isAgreed = concerned.every((answer) => reached.has(answer)) && new Set(concerned.map(listOf)).size === 1
    const price = isAgreed ? findMedianStatement(listed.map(([, each]) => each)) : undefined
    const owner = listed.find(([, each]) => each === price)
    if (owner === undefined || !isValid(...owner)) {
      for (const [answer, each] of listed) if (isValid(answer, each)) reached.add(answer)
    }
    options.onVerified?.(++done / rounds.size)
    await endTurn()
  }
}

/** Whether a statement has valid signatures. Otherwise it is removed. */
function isValid(answer: NodeResult, listed: ListedStatement): boolean {
  const fault = signatureFault(listed)
  if (fault === undefined) return true
  answer.statements.delete(listed.id)
  answer.problem = toNodeProblem(answer.node, fault)
  answer.completeFrom = Math.max(answer.completeFrom, listed.round + 1)
  return false
}

/** Equal for equal statements. */
function describe(statements: readonly ListedStatement[]): string {
  const texts = statements.map(({ id, disputed, provisional }) => `${id} ${disputed} ${provisional}`)
  return texts.toSorted().join()
}

/** Removes statements that do not count yet, and finds out whether those with too few signatures leave a gap. */
function keepCounted(answer: NodeResult, { isRange = false }: QueryOptions): void {
  const { statements, roundsWithoutQuorum: unsigned } = answer
  // Provisional statements of a round count once a node has `minimum` statements of it. Otherwise the signer that is first in
  // a round would choose its price.
  for (const ofRound of groupBy([...statements.values()], ({ round }) => round).values()) {
    for (const each of ofRound) if (each.provisional && ofRound.length < each.minimumSigners) statements.delete(each.id)
  }
  const rounds = roundsOf(answer)
  const unproved = isRange ? Array.from(unsigned).filter((round) => !rounds.has(round)) : []
  for (const round of unproved) answer.completeFrom = Math.max(answer.completeFrom, round + 1)
  // Other signers may sign other statements of the network.
  const isHarmless = answer.problem?.code === 'too-few-signers' && statements.size > 0 && unproved.length === 0
  if (isHarmless) answer.problem = undefined
}

function roundsOf({ statements }: NodeResult): ReadonlySet<number> {
  return new Set(Array.from(statements.values(), ({ round }) => round))
}

/**
 * The first round from which on nothing is missing: `first` if a node has delivered everything. It does not count if it lacks
 * rounds that others had before they failed.
 */
export function computeFirstCompleteRound(answers: readonly NodeResult[], first: number): number {
  const complete = answers.filter(({ completeFrom }) => completeFrom <= first).map(roundsOf)
  const since = answers.map((answer) => {
    const own = Array.from(roundsOf(answer))
    return complete.some((others) => own.every((round) => others.has(round))) ? first : answer.completeFrom
  })
  return complete.length === 0 ? Math.min(...since) : Math.max(...since)
}
