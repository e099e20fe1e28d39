import { ChainError, isQuantity } from '../chain/chain-client.ts'
import type { Address } from '../protocol/address.ts'
import { hashString } from '../protocol/eip712.ts'
import { toHex } from '../protocol/hex.ts'
import type { Price } from '../protocol/price.ts'
import type { Round } from '../protocol/statement.ts'
import type { FeedPrice, FeedSigners } from './feed-contract.ts'

/** A price that a feed has accepted. */
export interface SubmittedPrice extends FeedPrice {
  /** The hash of the transaction, if the price is known from an event. */
  readonly transaction: string | undefined
}

/** A call to `setSigners`, or the deployment. */
export interface SignersEvent extends FeedSigners {
  readonly transaction: string
  readonly block: number
}

export interface FeedEvents {
  /** Feeds of releases before 0.5 don't emit these. */
  readonly prices: readonly SubmittedPrice[]
  readonly signerChanges: readonly SignersEvent[]
}

const ANSWER_UPDATED = toHex(hashString('AnswerUpdated(int256,uint256,uint256)'))
const SIGNERS_CHANGED = toHex(hashString('SignersChanged(address[],uint256)'))
export const EVENT_TOPICS = [ANSWER_UPDATED, SIGNERS_CHANGED] as const

/** A feed stores the time in 48 bits of milliseconds. Larger rounds and times can't come from a feed. */
const TIME_LIMIT_MS = 2 ** 48

interface Log {
  readonly topics: readonly string[]
  readonly data: string
  readonly transactionHash: string
  readonly blockNumber: string
}

/**
 * Decodes the result of `eth_getLogs` for {@link EVENT_TOPICS}.
 *
 * @throws {ChainError} if it is malformed
 */
export function parseEvents(result: unknown): FeedEvents {
  if (!Array.isArray(result) || !result.every(isLog)) throw createMalformedError()
  return {
    prices: result.filter(({ topics }) => topics[0] === ANSWER_UPDATED).map(parseAnswerUpdated),
    signerChanges: result.filter(({ topics }) => topics[0] === SIGNERS_CHANGED).map(parseSignersChanged),
  }
}

function parseAnswerUpdated({ topics, data, transactionHash }: Log): SubmittedPrice {
  const [, price, roundId] = topics
  const round = Number(roundId) as Round
  const timeMs = Number(data) * 1_000
  if (price === undefined || !(round <= timeMs && timeMs < TIME_LIMIT_MS)) throw createMalformedError()
  return { price: BigInt(price) as Price, round, timeMs, transaction: transactionHash }
}

function parseSignersChanged({ data, transactionHash, blockNumber }: Log): SignersEvent {
  // The words are the offset of the list, the minimum, the length of the list, and its addresses.
  const [, minimum, , ...addresses] = data.slice(2).toLowerCase().match(/.{64}/g) ?? []
  if (minimum === undefined) throw createMalformedError()
  return {
    signers: addresses.map((word) => `0x${word.slice(-40)}` as Address),
    minimum: Number.parseInt(minimum, 16),
    transaction: transactionHash,
    block: Number(blockNumber),
  }
}

function isLog(value: unknown): value is Log {
  const { topics, data, transactionHash, blockNumber } = (value ?? {}) as Partial<Record<keyof Log, unknown>>
  return Array.isArray(topics) && [...topics, data, transactionHash, blockNumber].every(isQuantity)
}

function createMalformedError(): ChainError {
  return new ChainError('the RPC endpoint returned malformed events for eth_getLogs')
}
