import type { Clock } from '../../lib/clock.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { type Err } from '../../lib/result.ts'
import { TokenBucket } from '../../lib/token-bucket.ts'
import type { Address } from '../../protocol/address.ts'
import { type Secp256k1, type SignedDigest, recoverSigner } from '../../protocol/signature.ts'

/** Signatures remembered that do not count; an entry takes some 300 bytes. */
const MAX_REMEMBERED_SIGNATURES = 8_192

export interface TimeBudgetOptions {
  /** Milliseconds of work that may be done at once. */
  readonly burstMs: number
  /** The part of one core that may be used in the long run, 0 … 1. */
  readonly share: number
}

/** Time for verifying signatures. Work that takes longer than what is left is paid back first. */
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

  /** Does the work and takes the time it took from the budget. */
  spend<T>(work: () => T): T {
    const startMs = this.#clock.now().monoMs
    try {
      return work()
    } finally {
      this.#bucket.charge(this.#clock.now().monoMs - startMs, startMs)
    }
  }
}

export type VerificationBudget = Pick<TimeBudget, 'hasTime' | 'spend'>

/** `budget`: there is no time left to verify it. */
export type Recovery = ReturnType<typeof recoverSigner> | Err<'budget'>

/**
 * Finds out who signed, within a budget of time, and lets other work run in between. Signatures that count are held by
 * the engine and are not asked for again; those that do not are remembered here, so that each is verified once.
 */
export class SignatureVerifier {
  readonly #curve: Secp256k1
  readonly #yieldToEventLoop: () => Promise<void>
  readonly #notCounted = new RecentMap<string, Address>({ limit: MAX_REMEMBERED_SIGNATURES })

  constructor(components: { readonly curve: Secp256k1; readonly yieldToEventLoop: () => Promise<void> }) {
    this.#curve = components.curve
    this.#yieldToEventLoop = components.yieldToEventLoop
  }

  /** @param budget - @default there is no limit */
  async recover(signed: SignedDigest, budget?: VerificationBudget): Promise<Recovery> {
    const remembered = this.#notCounted.get(toCacheKey(signed))
    if (remembered !== undefined) return { signer: remembered }
    if (budget?.hasTime() === false) return { error: 'budget' }
    await this.#yieldToEventLoop()
    const recover = (): Recovery => recoverSigner(this.#curve, signed)
    return budget === undefined ? recover() : budget.spend(recover)
  }

  /**
   * Remembers who made a valid signature that does not count.
   *
   * @returns whether it was verified for this: false when it was remembered before
   */
  remember(signed: SignedDigest, signer: Address): boolean {
    const key = toCacheKey(signed)
    const isNew = !this.#notCounted.has(key)
    this.#notCounted.set(key, signer)
    return isNew
  }
}

function toCacheKey({ id, signature }: SignedDigest): string {
  return id + Buffer.from(signature).toString('latin1')
}
