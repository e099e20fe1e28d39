import { readFileSync } from 'node:fs'

interface RoundCase {
  readonly name: string
  /** Milliseconds since the Unix epoch. */
  readonly observedAt: number
  readonly round: number
  /** Seconds. */
  readonly interval: number
  readonly isValid: boolean
  /** Whether it is valid for a verifier that doesn't know the interval. */
  readonly fitsWholeSeconds: boolean
}

/** Consistent and inconsistent combinations of time and round, shared by all implementations. */
export const { cases: ROUND_CASES } = JSON.parse(
  readFileSync(new URL('../../vectors/rounds.json', import.meta.url), 'utf8'),
) as { readonly cases: readonly RoundCase[] }
