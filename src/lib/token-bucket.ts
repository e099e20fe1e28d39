import { RecentMap } from './recent-map.ts'

/** The size of a burst, and the long-term rate. */
export interface BucketOptions {
  readonly capacity: number
  readonly refillPerSecond: number
}

/**
 * A token bucket: in t seconds it grants at most `capacity + refillPerSecond × t` tokens.
 *
 * Times are milliseconds on the monotonic clock, in ascending order.
 */
export class TokenBucket {
  readonly #setting: BucketOptions
  #tokens: number
  #atMs: number

  /** It is full at first. */
  constructor(setting: BucketOptions, nowMs: number) {
    this.#setting = setting
    this.#tokens = setting.capacity
    this.#atMs = nowMs
  }

  /** Takes `amount` tokens, or none if there are fewer. @returns whether they were taken */
  take(amount: number, nowMs: number): boolean {
    const left = this.available(nowMs)
    if (amount > left) return false
    this.#tokens = left - amount
    return true
  }

  /** Takes `amount` tokens for work that was done already. The number of tokens can become negative. */
  charge(amount: number, nowMs: number): void {
    this.#tokens = this.available(nowMs) - Math.max(0, amount)
  }

  /** The number of tokens, which is negative after {@link charge} took too many. */
  available(nowMs: number): number {
    const { capacity, refillPerSecond } = this.#setting
    const elapsedMs = Math.max(0, nowMs - this.#atMs)
    this.#tokens = Math.min(capacity, this.#tokens + (elapsedMs * refillPerSecond) / 1_000)
    this.#atMs += elapsedMs
    return this.#tokens
  }

  /** Until the number of tokens is not negative any more, milliseconds; 0 when it is not. */
  getDebtMs(nowMs: number): number {
    return Math.max(0, -this.available(nowMs) / this.#setting.refillPerSecond) * 1_000
  }
}

/**
 * A bucket for each key, up to `limit`. Beyond that, the bucket that was used longest ago is removed, so its key has a full
 * one again. Where anybody can create keys, such as peer ids, all keys together need a bucket, too.
 */
export class TokenBuckets<Key> {
  readonly #setting: BucketOptions
  readonly #buckets: RecentMap<Key, TokenBucket>

  constructor(setting: BucketOptions & { readonly limit: number }) {
    this.#setting = setting
    this.#buckets = new RecentMap(setting)
  }

  /** As {@link TokenBucket.take}, from the bucket of `key`. */
  take(key: Key, amount: number, nowMs: number): boolean {
    return this.getBucket(key, nowMs).take(amount, nowMs)
  }

  /** As {@link TokenBucket.charge}, from the bucket of `key`. */
  charge(key: Key, amount: number, nowMs: number): void {
    this.getBucket(key, nowMs).charge(amount, nowMs)
  }

  /** As {@link TokenBucket.available}. */
  available(key: Key, nowMs: number): number {
    return this.#buckets.get(key)?.available(nowMs) ?? this.#setting.capacity
  }

  /** The bucket of `key`, which counts as used. */
  getBucket(key: Key, nowMs: number): TokenBucket {
    const bucket = this.#buckets.get(key) ?? new TokenBucket(this.#setting, nowMs)
    this.#buckets.set(key, bucket)
    return bucket
  }
}
