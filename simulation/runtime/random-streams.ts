import { hash } from 'node:crypto'
import type { Random } from '../../src/lib/clock.ts'
import type { Hex } from '../../src/protocol/hex.ts'

/**
 * Returns a deterministic random number generator for a label. Each part of the simulation has its own label, so that
 * changing one part doesn't affect the numbers that the others draw.
 *
 * Changing a label, or the order of the draws from one generator, changes what existing seeds simulate.
 */
export type RandomStreams = (label: string) => Random

export function createRandomStreams(seed: number): RandomStreams {
  return (label) => {
    const bytes = hash('sha256', `${seed} ${label}`, 'buffer')
    return createSfc32(bytes.readUInt32LE(0), bytes.readUInt32LE(4), bytes.readUInt32LE(8), bytes.readUInt32LE(12))
  }
}

/** PractRand's "small fast counting" generator, sfc32. It has 128 bits of state, and needs no multiplication. */
function createSfc32(a: number, b: number, c: number, counter: number): Random {
  return () => {
    const sum = (a + b + counter) | 0
    counter = (counter + 1) | 0
    a = b ^ (b >>> 9)
    b = (c + (c << 3)) | 0
    c = ((c << 21) | (c >>> 11)) + sum
    return (sum >>> 0) / 2 ** 32
  }
}

/** Both `min` and `max` are inclusive. */
export function drawInteger(random: Random, min: number, max: number): number {
  return min + Math.floor(random() * (max - min + 1))
}

/** Returns a number from -1 to 1. */
export function drawPlusMinusOne(random: Random): number {
  return 2 * random() - 1
}

export function drawHex(random: Random, digitCount: number): Hex {
  const digits = Array.from({ length: digitCount }, () => drawInteger(random, 0, 15).toString(16))
  return `0x${digits.join('')}`
}

/** @throws {RangeError} if there are no items */
export function drawOne<T>(random: Random, items: readonly T[]): T {
  const index = Math.floor(random() * items.length)
  if (index >= items.length) throw new RangeError('cannot draw from an empty list')
  return items[index] as T
}

/** Returns up to `count` different items, in random order. */
export function drawSome<T>(random: Random, items: readonly T[], count: number): T[] {
  const remaining = [...items]
  const drawn: T[] = []
  while (drawn.length < count && remaining.length > 0) {
    const index = Math.floor(random() * remaining.length)
    drawn.push(...remaining.splice(index, 1))
  }
  return drawn
}

/** Returns one of the keys, with a probability that is proportional to its weight. */
export function drawWeighted<Key extends string>(random: Random, weights: Readonly<Record<Key, number>>): Key {
  const entries = Object.entries(weights) as [Key, number][]
  const totalWeight = entries.reduce((sum, [, weight]) => sum + weight, 0)
  let remainder = random() * totalWeight
  for (const [key, weight] of entries) {
    if (remainder < weight) return key
    remainder -= weight
  }
  throw new RangeError('cannot draw without a positive weight')
}
