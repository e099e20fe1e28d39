import { type BackoffOptions, computeBackoffMs } from '../../../../lib/backoff.ts'

const RETRY_BACKOFF: BackoffOptions = { firstMs: 1_000, capMs: 8_000 }

/** Loads the details of a dialog. If it can only show some of them, it calls `requestRetry`. A failure is retried anyway. */
export type LoadDetails<Details> = (requestRetry: () => void) => Promise<Details>

export type LoadResult<Details> = { readonly details: Details } | { readonly error: unknown }

/** Decides when an open dialog loads its details: at first, when their version changes, and after a failed request. */
export class DialogLoader<Details> {
  readonly #onResult: (result: LoadResult<Details>) => void
  /** The most recent load. The results of older ones are discarded. */
  #latest: { readonly version: string | undefined; retryAtMs: number } | undefined
  #consecutiveFailures = 0

  constructor(onResult: (result: LoadResult<Details>) => void) {
    this.#onResult = onResult
  }

  /** Forgets the previous dialog. */
  reset(): void {
    this.#latest = undefined
    this.#consecutiveFailures = 0
  }

  /** Call this on every render. */
  async loadIfDue(load: LoadDetails<Details>, version: string | undefined): Promise<void> {
    const latest = this.#latest
    const isUpToDate = latest !== undefined && latest.version === version && Date.now() < latest.retryAtMs
    if (isUpToDate) return

    const attempt = { version, retryAtMs: Infinity }
    this.#latest = attempt
    const retry = { isRequested: false }
    const result = await load(() => (retry.isRequested = true)).then(
      (details) => ({ details }),
      (error: unknown) => ({ error }),
    )
    if (this.#latest !== attempt) return

    if (retry.isRequested || 'error' in result) {
      attempt.retryAtMs = Date.now() + computeBackoffMs(RETRY_BACKOFF, this.#consecutiveFailures)
      this.#consecutiveFailures += 1
    }
    this.#onResult(result)
  }
}
