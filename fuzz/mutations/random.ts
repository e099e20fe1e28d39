import { type SeededRandom, seededRandom } from '../../test/helpers/seeded-random.ts'

/** A seeded source of randomness for mutations. */
export interface Random extends Pick<SeededRandom, 'below'> {
  /** Returns true with the given probability, from 0 to 1. */
  chance(probability: number): boolean
  pick<T>(choices: readonly [T, ...T[]]): T
  bytes(length: number): Uint8Array
}

export function createRandom(seed: number): Random {
  const seeded = seededRandom(seed)
  const below = (limit: number): number => seeded.below(limit)
  return {
    below,
    chance: (probability) => below(2 ** 32) < probability * 2 ** 32,
    pick: (choices) => choices[below(choices.length)] ?? choices[0],
    bytes: (length) => Uint8Array.from({ length }, () => below(256)),
  }
}
