import type { Clock } from '../../lib/clock.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Err } from '../../lib/result.ts'
import { TokenBucket } from '../../lib/token-bucket.ts'
import type { Address } from '../../protocol/address.ts'
import { type Secp256k1, type SignedDigest, recoverSigner } from '../../protocol/signature.ts'

/** Each cache entry takes about 300 bytes. */
const MAX_REMEMBERED_SIGNATURES = 8_192

export interface TimeBudgetOptions {
  /** How much work may be done in one burst. */
  readonly burstMs: number
  /** The fraction of one CPU core that may be used in the long run, from 0 to 1. */
  readonly share: number
}

/** Limits the CPU time that is spent on peers' messages. Work may overdraw the budget, which then has to refill first. */
export class TimeBudget {
  readonly #clock: Clock
  readonly #bucket: TokenBucket

  constructor({ clock }: { readonly clock: Clock }, { burstMs, share }: TimeBudgetOptions) {
    this.#clock = clock
    this.#bucket = new TokenBucket({ capacity: burstMs, refillPerSecond: share * 1_000 }, clock.now().monoMs)
  }

  hasTime(): boolean {
    return this.#bucket.available(this.#clock.now().monoMs) > 0
  }

  /** Runs the work, and subtracts its duration from the budget. */
  spend<T>(work: () => T): T {
    const startMs = this.#clock.now().monoMs
    try {
      return work()
    } finally {
      this.#chargeSince(startMs)
    }
  }

  /** Like {@link spend}. Whatever else runs while the work waits is subtracted too, so the work should not wait for I/O. */
  async spendAsync<T>(work: () => Promise<T>): Promise<T> {
    const startMs = this.#clock.now().monoMs
    try {
      return await work()
    } finally {
      this.#chargeSince(startMs)
    }
  }

  #chargeSince(startMs: number): void {
    this.#bucket.charge(this.#clock.now().monoMs - startMs, startMs)
  }
}

export type VerificationBudget = Pick<TimeBudget, 'hasTime' | 'spend'>

/** The error `budget` means that the signature was not verified, because the time budget is used up. */
export type Recovery = ReturnType<typeof recoverSigner> | Err<'budget'>

/**
 * Recovers the signers of signatures within a time budget, and yields to the event loop between recoveries.
 *
 * Each signature should be verified only once. An accepted signature is stored in the statement pool, where callers look it up
 * before they call this class. A signature that was valid but not accepted, for example from a non-signer, is cached here.
 */
export class SignatureVerifier {
  /** Other work on the same messages calls this too, so that it shares the verifier's time slice. */
  readonly yieldToEventLoop: () => Promise<void>
  readonly #curve: Secp256k1
  readonly #signerCache = new RecentMap<string, Address>({ limit: MAX_REMEMBERED_SIGNATURES })

  constructor(components: { readonly curve: Secp256k1; readonly yieldToEventLoop: () => Promise<void> }) {
    this.#curve = components.curve
    this.yieldToEventLoop = components.yieldToEventLoop
  }

  /** Recovers the address that made a signature. Without a budget, there is no time limit. */
  recover(signed: SignedDigest): Promise<ReturnType<typeof recoverSigner>>
  recover(signed: SignedDigest, budget: VerificationBudget | undefined): Promise<Recovery>
  async recover(signed: SignedDigest, budget?: VerificationBudget): Promise<Recovery> {
    const cachedSigner = this.#signerCache.get(toCacheKey(signed))
    if (cachedSigner !== undefined) return { signer: cachedSigner }
    if (budget?.hasTime() === false) return { error: 'budget' }

    await this.yieldToEventLoop()
    const recover = (): Recovery => recoverSigner(this.#curve, signed)
    return budget === undefined ? recover() : budget.spend(recover)
  }

  /**
   * Caches the signer of a valid signature that was not accepted.
   *
   * @returns true for the first copy of a signature, and false if the signature was already cached
   */
  remember(signed: SignedDigest, signer: Address): boolean {
    const key = toCacheKey(signed)
    const isNew = !this.#signerCache.has(key)
    this.#signerCache.set(key, signer)
    return isNew
  }
}

function toCacheKey({ id, signature }: SignedDigest): string {
  return id + Buffer.from(signature).toString('latin1')
}
