import type { Random } from '../../src/lib/clock.ts'
import { getOrInsert } from '../../src/lib/memoize.ts'
import { drawInteger, drawOne, drawSome, drawWeighted } from '../runtime/random-streams.ts'
import { Recent } from './recent.ts'

const VALUES_PER_FIELD = 48
/** How often a single value is replaced with one that the same field had in another message. */
const SPLICE_RATE = 0.4
/** How often a single value becomes an extreme one, such as 0 or an empty string, instead of changing slightly. */
const EXTREME_RATE = 0.2
const EXTREME_NUMBERS = [0, 1, 2 ** 16, 2 ** 32 - 1, Number.MAX_SAFE_INTEGER, 2 ** 60]
const MAX_NUMBER_STEPS = [1, 1, 10, 1_000, 10_000, 60_000, 600_000]
const LIST_CHANGES = ['reorder', 'repeat', 'drop', 'splice', 'change'] as const

/**
 * Changes decoded messages without knowing what they mean. It sees only lists, plain objects, numbers, strings, booleans
 * and bytes, so it covers a new field without a change here. It never modifies its input.
 */
export class Mutator {
  readonly #random: Random
  /** The values that each field has had in any message, by field name. */
  readonly #valuesByField = new Map<string, Recent<unknown>>()
  /** How often each field is changed, and each kind of list change is made. Each run has a few favorites. */
  readonly #weights = new Map<string, number>()

  constructor(random: Random) {
    this.#random = random
  }

  /** Remembers every part of a value, to splice it into other messages. */
  learn(value: unknown, field = ''): void {
    getOrInsert(this.#valuesByField, field, () => new Recent(VALUES_PER_FIELD)).add(value)
    if (Array.isArray(value)) {
      for (const item of value) this.learn(item, `${field}[]`)
    } else if (isRecord(value)) {
      for (const key in value) this.learn(value[key], key)
    }
  }

  /** Returns a copy with one change at a random depth. The copy has the same shape, but may violate any other rule. */
  mutate<T>(value: T): T {
    return this.#mutate(value, '') as T
  }

  /** Returns copies that all have a change in the same field, so that they are likely to pass the same checks. */
  mutateAlike<T>(value: T, count: number): T[] {
    if (!isRecord(value)) return Array.from({ length: count }, () => this.mutate(value))
    const key = this.#drawField(value)
    return Array.from({ length: count }, () => ({ ...value, [key]: this.#mutate(value[key], key) }))
  }

  #mutate(value: unknown, field: string): unknown {
    if (Array.isArray(value)) return this.#mutateList(value, field)
    if (isRecord(value)) return this.mutateAlike(value, 1)[0]

    const random = this.#random
    const isSpliced = field !== '' && (value === undefined || random() < SPLICE_RATE)
    if (isSpliced) return this.#drawKnownValue(field) ?? value
    if (typeof value === 'boolean') return !value
    if (typeof value === 'number') return mutateNumber(random, value)
    if (typeof value === 'bigint') return BigInt(mutateNumber(random, Number(value)))
    if (typeof value === 'string') return mutateString(random, value)
    return value instanceof Uint8Array ? mutateBytes(random, value) : value
  }

  #mutateList(list: readonly unknown[], field: string): unknown[] {
    const random = this.#random
    const knownItem = this.#drawKnownValue(`${field}[]`)
    if (list.length === 0) return knownItem === undefined ? [] : [knownItem]

    const index = Math.floor(random() * list.length)
    switch (this.#drawFavorite(LIST_CHANGES)) {
      case 'reorder':
        return drawSome(random, list, list.length)
      case 'repeat':
        return list.toSpliced(drawInteger(random, 0, list.length), 0, list[index])
      case 'drop':
        return list.toSpliced(index, 1)
      case 'splice':
        return list.toSpliced(index, drawInteger(random, 0, 1), knownItem ?? list[0])
      case 'change':
        return list.with(index, this.#mutate(list[index], `${field}[]`))
    }
  }

  /** A list has more ways to be wrong than a single value, so lists are drawn more often. */
  #drawField(record: Record<string, unknown>): string {
    const keys = Object.keys(record)
    const listKeys = keys.filter((key) => Array.isArray(record[key]))
    return this.#drawFavorite(listKeys.length > 0 && this.#random() < 0.5 ? listKeys : keys)
  }

  #drawFavorite<Name extends string>(names: readonly Name[]): Name {
    const getWeight = (name: Name): number => getOrInsert(this.#weights, name, () => 100 ** this.#random())
    const weights = Object.fromEntries(names.map((name) => [name, getWeight(name)])) as Record<Name, number>
    return drawWeighted(this.#random, weights)
  }

  #drawKnownValue(field: string): unknown {
    return this.#valuesByField.get(field)?.draw(this.#random)
  }
}

function mutateNumber(random: Random, value: number): number {
  if (random() < EXTREME_RATE) return drawOne(random, EXTREME_NUMBERS)
  const step = Math.ceil(random() * drawOne(random, MAX_NUMBER_STEPS))
  return Math.abs(random() < 0.5 ? value + step : value - step)
}

function mutateString(random: Random, value: string): string {
  if (random() < EXTREME_RATE) return drawOne(random, ['', `${value}\n`, value.repeat(20), value.slice(0, -2)])
  // Digits keep names, hashes and addresses well formed.
  return value.slice(0, -1) + drawOne(random, ['0', '1', '9'])
}

function mutateBytes(random: Random, value: Uint8Array): Uint8Array {
  if (random() < EXTREME_RATE) {
    // Lengths, tags and flags are usually near either end.
    const edgeIndex = drawOne(random, [0, 1, value.length - 1])
    const edgeByte = drawOne(random, [0, 0xff])
    const withExtremeEdge = value.map((byte, index) => (index === edgeIndex ? edgeByte : byte))
    return drawOne(random, [value.subarray(1), Buffer.concat([value, Uint8Array.of(1)]), withExtremeEdge])
  }
  const flippedIndex = Math.floor(random() * value.length)
  const bit = 1 << drawInteger(random, 0, 7)
  return value.map((byte, index) => (index === flippedIndex ? byte ^ bit : byte))
}

function isRecord(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  return Object.getPrototypeOf(value) === Object.prototype && Object.keys(value).length > 0
}
