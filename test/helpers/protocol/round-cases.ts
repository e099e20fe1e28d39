import { readFileSync } from 'node:fs'

interface RoundCase {
  readonly name: string
  /** Milliseconds since the Unix epoch. */
  readonly observedAt: number
  readonly round: number
  /** Seconds. */
  readonly interval: number
  readonly isValid: boolean
  /** Whether it is valid for whoever does not know the interval. */
  readonly fitsWholeSeconds: boolean
}

/** Times and rounds that fit or contradict each other, for all implementations. */
export const { cases: ROUND_CASES } = JSON.parse(
  readFileSync(new URL('../../vectors/rounds.json', import.meta.url), 'utf8'),
) as { readonly cases: readonly RoundCase[] }
