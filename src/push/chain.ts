import type { Clock } from '../lib/clock.ts'
import { formatUtcTime } from '../lib/text.ts'
import type { Hex } from '../protocol/hex.ts'
import { type ChainClient, ChainError, isQuantity } from '../chain/chain-client.ts'

export interface Block {
  /** The number, as servers take it. */
  readonly tag: Hex
  readonly number: number
  /** Wei for a unit of gas. */
  readonly baseFee: bigint
  readonly timeMs: number
}

/** How long other servers may take after one has answered, milliseconds. */
const STRAGGLER_TIMEOUT_MS = 1_000
/** How far a server may be behind the others, or the newest block behind the clock, milliseconds. */
const MAX_LAG_MS = 60_000

interface Endpoint {
  readonly client: ChainClient
  chainId?: bigint
  block?: Block | undefined
  /** Why it gave no block. */
  error?: string | undefined
  /** Since when it has had no block, or an old one, on the monotonic clock. */
  problemSinceMs?: number | undefined
  /** When something could not be read from it, on the monotonic clock. */
  failedAtMs?: number
}

/** A chain, read from the server that has its newest block. Its methods throw {@link ChainError}. */
export class Chain {
  readonly #clock: Clock
  readonly #endpoints: readonly Endpoint[]
  #chainId: bigint | undefined
  #reader: Endpoint | undefined
  #newest: Block | undefined
  /** Since when servers have had lower ones only, on the monotonic clock. */
  #lowerSinceMs: number | undefined
  /** What was wrong with the newest block, so that a feed may be another one by now. */
  blockTimeProblem: string | undefined
  /** What is wrong with servers that are left out. */
  warnings: readonly string[] = []

  /** @param chainId - undefined: that of the first server */
  constructor(clock: Clock, clients: readonly ChainClient[], chainId?: bigint) {
    this.#clock = clock
    this.#endpoints = clients.map((client) => ({ client }))
    this.#chainId = chainId
  }

  /** Known after {@link fetchNewestBlock}. */
  get id(): bigint {
    if (this.#chainId === undefined) throw new Error('no server has been asked yet')
    return this.#chainId
  }

  get traits(): ChainTraits {
    return TRAITS_BY_CHAIN_ID[`${this.id}`] ?? DEFAULT_TRAITS
  }

  /** Asks all servers. What is read next comes from the one that has this block. */
  async fetchNewestBlock(): Promise<Block> {
    await this.#waitFor(this.#endpoints.map(pollEndpoint))
    this.#chainId ??= this.#endpoints.find(({ chainId }) => chainId !== undefined)?.chainId
    const nowMs = this.#clock.now().monoMs
    const isRecent = (atMs = -Infinity): boolean => nowMs < atMs + MAX_LAG_MS
    const found = this.#usable.filter(({ block }) => block !== undefined)
    const working = found.filter(({ failedAtMs: failedMs }) => !isRecent(failedMs))
    const [best] = (working.length > 0 ? working : found).toSorted((a, b) => getBlockNumber(b) - getBlockNumber(a))
    if (best?.block === undefined)
      throw new ChainError(this.#endpoints.flatMap((server) => this.#describeEndpointProblem(server) ?? []).join('; '))
    this.#reader = best
    // Another server may have answered that does not know the newest block yet.
    if (getBlockNumber(best) >= (this.#newest?.number ?? 0)) this.#lowerSinceMs = undefined
    else this.#lowerSinceMs ??= nowMs
    if (this.#newest === undefined || !isRecent(this.#lowerSinceMs)) this.#newest = best.block
    this.blockTimeProblem = this.#describeTimeProblem(this.#newest.timeMs)
    this.warnings = this.#endpoints.flatMap((server) => {
      const fault = this.#describeEndpointProblem(server)
      server.problemSinceMs = fault === undefined ? undefined : (server.problemSinceMs ?? nowMs)
      return fault === undefined || isRecent(server.problemSinceMs) ? [] : fault
    })
    return this.#newest
  }

  /** Something could not be read: for a minute, another server is preferred. */
  demoteEndpoint(): void {
    if (this.#reader !== undefined) this.#reader.failedAtMs = this.#clock.now().monoMs
  }

  call(method: string, ...params: readonly unknown[]): Promise<unknown> {
    return this.#client.call(method, ...params)
  }

  /** Calls a method whose result is a number. */
  callForNumber(method: string, ...params: readonly unknown[]): Promise<bigint> {
    return this.#client.callForNumber(method, ...params)
  }

  /** Sends a transaction to all servers. @returns why none accepted it, or undefined */
  async broadcast(raw: string): Promise<string | undefined> {
    const sent = this.#usable.map(({ client }) => client.call('eth_sendRawTransaction', raw))
    const [first] = await this.#waitFor(sent)
    return first?.message
  }

  #describeTimeProblem(timeMs: number): string | undefined {
    const aheadMs = timeMs - this.#clock.now().wallMs
    if (aheadMs > MAX_LAG_MS)
      return `the newest block is of ${formatUtcTime(timeMs)}: the clock of this machine is slow`
    if (aheadMs >= -MAX_LAG_MS || !this.traits.hasRegularBlocks) return undefined
    return `the newest block is of ${formatUtcTime(timeMs)}: the server is behind, the chain has halted, or the clock of this machine is fast`
  }

  get #client(): ChainClient {
    if (this.#reader === undefined) throw new Error('no server has been asked yet')
    return this.#reader.client
  }

  get #usable(): readonly Endpoint[] {
    return this.#endpoints.filter(({ chainId }) => chainId === this.#chainId)
  }

  #describeEndpointProblem({ client: { host }, chainId, block, error }: Endpoint): string | undefined {
    if (chainId !== undefined && chainId !== this.#chainId) {
      return `${host} is a server of chain ${chainId}, not of ${this.#chainId}: check --rpc and --chain-id`
    }
    const isBehind = block !== undefined && block.timeMs < (this.#newest?.timeMs ?? 0) - MAX_LAG_MS
    return isBehind ? `${host} has no block after ${formatUtcTime(block.timeMs)}` : error
  }

  /** Waits for requests to servers, and only a little longer than for the first success. @returns the errors, if all fail */
  async #waitFor(requests: readonly Promise<unknown>[]): Promise<readonly ChainError[]> {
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

function getBlockNumber({ block }: Endpoint): number {
  return block?.number ?? -1
}

async function pollEndpoint(server: Endpoint): Promise<void> {
  server.block = undefined
  try {
    server.chainId ??= await server.client.callForNumber('eth_chainId')
    server.block = await fetchLatestBlock(server.client)
    server.error = undefined
  } catch (error) {
    server.error = (error as ChainError).message
    throw error
  }
}

async function fetchLatestBlock(client: ChainClient): Promise<Block> {
  const block = await client.call('eth_getBlockByNumber', 'latest', false)
  const { number: tag, baseFeePerGas, timestamp } = (block ?? {}) as Readonly<Record<string, unknown>>
  if (!isQuantity(tag) || !isQuantity(timestamp)) {
    throw new ChainError(`${client.host} has no newest block: is it still starting?`)
  }
  if (!isQuantity(baseFeePerGas)) {
    throw new ChainError('the chain has no base fee (EIP-1559), which transactions of this program need')
  }
  return { tag, number: Number(tag), baseFee: BigInt(baseFeePerGas), timeMs: Number(timestamp) * 1_000 }
}

/** In what chains differ, as far as it matters here. */
interface ChainTraits {
  /** The default of `--max-fee`, wei. */
  readonly maxFee: bigint
  /** The least tip that servers accept, wei for a unit of gas. Some suggest less. */
  readonly minTip: bigint
  /** Whether there are blocks without transactions, so that an old newest block is a fault. */
  readonly hasRegularBlocks: boolean
}

const GWEI = 10n ** 9n
const ETHER = 10n ** 18n

const DEFAULT_TRAITS: ChainTraits = { maxFee: ETHER / 100n, minTip: 0n, hasRegularBlocks: false }
const ROLLUP_TRAITS: ChainTraits = { maxFee: ETHER / 1_000n, minTip: 0n, hasRegularBlocks: true }
/** Its currency is worth much less than ether. */
const POLYGON_TRAITS: ChainTraits = { maxFee: ETHER, minTip: 25n * GWEI, hasRegularBlocks: true }

const TRAITS_BY_CHAIN_ID: Readonly<Record<string, ChainTraits>> = {
  /** Ethereum. */
  1: { ...DEFAULT_TRAITS, hasRegularBlocks: true },
  /** OP Mainnet. */
  10: ROLLUP_TRAITS,
  /** Polygon, and its test network. */
  137: POLYGON_TRAITS,
  80_002: POLYGON_TRAITS,
  /** Base. */
  8_453: ROLLUP_TRAITS,
  /** Arbitrum One, which always has transactions. */
  42_161: ROLLUP_TRAITS,
}
