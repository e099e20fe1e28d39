import * as v from 'valibot'
import { ChainError, isQuantity } from '../../core/sources/chain/chain-client.ts'
import type { Address } from '../../protocol/address.ts'
import { hashString } from '../../protocol/eip712.ts'
import { type Hex, toHex } from '../../protocol/hex.ts'
import type { Price } from '../../protocol/price.ts'
import type { Round } from '../../protocol/statement.ts'
import type { Chain } from './chain.ts'
import { QuantitySchema, formatBlockTag } from './endpoints.ts'
import type { FeedPrice, FeedSigners } from './feed-contract.ts'

/** A price that a feed has accepted. */
export interface SubmittedPrice extends FeedPrice {
  /** The hash of the transaction, if the price is known from an event. */
  readonly transaction: string | undefined
}

/** A new signer list, which was set by a call to `setSigners` or by the deployment. */
export interface SignersEvent extends FeedSigners {
  readonly transaction: string
  readonly block: number
}

export interface FeedEvents {
  /** Always empty for feeds from releases before 0.5, which emit no event for a price. */
  readonly prices: readonly SubmittedPrice[]
  readonly signerChanges: readonly SignersEvent[]
}

const ANSWER_UPDATED_TOPIC = toHex(hashString('AnswerUpdated(int256,uint256,uint256)'))
const SIGNERS_CHANGED_TOPIC = toHex(hashString('SignersChanged(address[],uint256)'))

/** A feed stores a price's time, in milliseconds, in 48 bits. An event with a time of this size or more must be malformed. */
const TIME_LIMIT_MS = 2 ** 48

/** The fields of an `eth_getLogs` entry. Topics and hashes have 256 bits, so `QuantitySchema` fits them too. */
const LogSchema = v.object({
  topics: v.array(QuantitySchema),
  data: v.custom<Hex>(isQuantity),
  transactionHash: QuantitySchema,
  blockNumber: QuantitySchema,
})
const LogsSchema = v.array(LogSchema)
type Log = v.InferOutput<typeof LogSchema>

/**
 * Fetches the events that a feed contract emitted in a range of blocks. Both ends of the range are inclusive.
 *
 * @throws {ChainError} if the request fails or the response is malformed
 */
export async function fetchFeedEvents(
  chain: Chain,
  feed: Address,
  blocks: { readonly first: number; readonly last: number },
): Promise<FeedEvents> {
  const logs = await chain.call('eth_getLogs', {
    address: feed,
    // A nested list matches either of its topics.
    topics: [[ANSWER_UPDATED_TOPIC, SIGNERS_CHANGED_TOPIC]],
    fromBlock: formatBlockTag(blocks.first),
    toBlock: formatBlockTag(blocks.last),
  })
  if (!v.is(LogsSchema, logs)) throw createMalformedError()
  return {
    prices: logs.filter(({ topics }) => topics[0] === ANSWER_UPDATED_TOPIC).map(parseAnswerUpdated),
    signerChanges: logs.filter(({ topics }) => topics[0] === SIGNERS_CHANGED_TOPIC).map(parseSignersChanged),
  }
}

function parseAnswerUpdated({ topics, data, transactionHash }: Log): SubmittedPrice {
  // The price and the round are indexed arguments. The data contains only the time, in seconds.
  const [, price, roundId] = topics
  const round = Number(roundId) as Round
  const timeMs = Number(data) * 1_000
  // This is only a loose sanity check. A round lasts at least 1 ms, so its number can't exceed the time in milliseconds.
  const isInRange = round <= timeMs && timeMs < TIME_LIMIT_MS
  if (price === undefined || !isInRange) throw createMalformedError()
  return { price: BigInt(price) as Price, round, timeMs, transaction: transactionHash }
}

function parseSignersChanged({ data, transactionHash, blockNumber }: Log): SignersEvent {
  // The data consists of 32-byte words: the offset of the list, the minimum, the length of the list, and its addresses.
  const words = data.slice(2).toLowerCase().match(/.{64}/g) ?? []
  const [, minimum, , ...addresses] = words
  if (minimum === undefined) throw createMalformedError()
  return {
    signers: addresses.map((word) => `0x${word.slice(-40)}` as Address),
    minimum: Number.parseInt(minimum, 16),
    transaction: transactionHash,
    block: Number(blockNumber),
  }
}

function createMalformedError(): ChainError {
  return new ChainError('the RPC endpoint returned malformed events for eth_getLogs')
}
