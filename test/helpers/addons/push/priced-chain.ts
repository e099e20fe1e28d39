import { Transaction } from 'micro-eth-signer'
import { Account, type AccountState, type TransactionRequest } from '../../../../src/addons/push/account.ts'
import { Chain } from '../../../../src/addons/push/chain.ts'
import { ChainError } from '../../../../src/core/sources/chain/chain-client.ts'
import type { Err } from '../../../../src/lib/result.ts'
import type { Hex } from '../../../../src/protocol/hex.ts'
import { ManualClock } from '../../manual-clock.ts'
import { alice, bob } from '../../protocol/statements.ts'

export interface SentTransaction {
  readonly hash: string
  readonly raw: {
    readonly nonce: bigint
    readonly data: Hex
    readonly gasLimit: bigint
    readonly maxFeePerGas: bigint
    readonly maxPriorityFeePerGas: bigint
  }
}

export const GWEI = 10n ** 9n
export const REPLACE_AFTER_MS = 30_000

export function startAccount(chainId = 5n): {
  readonly clock: ManualClock
  readonly chain: PricedChain
  readonly account: Account
} {
  const clock = new ManualClock()
  const chain = new PricedChain(clock, [], chainId)
  return { clock, chain, account: new Account({ clock, chain }, alice) }
}

export function createRequest(round: number): TransactionRequest {
  return {
    to: bob.address,
    sequence: round,
    data: `0x0${round % 10}`,
    estimateGas: async () => 80_000n,
    maxFee: 10n ** 18n,
    maxFeePerDay: 10n ** 20n,
    reservedTransactions: 0n,
  }
}

let blocks = 0

/** What the account has in a new block. */
export function createState(baseFee: bigint, nonce = 0n): AccountState {
  return { block: { tag: '0x1', number: ++blocks, baseFee, timeMs: 0 }, nonce, balance: 10n ** 20n }
}

/** Keeps all transactions pending. */
class PricedChain extends Chain {
  /** Undefined if the endpoint doesn't support `eth_maxPriorityFeePerGas`. */
  tip: bigint | undefined = 0n
  gasPrice = 0n
  nonceAfterPending = 0n
  getReceipt: (hash: string) => unknown = () => null
  getRejection: (tip: bigint) => string | undefined = () => undefined
  readonly sent: SentTransaction[] = []

  override async callForNumber(method: string): Promise<bigint> {
    if (method === 'eth_gasPrice') return this.gasPrice
    if (method !== 'eth_maxPriorityFeePerGas') return this.nonceAfterPending
    if (this.tip === undefined) throw new ChainError('the method does not exist')
    return this.tip
  }

  override async call(_method: string, hash: unknown): Promise<unknown> {
    return this.getReceipt(String(hash))
  }

  override async broadcast(raw: string): Promise<Err | undefined> {
    const transaction = Transaction.fromHex(raw) as SentTransaction
    this.sent.push(transaction)
    const error = this.getRejection(transaction.raw.maxPriorityFeePerGas)
    return error === undefined ? undefined : { error }
  }
}
