import { RecentMap } from './recent-map.ts'

export interface BucketOptions {
  /** The largest possible burst. */
  readonly capacity: number
  readonly refillPerSecond: number
}

/**
 * A token bucket rate limiter. In any t seconds, it grants at most `capacity + refillPerSecond × t` tokens. It starts out full.
 *
 * Callers pass in the current time on the monotonic clock.
 */
export class TokenBucket {
  readonly #options: BucketOptions
  #tokens: number
  #refilledAtMs: number

  constructor(options: BucketOptions, nowMs: number) {
    this.#options = options
    this.#tokens = options.capacity
    this.#refilledAtMs = nowMs
  }

  /** Takes `amount` tokens and returns true, or takes none and returns false if there aren't enough. */
  take(amount: number, nowMs: number): boolean {
    const balance = this.available(nowMs)
    if (amount > balance) return false
    this.#tokens = balance - amount
    return true
  }

  /** Takes `amount` tokens for work that has already been done, even if that makes the balance negative. */
  charge(amount: number, nowMs: number): void {
    this.#tokens = this.available(nowMs) - Math.max(0, amount)
  }

  /** Returns the current balance, which can be negative after {@link charge}. */
  available(nowMs: number): number {
    const { capacity, refillPerSecond } = this.#options
    const elapsedMs = Math.max(0, nowMs - this.#refilledAtMs)
    this.#tokens = Math.min(capacity, this.#tokens + (elapsedMs * refillPerSecond) / 1_000)
    this.#refilledAtMs += elapsedMs
    return this.#tokens
  }

  /** Returns how long it takes to refill a negative balance to zero. */
  getDebtMs(nowMs: number): number {
    return Math.max(0, -this.available(nowMs) / this.#options.refillPerSecond) * 1_000
  }
}

/**
 * A separate token bucket for each key, for up to `limit` keys. Beyond that, the least recently used bucket is evicted, and its
 * key starts over with a full one. If anyone can create new keys, as with peer ids, the caller therefore also needs one
 * bucket that all keys share.
 */
export class TokenBuckets<Key> {
  readonly #options: BucketOptions
  readonly #buckets: RecentMap<Key, TokenBucket>

  constructor(options: BucketOptions & { readonly limit: number }) {
    this.#options = options
    this.#buckets = new RecentMap(options)
  }

  /** See {@link TokenBucket.take}. */
  take(key: Key, amount: number, nowMs: number): boolean {
    return this.getBucket(key, nowMs).take(amount, nowMs)
  }

  /** See {@link TokenBucket.charge}. */
  charge(key: Key, amount: number, nowMs: number): void {
    this.getBucket(key, nowMs).charge(amount, nowMs)
  }

  /** See {@link TokenBucket.available}. */
  available(key: Key, nowMs: number): number {
    return this.#buckets.get(key)?.available(nowMs) ?? this.#options.capacity
  }

  /** Returns the bucket for a key, and marks it as recently used. */
  getBucket(key: Key, nowMs: number): TokenBucket {
    const bucket = this.#buckets.get(key) ?? new TokenBucket(this.#options, nowMs)
    this.#buckets.set(key, bucket)
    return bucket
  }
}
