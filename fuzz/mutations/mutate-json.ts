import { type MutationContext, pickWord } from './mutate-text.ts'
import type { Random } from './random.ts'

const EDGE_CASE_VALUES = [null, true, 0, -1, 1.5, 2 ** 53, 1e300, '', [], {}, [[]], { version: 3 }] as const

/** The probability of replacing an object or array as a whole, as if it were a scalar. */
const REPLACE_PROBABILITY = 0.15
/** The probability of mutating a value inside an object or array, rather than changing its keys or its length. */
const DESCEND_PROBABILITY = 0.7

type Entry = readonly [key: string, value: unknown]

/**
 * Changes one value, key or array element of a JSON text. The result is still valid JSON.
 *
 * @returns undefined if the text is not JSON
 */
export function mutateJson(text: string, { words, random }: MutationContext): string | undefined {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    return undefined
  }
  // The dictionary's quotes are for text mutations. Here, JSON.stringify adds them.
  const unquotedWords = words.map((word) => word.replaceAll('"', ''))
  return JSON.stringify(mutateValue(value, random, () => pickWord(unquotedWords, random)))
}

function mutateValue(value: unknown, random: Random, nextWord: () => string): unknown {
  const isScalar = typeof value !== 'object' || value === null
  if (isScalar || random.chance(REPLACE_PROBABILITY)) return mutateScalar(value, random, nextWord)

  const entries = mutateEntries(Object.entries(value), random, nextWord)
  if (Array.isArray(value)) return entries.map(([, element]) => element)
  return Object.fromEntries(entries)
}

function mutateEntries(entries: readonly Entry[], random: Random, nextWord: () => string): readonly Entry[] {
  const index = random.below(entries.length)
  const entry = entries[index]
  if (entry === undefined) return [[nextWord(), nextWord()]]

  const [key, value] = entry
  if (random.chance(DESCEND_PROBABILITY)) return entries.with(index, [key, mutateValue(value, random, nextWord)])

  const mutation = random.pick<() => readonly Entry[]>([
    () => entries.toSpliced(index, 1),
    () => entries.with(index, [nextWord(), value]),
    () => entries.with(index, [key.toUpperCase(), value]),
    () => [...entries, [nextWord(), value]],
    // Use the value of another entry.
    () => entries.with(index, [key, entries[random.below(entries.length)]?.[1]]),
    () => [...entries, ...entries],
  ])
  return mutation()
}

function mutateScalar(value: unknown, random: Random, nextWord: () => string): unknown {
  // Dictionary words are listed twice, to make them twice as likely.
  const candidates: [unknown, ...unknown[]] = [random.pick(EDGE_CASE_VALUES), nextWord(), nextWord(), [value]]
  if (typeof value === 'string') {
    const prefix = value.slice(0, random.below(value.length + 1))
    candidates.push(Number(value), `0x${value}`, prefix, value.toUpperCase())
  } else {
    candidates.push(JSON.stringify(value))
  }
  if (typeof value === 'number') candidates.push(value * random.pick([-1, 0.5, 2, 10, 2 ** 20]))
  return random.pick(candidates)
}
