import { Transaction } from 'micro-eth-signer'
import { isQuantity } from '../chain/chain-client.ts'
import type { PrivateKey } from '../keys/keystore.ts'
import type { Clock } from '../lib/clock.ts'
import { getOrInsert } from '../lib/memoize.ts'
import type { SecretValue } from '../lib/secret-value.ts'
import type { Address } from '../protocol/address.ts'
import type { Hex } from '../protocol/hex.ts'
import type { Block, Chain } from './chain.ts'
import { SignedTransactions } from './signed-transactions.ts'

/** After this time, a transaction that is in no block is replaced, milliseconds: two or three blocks of Ethereum. */
const REPLACE_AFTER_MS = 30_000
/** How long the receipt of a transaction may be missing, milliseconds. */
const RECEIPT_TIMEOUT_MS = 60_000
/** Between requests while a transaction is pending, milliseconds. */
export const PENDING_POLL_INTERVAL_MS = 4_000
/** A replacement never offers more than this multiple of the current fees, however often an earlier one was refused. */
const MAX_FEE_MULTIPLE = 10n

/** Who pays, and on which chain. */
export interface Payer {
  readonly key: PrivateKey
  /** Servers of the chain. */
  readonly rpc: readonly SecretValue<string>[]
  /** Undefined: that of the first server. */
  readonly chainId: bigint | undefined
}

/** What the account has in a block. */
export interface AccountState {
  readonly block: Block
  readonly nonce: bigint
  /** Wei. */
  readonly balance: bigint
}

/** A transaction that is wanted. */
export interface TransactionRequest {
  /** The feed; `0x` creates a contract. */
  readonly to: Hex
  readonly data: Hex
  /** Higher than that of all earlier ones of the feed. */
  readonly order: number
  /** Simulates the call. */
  readonly estimateGas: () => Promise<bigint>
  /** The largest fee of the transaction, wei. */
  readonly maxFee: bigint
  /** The largest fee of all in 24 hours. */
  readonly maxFeePerDay: bigint
  /** For so many more urgent transactions, up to half of it is left. */
  readonly reservedTransactions: bigint
}

/** Wei for a unit of gas: the limit, and what the block producer gets. */
interface Fees {
  readonly limit: bigint
  readonly tip: bigint
}

interface SentTransaction<Wanted> extends Fees {
  readonly push: Wanted
  readonly nonce: bigint
  readonly gas: bigint
  readonly sentAtMs: number
  /** The number of the newest block at that time. */
  readonly sentAfterBlock: number
  readonly raw: string
  /** All transactions with this nonce, of which the chain executes one. */
  readonly attempts: readonly { readonly hash: string; readonly push: Wanted }[]
}

/** Why nothing was sent. `signed`: it was signed with another nonce, so that it could be paid for twice. */
type NotSentReason = 'signed' | 'fee-limit' | 'day-limit' | 'no-balance'

/** `pending`: it is in no block yet, and gets more time. `refused`: no server takes it, see {@link Account.rejectionReason}. */
export type SendResult = 'sent' | 'replaced' | 'pending' | 'refused' | NotSentReason

/** A transaction that is pending no more. */
export interface SettledTransaction<Wanted> {
  readonly push: Wanted
  /** `reverted`: it was paid for, and the feed did not take it. `displaced`: the chain has another one with its nonce. */
  readonly outcome: 'taken' | 'reverted' | 'displaced'
  readonly receipt?: Readonly<Record<string, unknown>>
}

/**
 * An account that pays for transactions. It sends one at a time, always with the next nonce of the chain, so that at most
 * one of several attempts is ever paid for, also after a restart and when other processes use the same key.
 */
export class Account<Wanted extends TransactionRequest = TransactionRequest> {
  readonly address: Address
  readonly #clock: Clock
  readonly #chain: Chain
  readonly #key: PrivateKey
  /** By feed. */
  readonly #signedByFeed = new Map<Hex, SignedTransactions>()
  #pending: SentTransaction<Wanted> | undefined
  #lastBroadcastMs = -Infinity
  /** Since when the chain has passed its nonce, or a transaction of another process is pending. */
  #unknownSinceMs: number | undefined
  /** What the main chain of a rollup took for the last transaction, wei. */
  #rollupFee = 0n
  /** Of all feeds for which it pays, if only the heartbeat makes them due. */
  pushesPerDay = 0
  /** When it was last read, wei. */
  balance: bigint | undefined
  /** The whole fee of the last transaction, wei. */
  lastFee: bigint | undefined
  /** Why the last transaction was not accepted; undefined when it was. */
  rejectionReason: string | undefined

  constructor(components: { readonly clock: Clock; readonly chain: Chain }, key: PrivateKey) {
    this.#clock = components.clock
    this.#chain = components.chain
    this.#key = key
    this.address = key.address
  }

  /** What was sent with this nonce. */
  getPendingRequest({ nonce }: AccountState): Wanted | undefined {
    return this.#pending?.nonce === nonce ? this.#pending.push : undefined
  }

  /** What was signed for a feed. */
  getSignedTransactions(feed: Hex): SignedTransactions {
    return getOrInsert(this.#signedByFeed, feed, () => new SignedTransactions())
  }

  get isPending(): boolean {
    return this.#pending !== undefined
  }

  /** How long the balance lasts at the current fees, if nothing but the heartbeat makes pushes due. */
  get balanceDays(): number | undefined {
    const { balance, lastFee = 0n } = this
    return balance === undefined || lastFee === 0n ? undefined : Number(balance / lastFee) / this.pushesPerDay
  }

  /** @throws {ChainError} */
  async readState(block: Block): Promise<AccountState> {
    const [nonce, balance] = await Promise.all([
      this.#chain.callForNumber('eth_getTransactionCount', this.address, block.tag),
      this.#chain.callForNumber('eth_getBalance', this.address, block.tag),
    ])
    this.balance = balance
    return { block, nonce, balance }
  }

  /**
   * Finds out what became of the transaction that was pending.
   *
   * @returns undefined while it is in no block
   * @throws {ChainError}
   */
  async settle({ nonce }: AccountState): Promise<SettledTransaction<Wanted> | undefined> {
    if (this.#pending === undefined || this.#pending.nonce >= nonce) return undefined
    const { push: last, nonce: used, attempts } = this.#pending
    const receipts = await Promise.all(attempts.map(({ hash }) => this.#chain.call('eth_getTransactionReceipt', hash)))
    const place = receipts.findLastIndex((each) => each !== null)
    // Another server may have answered, which lacks the block.
    if (place < 0 && this.#isRecent(RECEIPT_TIMEOUT_MS)) return undefined
    this.#pending = undefined
    this.#unknownSinceMs = undefined
    const { push } = attempts[place] ?? {}
    if (push === undefined) return { push: last, outcome: 'displaced' }
    for (const { push: other } of attempts) {
      if (other.data !== push.data) this.getSignedTransactions(other.to).release(other.order, used)
    }
    const receipt = receipts[place] as Readonly<Record<string, unknown>>
    const amountOf = (name: string): bigint => (isQuantity(receipt[name]) ? BigInt(receipt[name]) : 0n)
    this.#rollupFee = amountOf('l1Fee')
    this.lastFee = amountOf('gasUsed') * amountOf('effectiveGasPrice') + this.#rollupFee
    return { push, receipt, outcome: receipt['status'] === '0x1' ? 'taken' : 'reverted' }
  }

  /**
   * Sends a transaction. While one is pending, it is sent again, or replaced: by another one, or with higher fees when it had
   * enough time.
   *
   * @throws {ChainError} also when the contract would revert: then nothing is sent
   */
  async send(push: Wanted, { block, nonce, balance }: AccountState): Promise<SendResult> {
    const nowMs = this.#clock.now().monoMs
    const signed = this.getSignedTransactions(push.to)
    const sent = this.#pending?.nonce === nonce ? this.#pending : undefined
    // Without new blocks, higher fees have no effect.
    const isStuck =
      /underpriced|below|base fee|fee ?too ?low/i.test(this.rejectionReason ?? '') ||
      (sent !== undefined &&
        block.number > sent.sentAfterBlock &&
        (sent.limit < block.baseFee || nowMs >= sent.sentAtMs + REPLACE_AFTER_MS))
    if (sent?.push === push && !isStuck) {
      const isRecent = this.rejectionReason === undefined && nowMs < this.#lastBroadcastMs + REPLACE_AFTER_MS
      return isRecent ? 'pending' : this.#rebroadcast(sent)
    }
    if (!signed.canSign(push.order, nonce)) return 'signed'
    if (sent === undefined && (await this.#isWaitingForForeignTransaction(nonce))) return 'pending'

    // The list of signers and the stored price may change until the transaction is in a block.
    const gas = sent?.push === push ? sent.gas : ((await push.estimateGas()) * 5n) / 4n
    const tip = maxBigInt(await this.#fetchSuggestedTip(block), this.#chain.traits.minTip)
    const least = block.baseFee + tip
    const current = { limit: block.baseFee + least, tip }
    const wanted = sent === undefined ? current : raiseFees(current, sent, isStuck)
    this.lastFee = gas * least + this.#rollupFee
    // It waits for something else than fees.
    if (sent !== undefined && wanted.limit > MAX_FEE_MULTIPLE * current.limit) return this.#rebroadcast(sent)

    const limit = minBigInt(wanted.limit, minBigInt(push.maxFee, balance - this.#rollupFee) / gas)
    const fees = { limit, tip: minBigInt(wanted.tip, limit) }
    // A newer price can wait for lower fees in the place of an earlier one.
    const isEnough = fees.limit >= least || (sent?.push.to === push.to && sent.push !== push)
    if (!isEnough || (sent !== undefined && !canReplace(fees, sent))) {
      if (sent !== undefined) await this.#rebroadcast(sent)
      if (sent !== undefined && sent.limit >= least) return 'pending'
      return push.maxFee < balance ? 'fee-limit' : 'no-balance'
    }
    const fee = gas * fees.limit + this.#rollupFee
    const reserve = minBigInt(push.reservedTransactions * fee, push.maxFeePerDay / 2n)
    if (signed.getDailyFees(nowMs, nonce) + fee + reserve > push.maxFeePerDay) return 'day-limit'

    signed.add(push.order, { nonce, atMs: nowMs, fee })
    this.#unknownSinceMs = undefined
    const call = { chainId: this.#chain.id, nonce, to: push.to, value: 0n, data: push.data, gasLimit: gas }
    const unsigned = Transaction.prepare({ ...call, maxFeePerGas: fees.limit, maxPriorityFeePerGas: fees.tip }, false)
    const transaction = unsigned.signBy(this.#key.privateKey.reveal())
    const raw = transaction.toHex()
    const attempts = [...(sent?.attempts ?? []), { hash: transaction.hash.replace(/^(?:0x)?/, '0x'), push }]
    this.#pending = { ...fees, push, nonce, gas, sentAtMs: nowMs, sentAfterBlock: block.number, raw, attempts }
    return this.#broadcast(this.#pending, sent === undefined ? 'sent' : 'replaced')
  }

  /** Servers may lose a transaction, and the same one again costs nothing. */
  #rebroadcast(sent: SentTransaction<Wanted>): Promise<SendResult> {
    return this.#broadcast(sent, this.rejectionReason === undefined ? 'pending' : 'sent')
  }

  async #broadcast({ raw }: SentTransaction<Wanted>, accepted: SendResult): Promise<SendResult> {
    this.#lastBroadcastMs = this.#clock.now().monoMs
    const refusal = await this.#chain.broadcast(raw)
    // They also refuse what they have, and what is in a block already.
    const isKnown = /already|\bknown|replace|nonce/i.test(refusal ?? '')
    this.rejectionReason = isKnown ? undefined : refusal
    return this.rejectionReason === undefined ? accepted : 'refused'
  }

  /** Whether a transaction of an earlier process, or of another one with this key, gets more time. */
  async #isWaitingForForeignTransaction(nonce: bigint): Promise<boolean> {
    const next = await this.#chain.callForNumber('eth_getTransactionCount', this.address, 'pending')
    if (next > nonce) return this.#isRecent(REPLACE_AFTER_MS)
    this.#unknownSinceMs = undefined
    return false
  }

  #isRecent(limitMs: number): boolean {
    const nowMs = this.#clock.now().monoMs
    this.#unknownSinceMs ??= nowMs
    return nowMs < this.#unknownSinceMs + limitMs
  }

  async #fetchSuggestedTip({ baseFee }: Block): Promise<bigint> {
    try {
      return await this.#chain.callForNumber('eth_maxPriorityFeePerGas')
    } catch {
      // Not all servers have it, as it is no part of the specification.
      return maxBigInt((await this.#chain.callForNumber('eth_gasPrice')) - baseFee, 0n)
    }
  }
}

/** Nodes replace a transaction only when both fees rise by a tenth; some chains require an eighth. */
function raiseFees(current: Fees, sent: Fees, isStuck: boolean): Fees {
  // A block producer may have left it out for its tip.
  const least = isStuck ? 2n * sent.tip + current.limit / 32n : sent.tip + sent.tip / 8n
  const tip = maxBigInt(current.tip, least + 1n)
  return { limit: maxBigInt(current.limit - current.tip + tip, sent.limit + sent.limit / 8n + 1n), tip }
}

function canReplace({ limit, tip }: Fees, earlier: Fees): boolean {
  return limit * 8n >= earlier.limit * 9n && tip * 8n >= earlier.tip * 9n
}

function minBigInt(a: bigint, b: bigint): bigint {
  return a < b ? a : b
}

function maxBigInt(a: bigint, b: bigint): bigint {
  return a > b ? a : b
}
