import * as v from 'valibot'
import { ChainError } from '../../core/sources/chain/chain-client.ts'
import { isObject } from '../../lib/json.ts'
import type { Chain } from './chain.ts'
import { QuantitySchema } from './endpoints.ts'

export type Receipt = Readonly<Record<string, unknown>>

interface ReceiptSearch<Attempt> {
  readonly executed?: Attempt & { readonly receipt: Receipt }
  /** Set if no receipt was found and a request failed. One of the transactions may then have been executed after all. */
  readonly error?: ChainError | undefined
}

/**
 * Finds out which of several transactions with the same nonce the chain has executed.
 *
 * @param attempts - oldest first
 */
export async function findExecutedAttempt<Attempt extends { readonly hash: string }>(
  chain: Chain,
  attempts: readonly Attempt[],
): Promise<ReceiptSearch<Attempt>> {
  let firstError: ChainError | undefined
  for (const attempt of attempts.toReversed()) {
    try {
      const receipt = await chain.call('eth_getTransactionReceipt', attempt.hash)
      if (receipt === null) continue
      if (!isObject(receipt)) throw new ChainError('the RPC endpoint returned a malformed receipt')
      return { executed: { ...attempt, receipt } }
    } catch (error) {
      if (!(error instanceof ChainError)) throw error
      // While geth builds its index, it responds with an error instead of null for a transaction that wasn't executed.
      firstError ??= error
    }
  }
  return { error: firstError }
}

/** Returns a numeric field of a receipt, or 0 if the field is missing or malformed. */
export function getQuantity(receipt: Receipt, field: string): bigint {
  const value = receipt[field]
  return v.is(QuantitySchema, value) ? BigInt(value) : 0n
}
