import * as v from 'valibot'
import { type ChainClient, ChainError, isQuantity } from '../../core/sources/chain/chain-client.ts'
import type { Clock } from '../../lib/clock.ts'
import type { Err } from '../../lib/result.ts'
import { formatUtcTime } from '../../lib/text.ts'
import type { Hex } from '../../protocol/hex.ts'
import { type ChainTraits, getChainTraits } from './chain-traits.ts'

export interface Block {
  /** The block number in the hexadecimal form that RPC endpoints expect. */
  readonly tag: Hex
  readonly number: number
  /** In wei per unit of gas. */
  readonly baseFee: bigint
  /** Milliseconds since the Unix epoch. */
  readonly timeMs: number
}

/** How long to wait for the other RPC endpoints after the first one has responded. */
const STRAGGLER_TIMEOUT_MS = 1_000
/** How far an endpoint may lag behind the others, and how far the newest block's time may differ from the local clock. */
const MAX_LAG_MS = 60_000
/** An endpoint's problem is treated as temporary for this long. An endpoint is also avoided for this long after a failed request. */
const GRACE_PERIOD_MS = 60_000

/** A number as JSON-RPC encodes it, such as `0x1a`. */
export const QuantitySchema = v.custom<Hex>(isQuantity)
const BlockSchema = v.object({ number: QuantitySchema, timestamp: QuantitySchema })
const BaseFeeSchema = v.object({ baseFeePerGas: QuantitySchema })

/** What is known about one RPC endpoint. Times are on the monotonic clock. */
interface Endpoint {
  readonly client: ChainClient
  chainId?: bigint
  /** The block that the endpoint returned in the current poll. */
  block?: Block | undefined
  /** Why the last poll failed. */
  pollError?: string | undefined
  /** Since when the endpoint has been failing, lagging, or serving the wrong chain. */
  problemSinceMs?: number | undefined
  /** When {@link Chain.demoteEndpoint} was last called for the endpoint. */
  demotedAtMs?: number
}

/**
 * Gives access to one chain through one or more RPC endpoints. Reads go to the endpoint that has the newest block, and
 * transactions go to all endpoints. Methods that send requests throw {@link ChainError}.
 */
export class Chain {
  /** Set while the newest block's time is implausible. Whatever is read from the chain may then be out of date. */
  blockTimeProblem: string | undefined
  /** One message for each endpoint with a lasting problem. */
  warnings: readonly string[] = []

  readonly #clock: Clock
  readonly #endpoints: readonly Endpoint[]
  #chainId: bigint | undefined
  readonly #chainIdFound = Promise.withResolvers<bigint>()
  /** The endpoint that serves reads. */
  #activeEndpoint: Endpoint | undefined
  #newestBlock: Block | undefined
  /** Since when the endpoints have only returned blocks below {@link #newestBlock}, on the monotonic clock. */
  #regressedSinceMs: number | undefined

  /** @param chainId - defaults to the chain id of the first endpoint that responds */
  constructor(clock: Clock, clients: readonly ChainClient[], chainId?: bigint) {
    this.#clock = clock
    this.#endpoints = clients.map((client) => ({ client }))
    this.#chainId = chainId
  }

  /** The chain id. It is available once {@link fetchNewestBlock} has succeeded. */
  get id(): bigint {
    if (this.#chainId === undefined) throw new Error('the chain id is unknown until fetchNewestBlock has been called')
    return this.#chainId
  }

  /** Resolves as soon as the chain id is known. It sends no request. */
  async waitForId(): Promise<bigint> {
    return this.#chainId ?? this.#chainIdFound.promise
  }

  get traits(): ChainTraits {
    return getChainTraits(this.id)
  }

  /** Polls all endpoints for their newest block, and selects the best endpoint for the following reads. */
  async fetchNewestBlock(): Promise<Block> {
    await this.#waitForResponses(this.#endpoints.map(pollEndpoint))
    this.#chainId ??= this.#endpoints.find(({ chainId }) => chainId !== undefined)?.chainId
    if (this.#chainId !== undefined) this.#chainIdFound.resolve(this.#chainId)
    const nowMs = this.#clock.now().monoMs

    const endpoint = this.#selectEndpoint(nowMs)
    if (endpoint?.block === undefined) {
      const problems = this.#endpoints.flatMap((candidate) => this.#describeEndpointProblem(candidate) ?? [])
      throw new ChainError(problems.join('; '))
    }
    this.#activeEndpoint = endpoint

    const block = this.#updateNewestBlock(endpoint.block, nowMs)
    this.blockTimeProblem = this.#describeTimeProblem(block.timeMs)
    this.#updateWarnings(nowMs)
    return block
  }

  /** Prefers the other endpoints over the active one for a while. Call it after a read has failed. */
  demoteEndpoint(): void {
    if (this.#activeEndpoint !== undefined) this.#activeEndpoint.demotedAtMs = this.#clock.now().monoMs
  }

  call(method: string, ...params: readonly unknown[]): Promise<unknown> {
    return this.#activeClient.call(method, ...params)
  }

  /** Calls a method whose result is a number. */
  callForNumber(method: string, ...params: readonly unknown[]): Promise<bigint> {
    return this.#activeClient.callForNumber(method, ...params)
  }

  /**
   * Sends a signed transaction to all endpoints.
   *
   * @returns the errors of all endpoints if none of them accepted the transaction. One that is down must not hide the reason
   * that another one gives.
   */
  async broadcast(raw: string): Promise<Err | undefined> {
    const requests = this.#endpointsOnChain.map(({ client }) => client.call('eth_sendRawTransaction', raw))
    const errors = await this.#waitForResponses(requests)
    if (errors.length === 0) return undefined
    return { error: errors.map(({ message }) => message).join('; ') }
  }

  get #activeClient(): ChainClient {
    if (this.#activeEndpoint === undefined) throw new Error('fetchNewestBlock must be called before reading the chain')
    return this.#activeEndpoint.client
  }

  /** The endpoints that serve the expected chain. */
  get #endpointsOnChain(): readonly Endpoint[] {
    return this.#endpoints.filter(({ chainId }) => chainId === this.#chainId)
  }

  /** Returns the endpoint with the highest block. An endpoint that recently failed a request is only used if there is no other. */
  #selectEndpoint(nowMs: number): Endpoint | undefined {
    const responding = this.#endpointsOnChain.filter(({ block }) => block !== undefined)
    const preferred = responding.filter(({ demotedAtMs }) => !isInGracePeriod(demotedAtMs, nowMs))
    const candidates = preferred.length > 0 ? preferred : responding
    return candidates.toSorted((a, b) => getBlockNumber(b) - getBlockNumber(a))[0]
  }

  /**
   * Records a block as the newest one, and returns the block to use. A block with a lower number than the newest known block
   * usually comes from a lagging server behind a load balancer. It is therefore ignored, unless the endpoints keep returning such
   * blocks for the whole grace period.
   */
  #updateNewestBlock(block: Block, nowMs: number): Block {
    const hasRegressed = block.number < (this.#newestBlock?.number ?? 0)
    if (hasRegressed) this.#regressedSinceMs ??= nowMs
    else this.#regressedSinceMs = undefined

    if (this.#newestBlock === undefined || !isInGracePeriod(this.#regressedSinceMs, nowMs)) this.#newestBlock = block
    return this.#newestBlock
  }

  #updateWarnings(nowMs: number): void {
    const warnings: string[] = []
    for (const endpoint of this.#endpoints) {
      const problem = this.#describeEndpointProblem(endpoint)
      if (problem === undefined) {
        endpoint.problemSinceMs = undefined
        continue
      }
      endpoint.problemSinceMs ??= nowMs
      if (!isInGracePeriod(endpoint.problemSinceMs, nowMs)) warnings.push(problem)
    }
    this.warnings = warnings
  }

  #describeTimeProblem(blockTimeMs: number): string | undefined {
    const aheadMs = blockTimeMs - this.#clock.now().wallMs
    if (aheadMs > MAX_LAG_MS) {
      return `the newest block's time, ${formatUtcTime(blockTimeMs)}, is in the future: the clock of this machine is slow`
    }
    if (aheadMs < -MAX_LAG_MS && this.traits.hasRegularBlocks) {
      return (
        `the newest block is from ${formatUtcTime(blockTimeMs)}: the RPC endpoint is lagging, the chain has halted, ` +
        'or the clock of this machine is fast'
      )
    }
    return undefined
  }

  #describeEndpointProblem({ client: { host }, chainId, block, pollError }: Endpoint): string | undefined {
    if (chainId !== undefined && chainId !== this.#chainId) {
      return `${host} serves chain ${chainId}, but chain ${this.#chainId} is expected: check --rpc and --chain-id`
    }
    const isLagging = block !== undefined && block.timeMs < (this.#newestBlock?.timeMs ?? 0) - MAX_LAG_MS
    if (isLagging) return `${host} is lagging, and has no block after ${formatUtcTime(block.timeMs)}`
    return pollError
  }

  /**
   * Waits for the first request to succeed, and then gives the others a little longer.
   *
   * @returns the errors if all requests failed, and otherwise an empty list
   */
  async #waitForResponses(requests: readonly Promise<unknown>[]): Promise<readonly ChainError[]> {
    try {
      await Promise.any(requests)
    } catch (error) {
      return (error as AggregateError).errors as ChainError[]
    }
    await Promise.race([Promise.allSettled(requests), this.#clock.sleep(STRAGGLER_TIMEOUT_MS)])
    return []
  }
}

/** Formats a block number as RPC endpoints expect it. */
export function formatBlockTag(number: number): Hex {
  return `0x${number.toString(16)}`
}

/** Whether something started less than {@link GRACE_PERIOD_MS} ago. It returns false if it never started. */
function isInGracePeriod(startMs: number | undefined, nowMs: number): boolean {
  return startMs !== undefined && nowMs < startMs + GRACE_PERIOD_MS
}

function getBlockNumber({ block }: Endpoint): number {
  return block?.number ?? -1
}

async function pollEndpoint(endpoint: Endpoint): Promise<void> {
  endpoint.block = undefined
  try {
    endpoint.chainId ??= await endpoint.client.callForNumber('eth_chainId')
    endpoint.block = await fetchLatestBlock(endpoint.client)
    endpoint.pollError = undefined
  } catch (error) {
    endpoint.pollError = (error as ChainError).message
    throw error
  }
}

async function fetchLatestBlock(client: ChainClient): Promise<Block> {
  const block = await client.call('eth_getBlockByNumber', 'latest', false)
  if (!v.is(BlockSchema, block)) {
    throw new ChainError(`${client.host} did not return its latest block. It may still be starting`)
  }
  if (!v.is(BaseFeeSchema, block)) {
    throw new ChainError(
      'unsupported chain: its blocks have no base fee, and gossip-price only sends EIP-1559 transactions',
    )
  }
  return {
    tag: block.number,
    number: Number(block.number),
    baseFee: BigInt(block.baseFeePerGas),
    timeMs: Number(block.timestamp) * 1_000,
  }
}
