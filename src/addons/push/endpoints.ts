/** Polls RPC endpoints, and decides which of them `push` and `deploy` read. */
import * as v from 'valibot'
import { type ChainClient, ChainError, isQuantity } from '../../core/sources/chain/chain-client.ts'
import type { Instant } from '../../lib/clock.ts'
import { MAX_DATE_MS } from '../../lib/text.ts'
import { HOUR_MS } from '../../lib/time.ts'
import type { Hex } from '../../protocol/hex.ts'

export interface Block {
  /** The block number in the hexadecimal form that RPC endpoints expect. */
  readonly tag: Hex
  readonly number: number
  /** In wei per unit of gas. */
  readonly baseFee: bigint
  /** Milliseconds since the Unix epoch. */
  readonly timeMs: number
}

/** A reason to read another endpoint. */
export interface EndpointFailure {
  /**
   * - `failed-request`: the endpoint returned an error or a malformed result.
   * - `no-progress`: its results did not lead to an update. They may be wrong, or there may be a real obstacle.
   * - `wasted-fee`: a transaction reverted, although the endpoint had simulated it.
   */
  readonly kind: 'failed-request' | 'no-progress' | 'wasted-fee'
  readonly reason: string
  /** The hash of the pending transaction, if its wait is the only evidence against the endpoint. */
  readonly stuckTransaction?: string | undefined
}

/** What is known about one RPC endpoint. Times are on the monotonic clock. */
export interface Endpoint {
  readonly client: ChainClient
  chainId?: bigint
  /** The block that the endpoint returned in the current poll. */
  block?: Block | undefined
  /** Why the last poll failed. */
  pollError?: string | undefined
  /** Since when the endpoint has been failing, lagging, or serving the wrong chain. */
  problemSinceMs?: number | undefined
  demotion?: Demotion | undefined
}

interface Demotion extends EndpointFailure {
  /** Until when the other endpoints are preferred. */
  readonly untilMs: number
  /** Whether the endpoint's previous demotion ended less than an hour before this one began. */
  readonly isRepeated: boolean
}

/** How far an endpoint may lag behind the others, and how far a block's time may differ from the local clock. */
export const MAX_LAG_MS = 60_000

/**
 * How long an endpoint is avoided after a failure. It always gets another chance, because it may be the only one that
 * serves events. Repeating a failed request costs nothing, whereas each wrong result can cost a price or a fee.
 */
const DEMOTION_MS: Readonly<Record<EndpointFailure['kind'], { readonly first: number; readonly repeated: number }>> = {
  'failed-request': { first: 60_000, repeated: 60_000 },
  'no-progress': { first: 60_000, repeated: HOUR_MS },
  'wasted-fee': { first: HOUR_MS, repeated: HOUR_MS },
}

/** The length of `0x` and 256 bits, which is the size of the EVM's largest numbers. */
const MAX_QUANTITY_LENGTH = 66

/** A number as JSON-RPC encodes it, such as `0x1a`. */
export const QuantitySchema = v.custom<Hex>((value) => isQuantity(value) && value.length <= MAX_QUANTITY_LENGTH)
const BlockSchema = v.object({
  number: v.pipe(
    QuantitySchema,
    v.check((number) => Number.isSafeInteger(Number(number))),
  ),
  timestamp: v.pipe(
    QuantitySchema,
    v.check((seconds) => Number(seconds) * 1_000 <= MAX_DATE_MS),
  ),
})
const BaseFeeSchema = v.object({ baseFeePerGas: QuantitySchema })

export function demote(endpoint: Endpoint, failure: EndpointFailure, nowMs: number): void {
  const isRepeated = endpoint.demotion !== undefined && nowMs < endpoint.demotion.untilMs + HOUR_MS
  const { first, repeated } = DEMOTION_MS[failure.kind]
  endpoint.demotion = { ...failure, untilMs: nowMs + (isRepeated ? repeated : first), isRepeated }
}

export function isDemoted({ demotion }: Endpoint, nowMs: number): boolean {
  return demotion !== undefined && nowMs < demotion.untilMs
}

export function hasFutureBlock(endpoint: Endpoint, wallMs: number): boolean {
  return getBlockTimeMs(endpoint) > wallMs + MAX_LAG_MS
}

/**
 * Returns the endpoints that are up to date, with the best one first: the one with the highest block among those that
 * are not demoted. If several have that block, the user's order decides.
 */
export function rankEndpoints(endpoints: readonly Endpoint[], { wallMs, monoMs }: Instant): readonly Endpoint[] {
  const responding = endpoints.filter(({ block }) => block !== undefined)
  const plausible = responding.filter((endpoint) => !hasFutureBlock(endpoint, wallMs))
  // If every block is in the future, it is the local clock that is wrong.
  const candidates = plausible.length > 0 ? plausible : responding

  // On an idle or halted chain, only the newest block is up to date.
  const newestTimeMs = Math.max(...candidates.map(getBlockTimeMs))
  const oldestTimeMs = Math.min(wallMs - MAX_LAG_MS, newestTimeMs)
  const upToDate = candidates.filter((endpoint) => getBlockTimeMs(endpoint) >= oldestTimeMs)

  const byHeight = upToDate.toSorted((a, b) => getBlockNumber(b) - getBlockNumber(a))
  return byHeight.toSorted((a, b) => Number(isDemoted(a, monoMs)) - Number(isDemoted(b, monoMs)))
}

/**
 * Updates an endpoint's newest block.
 *
 * @throws {ChainError}
 */
export async function pollEndpoint(endpoint: Endpoint): Promise<void> {
  endpoint.block = undefined
  try {
    endpoint.chainId ??= await fetchChainId(endpoint.client)
    endpoint.block = await fetchLatestBlock(endpoint.client)
    endpoint.pollError = undefined
  } catch (error) {
    endpoint.pollError = (error as ChainError).message
    throw error
  }
}

/** Formats a block number as RPC endpoints expect it. */
export function formatBlockTag(number: number): Hex {
  return `0x${number.toString(16)}`
}

function getBlockNumber({ block }: Endpoint): number {
  return block?.number ?? -1
}

function getBlockTimeMs({ block }: Endpoint): number {
  return block?.timeMs ?? 0
}

async function fetchChainId(client: ChainClient): Promise<bigint> {
  const chainId = await client.callForNumber('eth_chainId')
  const isPossible = chainId > 0n && chainId <= Number.MAX_SAFE_INTEGER
  if (!isPossible) throw new ChainError(`${client.host} returned an impossible chain id: check the URL`)
  return chainId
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
