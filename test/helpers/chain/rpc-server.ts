import { Transaction } from 'micro-eth-signer'
import type { Clock } from '../../../src/lib/clock.ts'
import type { FetchOptions } from '../../../src/lib/http/json-rpc-client.ts'
import type { Address } from '../../../src/protocol/address.ts'
import type { Hex } from '../../../src/protocol/hex.ts'
import { RpcError } from './dev-chain.ts'
import { type VirtualChain, createRpcError } from './virtual-chain.ts'

/** The ways in which real RPC servers differ from a development node. Fields can be changed at any time. */
export interface ServerBehaviour {
  /** Whether it is down for maintenance. */
  isDown: boolean
  /** How many blocks it is behind. */
  lag: number
  /** Simulates several servers behind a load balancer, where every other server sees each block one second late. */
  isBalanced: boolean
  /** The rate limit of the provider's plan, in Infura's credits. */
  creditsPerSecond: number
  /** The HTTP status for requests that exceed the rate limit. */
  limitStatus: number
  /** For how many seconds it rejects all requests after the rate limit was exceeded. */
  retryAfter: number
  /** The lowest tip that it accepts, in wei. */
  leastTip: bigint
  /** The tip that it suggests, in wei, or undefined if it doesn't support that method. */
  suggestedTip: bigint | undefined
  /** The most blocks that `eth_getLogs` accepts, or 0 if the method is disabled. */
  logBlocks: number
  /** Decides whether to lose a request, or only its response. */
  lose: () => 'request' | 'answer' | undefined
  /** Returns the HTTP status with which a method fails, if it does. */
  getFailureStatus: (method: string) => number | undefined
  /** Changes a result, or throws an {@link RpcError}. */
  forge: (method: string, result: unknown) => unknown
}

/** The methods for which Infura charges more than 80 credits. */
const CREDITS_BY_METHOD: Readonly<Record<string, number>> = { eth_estimateGas: 300, eth_getLogs: 255 }

const TAG_AT: Readonly<Record<string, number>> = {
  eth_getBlockByNumber: 0,
  eth_call: 1,
  eth_estimateGas: 1,
  eth_getBalance: 1,
  eth_getTransactionCount: 1,
}

/** By URL. */
const servers = new Map<string, RpcServer>()
let underWay = 0
let onIdle: () => void = () => undefined

/**
 * Waits until no server is handling a request.
 *
 * @returns whether any request was in flight
 */
export async function waitForPendingRequests(): Promise<boolean> {
  if (underWay === 0) return false
  await new Promise<void>((resolve) => {
    onIdle = resolve
  })
  return true
}

/** Calls the server with this URL directly, because real connections would use most of the CPU time of these tests. */
export async function sendToRpcServer(url: string, { body }: FetchOptions): Promise<Response> {
  const server = servers.get(url)
  if (server === undefined) throw new Error(`no RpcServer has the URL ${url}`)
  underWay++
  try {
    return await server.respond(JSON.parse(body) as Request)
  } finally {
    if (--underWay === 0) onIdle()
  }
}

/**
 * An RPC server for a {@link VirtualChain}, with the limits, failures and error messages of real servers. Clients reach
 * it through {@link sendToRpcServer}.
 */
export class RpcServer {
  readonly url = `http://rpc-${servers.size}.invalid/`
  readonly behaviour: ServerBehaviour
  /** The number of requests, by method. */
  readonly requests = new Map<string, number>()
  /** The number of requests that exceeded the rate limit. */
  refusals = 0
  /** What all accepted requests have cost, in Infura's credits. */
  credits = 0
  readonly #chain: VirtualChain
  readonly #clock: Clock
  #spent: { readonly atMs: number; readonly credits: number }[] = []
  #closedUntilMs = -Infinity
  #turn = 0

  constructor(
    { chain, clock }: { readonly chain: VirtualChain; readonly clock: Clock },
    behaviour: Partial<ServerBehaviour> = {},
  ) {
    servers.set(this.url, this)
    this.#chain = chain
    this.#clock = clock
    this.behaviour = {
      isDown: false,
      lag: 0,
      isBalanced: false,
      creditsPerSecond: Infinity,
      limitStatus: 429,
      retryAfter: 0,
      leastTip: 0n,
      suggestedTip: 10n ** 9n,
      logBlocks: Infinity,
      lose: () => undefined,
      getFailureStatus: () => undefined,
      forge: (_, result) => result,
      ...behaviour,
    }
  }

  async respond({ id, method, params }: Request): Promise<Response> {
    const lost = this.behaviour.lose()
    const respond = (status: number, body: string): Response => {
      const headers = { 'retry-after': `${this.behaviour.retryAfter}` }
      if (lost === undefined) return new Response(body, { status, ...(status === 429 && { headers }) })
      throw new TypeError('fetch failed', { cause: { code: 'UND_ERR_SOCKET' } })
    }
    if (this.behaviour.isDown || lost === 'request') return respond(503, '<h1>Service Unavailable</h1>')
    const failureStatus = this.behaviour.getFailureStatus(method)
    if (failureStatus !== undefined) return respond(failureStatus, '')
    try {
      this.#charge(method)
      const result = this.behaviour.forge(method, await this.#handleCall(method, params))
      return respond(200, JSON.stringify({ jsonrpc: '2.0', id, result }))
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      return respond(
        error.details.code === -32_005 ? this.behaviour.limitStatus : 200,
        JSON.stringify({ jsonrpc: '2.0', id, error: error.details }),
      )
    }
  }

  #charge(method: string): void {
    this.requests.set(method, (this.requests.get(method) ?? 0) + 1)
    const atMs = this.#clock.now().monoMs
    const credits = CREDITS_BY_METHOD[method] ?? 80
    this.#spent = this.#spent.filter((charge) => charge.atMs > atMs - 1_000)
    const sum = this.#spent.reduce((total, charge) => total + charge.credits, credits)
    if (sum > this.behaviour.creditsPerSecond || atMs < this.#closedUntilMs) {
      this.refusals++
      if (atMs >= this.#closedUntilMs) this.#closedUntilMs = atMs + this.behaviour.retryAfter * 1_000
      throw createRpcError('project ID request rate exceeded', -32_005)
    }
    this.credits += credits
    this.#spent.push({ atMs, credits })
  }

  async #handleCall(method: string, params: readonly unknown[]): Promise<unknown> {
    const { lag, isBalanced, leastTip, suggestedTip } = this.behaviour
    const newest = await this.#chain.getNewestBlock()
    const isBehind = isBalanced && ++this.#turn % 2 === 0 && this.#chain.ageMs < 1_000
    const head = newest - lag - Number(isBehind)
    const { dev, setting } = this.#chain
    if (method === 'eth_maxPriorityFeePerGas') {
      if (suggestedTip !== undefined) return toQuantity(suggestedTip)
      throw createRpcError(`the method ${method} does not exist/is not available`, -32_601)
    }
    if (method === 'eth_gasPrice') {
      return toQuantity(
        (suggestedTip ?? 10n ** 9n) + BigInt(Math.round(setting.baseFee(this.#clock.now().wallMs) * 1e9)),
      )
    }
    if (method === 'eth_sendRawTransaction') {
      const raw = params[0] as Hex
      const { maxPriorityFeePerGas: tip } = Transaction.fromHex(raw).raw as { readonly maxPriorityFeePerGas: bigint }
      if (tip >= leastTip) return this.#chain.send(raw)
      throw createRpcError(`transaction underpriced: gas tip cap ${tip}, minimum needed ${leastTip}`)
    }
    if (method === 'eth_getTransactionReceipt') {
      const receipt = (await dev.call(method, ...params)) as { readonly blockNumber: Hex } | null
      if (receipt === null || Number(receipt.blockNumber) > head) return null
      return setting.rollupFee === 0n ? receipt : { ...receipt, l1Fee: toQuantity(setting.rollupFee) }
    }
    if (method === 'eth_getLogs') {
      const { fromBlock, toBlock } = params[0] as { readonly fromBlock: Hex; readonly toBlock: Hex }
      const { logBlocks } = this.behaviour
      if (Number(toBlock) - Number(fromBlock) >= logBlocks)
        throw createRpcError(`the range exceeds ${logBlocks} blocks`)
    }
    const tagIndex = TAG_AT[method]
    if (tagIndex === undefined) return dev.call(method, ...params)
    const tag = params[tagIndex]
    if (method === 'eth_getTransactionCount' && tag === 'pending') {
      return toQuantity(await this.#chain.getPendingNonce(params[0] as Address))
    }
    const number = tag === 'latest' ? head : Number(tag)
    if (number > head) throw createRpcError('header not found')
    return dev.call(method, ...params.toSpliced(tagIndex, 1, toQuantity(number)))
  }
}

interface Request {
  readonly id: number
  readonly method: string
  readonly params: readonly unknown[]
}

function toQuantity(value: bigint | number): Hex {
  return `0x${value.toString(16)}`
}
