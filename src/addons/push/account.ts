import { Transaction } from 'micro-eth-signer'
import type { PrivateKey } from '../../core/keys/keystore.ts'
import { isQuantity } from '../../core/sources/chain/chain-client.ts'
import type { Clock } from '../../lib/clock.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import type { SecretValue } from '../../lib/secrets/secret-value.ts'
import type { Address } from '../../protocol/address.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { Block, Chain } from './chain.ts'
import { type Fees, canReplace, computeReplacementFees, maxBigInt, minBigInt } from './fees.ts'
import { SignedTransactions } from './signed-transactions.ts'

/** A transaction that is still pending after this time is replaced. On Ethereum, that is two or three blocks. */
const REPLACE_AFTER_MS = 30_000
/** How long to wait for a transaction's receipt after the chain has used the transaction's nonce. */
const RECEIPT_TIMEOUT_MS = 60_000
/** How often to poll the chain while a transaction is pending. */
export const PENDING_POLL_INTERVAL_MS = 4_000
/** A replacement never offers more than this multiple of the current fees, no matter how many attempts came before it. */
const MAX_FEE_MULTIPLE = 10n

/** Matches the errors with which RPC endpoints reject a transaction whose fees are too low. */
const UNDERPRICED_ERROR = /underpriced|below|base fee|fee ?too ?low/i
/** Matches the errors which report that a transaction with this nonce is already pending or in a block. They are not failures. */
const ALREADY_KNOWN_ERROR = /already|\bknown|replace|nonce/i

/** The key that pays for transactions, and the chain on which it pays. */
export interface Payer {
  readonly key: PrivateKey
  /** The URLs of the chain's RPC endpoints. */
  readonly rpc: readonly SecretValue<string>[]
  /** Defaults to the chain id of the first endpoint that responds. */
  readonly chainId: bigint | undefined
}

/** An account's nonce and balance in one block. */
export interface AccountState {
  readonly block: Block
  readonly nonce: bigint
  /** In wei. */
  readonly balance: bigint
}

/** A contract call that an {@link Account} is asked to send. The account chooses the nonce and the fees. */
export interface TransactionRequest {
  /** The address of the feed contract, or `0x` to deploy a contract. */
  readonly to: Hex
  readonly data: Hex
  /**
   * Identifies the request, so that it is never paid for twice. It must be higher than the sequence numbers of all earlier
   * requests for this feed.
   */
  readonly sequence: number
  /** Simulates the call, and throws if it would revert. */
  readonly estimateGas: () => Promise<bigint>
  /** The most that this transaction may cost, in wei. */
  readonly maxFee: bigint
  /** The most that all of the feed's transactions may cost within 24 hours, in wei. */
  readonly maxFeePerDay: bigint
  /**
   * The number of future transactions with a higher priority, such as heartbeat updates, for which part of `maxFeePerDay` is held
   * back. The reserve never exceeds half of `maxFeePerDay`.
   */
  readonly reservedTransactions: bigint
}

/** The account's most recently signed transaction, while the chain has not used its nonce yet. */
interface PendingTransaction<Request> extends Fees {
  readonly request: Request
  readonly nonce: bigint
  readonly gas: bigint
  /** On the monotonic clock. */
  readonly sentAtMs: number
  /** The number of the newest block when the transaction was sent. */
  readonly sentAfterBlock: number
  /** The signed transaction, in hexadecimal. */
  readonly raw: string
  /** Every transaction that was signed with this nonce. The chain executes at most one of them. */
  readonly attempts: readonly { readonly hash: string; readonly request: Request }[]
}

/**
 * The result of {@link Account.send}.
 *
 * - `sent`: a new transaction was broadcast.
 * - `replaced`: a new transaction was broadcast, and replaces the pending one.
 * - `pending`: an earlier transaction is still waiting to be included in a block.
 * - `refused`: every RPC endpoint rejected the transaction. {@link Account.rejectionReason} explains why.
 * - `already-signed`: the request was signed with another nonce before, so sending it again could cost a second fee.
 * - `fee-limit`, `day-limit` and `no-balance`: the fee would exceed `maxFee`, `maxFeePerDay` or the balance.
 */
export type SendResult =
  | 'sent'
  | 'replaced'
  | 'pending'
  | 'refused'
  | 'already-signed'
  | 'fee-limit'
  | 'day-limit'
  | 'no-balance'

export type Receipt = Readonly<Record<string, unknown>>

/** A transaction that is no longer pending. */
export interface SettledTransaction<Request> {
  readonly request: Request
  /**
   * - `taken`: the transaction succeeded.
   * - `reverted`: the transaction cost a fee, but had no effect.
   * - `displaced`: the chain executed another process's transaction with the same nonce.
   *
   * These names are label values of a metric.
   */
  readonly outcome: 'taken' | 'reverted' | 'displaced'
  readonly receipt?: Receipt
}

/**
 * An account that signs, sends and pays for transactions.
 *
 * It has at most one pending transaction, and always uses the next nonce that the chain expects. Of several attempts, only one
 * can therefore cost a fee, even after a restart or when other processes use the same key.
 */
export class Account<Request extends TransactionRequest = TransactionRequest> {
  readonly address: Address
  /**
   * How many heartbeat updates this account pays for per day, across all of its feeds. A heartbeat update refreshes a feed's price
   * even if the price hasn't moved.
   */
  pushesPerDay = 0
  /** The balance when it was last read, in wei. */
  balance: bigint | undefined
  /** The total fee of the last transaction, in wei. It is an estimate until the transaction is in a block. */
  lastFee: bigint | undefined
  /** Why the RPC endpoints rejected the last broadcast, or undefined if they accepted it. */
  rejectionReason: string | undefined

  readonly #clock: Clock
  readonly #chain: Chain
  readonly #key: PrivateKey
  readonly #signedByFeed = new Map<Hex, SignedTransactions>()
  #pending: PendingTransaction<Request> | undefined
  #lastBroadcastMs = -Infinity
  /** When the account started to wait for a missing receipt, or for a pending transaction of another process. */
  #waitingSinceMs: number | undefined
  /** On a rollup, the fee that the last transaction paid for publishing its data on the main chain (L1), in wei. */
  #rollupFee = 0n

  constructor({ clock, chain }: { readonly clock: Clock; readonly chain: Chain }, key: PrivateKey) {
    this.#clock = clock
    this.#chain = chain
    this.#key = key
    this.address = key.address
  }

  /** Whether this process has sent a transaction whose outcome is not known yet. */
  get isPending(): boolean {
    return this.#pending !== undefined
  }

  /** How many days the balance will last at the current fees, counting only heartbeat updates. */
  get balanceDays(): number | undefined {
    const { balance, lastFee = 0n } = this
    if (balance === undefined || lastFee === 0n) return undefined
    return Number(balance / lastFee) / this.pushesPerDay
  }

  /** Returns the request that was sent with the account's next nonce, if there is one. */
  getPendingRequest({ nonce }: AccountState): Request | undefined {
    return this.#findPending(nonce)?.request
  }

  getSignedTransactions(feed: Hex): SignedTransactions {
    return getOrInsert(this.#signedByFeed, feed, () => new SignedTransactions())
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
   * Determines the outcome of the pending transaction, once the chain has used its nonce.
   *
   * @returns undefined if nothing was pending, or if the outcome is not known yet
   * @throws {ChainError}
   */
  async settle(state: AccountState): Promise<SettledTransaction<Request> | undefined> {
    const pending = this.#pending
    if (pending === undefined || pending.nonce >= state.nonce) return undefined

    const { attempts } = pending
    const receipts = await Promise.all(attempts.map(({ hash }) => this.#chain.call('eth_getTransactionReceipt', hash)))
    const executedIndex = receipts.findLastIndex((receipt) => receipt !== null)
    const executed = attempts[executedIndex]
    // Behind a load balancer, the request may have reached a server that doesn't have the block yet.
    if (executed === undefined && this.#keepWaiting(RECEIPT_TIMEOUT_MS)) return undefined

    this.#pending = undefined
    this.#waitingSinceMs = undefined
    if (executed === undefined) return { request: pending.request, outcome: 'displaced' }

    // The other attempts can no longer be executed, so their requests may be signed again with a new nonce.
    for (const { request } of attempts) {
      if (request.data === executed.request.data) continue
      this.getSignedTransactions(request.to).release(request.sequence, pending.nonce)
    }

    const receipt = receipts[executedIndex] as Receipt
    this.#rollupFee = getQuantity(receipt, 'l1Fee')
    this.lastFee = getQuantity(receipt, 'gasUsed') * getQuantity(receipt, 'effectiveGasPrice') + this.#rollupFee
    return { request: executed.request, receipt, outcome: receipt['status'] === '0x1' ? 'taken' : 'reverted' }
  }

  /**
   * Sends a transaction for a request, within the request's fee limits. Call it repeatedly until {@link settle} has an outcome.
   *
   * A different request replaces the pending transaction. The same request is broadcast again from time to time, and gets higher
   * fees if it is stuck.
   *
   * @throws {ChainError} if an RPC request fails, or if the call would revert. Nothing is sent in either case.
   */
  async send(request: Request, state: AccountState): Promise<SendResult> {
    const { block, nonce, balance } = state
    const nowMs = this.#clock.now().monoMs
    const signedTransactions = this.getSignedTransactions(request.to)
    const pending = this.#findPending(nonce)
    const isSameRequest = pending?.request === request
    const isStuck = this.#isStuck(pending, block, nowMs)

    if (isSameRequest && !isStuck) {
      const wasAcceptedRecently = this.rejectionReason === undefined && nowMs < this.#lastBroadcastMs + REPLACE_AFTER_MS
      return wasAcceptedRecently ? 'pending' : this.#rebroadcast(pending)
    }
    if (!signedTransactions.canSign(request.sequence, nonce)) return 'already-signed'
    if (pending === undefined && (await this.#isWaitingForForeignTransaction(nonce))) return 'pending'

    const gas = isSameRequest ? pending.gas : addGasMargin(await request.estimateGas())
    const tip = maxBigInt(await this.#fetchSuggestedTip(block), this.#chain.traits.minTip)
    const currentGasPrice = block.baseFee + tip
    this.lastFee = gas * currentGasPrice + this.#rollupFee

    // `limit` is the maximum price per unit of gas. It leaves room for the base fee to double before the transaction is included.
    const currentFees = { limit: 2n * block.baseFee + tip, tip }
    const desiredFees = pending === undefined ? currentFees : computeReplacementFees(currentFees, pending, isStuck)
    // If the fees would have to rise this far above the market's, the transaction is stuck for some other reason.
    if (pending !== undefined && desiredFees.limit > MAX_FEE_MULTIPLE * currentFees.limit) {
      return this.#rebroadcast(pending)
    }

    const budget = minBigInt(request.maxFee, balance - this.#rollupFee)
    const affordableLimit = minBigInt(desiredFees.limit, budget / gas)
    const fees = { limit: affordableLimit, tip: minBigInt(desiredFees.tip, affordableLimit) }
    const resultIfUnaffordable = request.maxFee < balance ? 'fee-limit' : 'no-balance'
    const coversCurrentPrice = fees.limit >= currentGasPrice
    if (pending === undefined && !coversCurrentPrice) return resultIfUnaffordable

    if (pending !== undefined) {
      // Even if the transaction can't be included at the current fees, it is better for the feed's newer price to be the one that
      // is waiting.
      const isNewerForSameFeed = pending.request.to === request.to && !isSameRequest
      const shouldReplace = (coversCurrentPrice || isNewerForSameFeed) && canReplace(fees, pending)
      if (!shouldReplace) {
        await this.#rebroadcast(pending)
        return pending.limit >= currentGasPrice ? 'pending' : resultIfUnaffordable
      }
    }

    const maxCost = gas * fees.limit + this.#rollupFee
    const reserve = minBigInt(request.reservedTransactions * maxCost, request.maxFeePerDay / 2n)
    const otherDailyFees = signedTransactions.getDailyFees(nowMs, nonce)
    if (otherDailyFees + maxCost + reserve > request.maxFeePerDay) return 'day-limit'

    signedTransactions.add(request.sequence, { nonce, atMs: nowMs, fee: maxCost })
    this.#waitingSinceMs = undefined
    const { raw, hash } = this.#sign(request, { nonce, gas, fees })
    const attempts = [...(pending?.attempts ?? []), { hash, request }]
    this.#pending = { ...fees, request, nonce, gas, sentAtMs: nowMs, sentAfterBlock: block.number, raw, attempts }
    return this.#broadcast(this.#pending, pending === undefined ? 'sent' : 'replaced')
  }

  #findPending(nonce: bigint): PendingTransaction<Request> | undefined {
    return this.#pending?.nonce === nonce ? this.#pending : undefined
  }

  /** Whether the last transaction needs higher fees to be included in a block. */
  #isStuck(pending: PendingTransaction<Request> | undefined, block: Block, nowMs: number): boolean {
    if (UNDERPRICED_ERROR.test(this.rejectionReason ?? '')) return true
    // Higher fees don't help while the chain produces no blocks.
    if (pending === undefined || block.number <= pending.sentAfterBlock) return false
    return pending.limit < block.baseFee || nowMs >= pending.sentAtMs + REPLACE_AFTER_MS
  }

  #sign(
    { to, data }: Request,
    { nonce, gas, fees }: { readonly nonce: bigint; readonly gas: bigint; readonly fees: Fees },
  ): { readonly raw: string; readonly hash: string } {
    const call = { chainId: this.#chain.id, nonce, to, value: 0n, data, gasLimit: gas }
    const unsigned = Transaction.prepare({ ...call, maxFeePerGas: fees.limit, maxPriorityFeePerGas: fees.tip }, false)
    const transaction = unsigned.signBy(this.#key.privateKey.reveal())
    return { raw: transaction.toHex(), hash: transaction.hash.replace(/^(?:0x)?/, '0x') }
  }

  /** RPC endpoints can lose a transaction, and sending the same one again costs nothing. */
  #rebroadcast(pending: PendingTransaction<Request>): Promise<SendResult> {
    // If the endpoints rejected the last broadcast, this broadcast is the first to deliver the transaction, so it counts as `sent`.
    const wasRejected = this.rejectionReason !== undefined
    const resultIfAccepted = wasRejected ? 'sent' : 'pending'
    return this.#broadcast(pending, resultIfAccepted)
  }

  async #broadcast({ raw }: PendingTransaction<Request>, resultIfAccepted: SendResult): Promise<SendResult> {
    this.#lastBroadcastMs = this.#clock.now().monoMs
    const rejection = await this.#chain.broadcast(raw)
    const isAccepted = rejection === undefined || ALREADY_KNOWN_ERROR.test(rejection.error)
    this.rejectionReason = isAccepted ? undefined : rejection.error
    return isAccepted ? resultIfAccepted : 'refused'
  }

  /**
   * Whether the account has a pending transaction that this process didn't send, and that should get more time before it is
   * replaced. It may come from another process with the same key, or from before a restart.
   */
  async #isWaitingForForeignTransaction(nonce: bigint): Promise<boolean> {
    const nonceAfterPending = await this.#chain.callForNumber('eth_getTransactionCount', this.address, 'pending')
    if (nonceAfterPending > nonce) return this.#keepWaiting(REPLACE_AFTER_MS)
    this.#waitingSinceMs = undefined
    return false
  }

  /** Starts the timer for a wait unless it is already running, and returns true until the timeout has passed. */
  #keepWaiting(timeoutMs: number): boolean {
    const nowMs = this.#clock.now().monoMs
    this.#waitingSinceMs ??= nowMs
    return nowMs < this.#waitingSinceMs + timeoutMs
  }

  async #fetchSuggestedTip({ baseFee }: Block): Promise<bigint> {
    try {
      return await this.#chain.callForNumber('eth_maxPriorityFeePerGas')
    } catch {
      // Not every RPC endpoint supports that method.
      const gasPrice = await this.#chain.callForNumber('eth_gasPrice')
      return maxBigInt(gasPrice - baseFee, 0n)
    }
  }
}

/** Adds 25% to a gas estimate, because the feed's signers and stored price can change before the transaction is included. */
function addGasMargin(estimate: bigint): bigint {
  return (estimate * 5n) / 4n
}

/** Returns a numeric field of a receipt, or 0 if the field is missing or malformed. */
function getQuantity(receipt: Receipt, field: string): bigint {
  const value = receipt[field]
  return isQuantity(value) ? BigInt(value) : 0n
}
