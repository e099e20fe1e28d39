import type { Random } from './random.ts'

/** Edge cases for parsers of numbers, JSON, lists, lines and file names. */
const EDGE_CASE_TOKENS = [
  '',
  ' ',
  '0',
  '-0',
  '-1',
  '1e9',
  '1e400',
  '0x10',
  '.5',
  '5.',
  '00',
  '9'.repeat(20),
  '9007199254740993',
  '4294967296',
  'NaN',
  'Infinity',
  'null',
  'true',
  '{}',
  '[]',
  '""',
  '"',
  "'",
  '\\',
  '\\u0000',
  '\u0000',
  '\n',
  '\r\n',
  '\t',
  '\u2028',
  '\u009b31m',
  '\u001b[2J',
  '\u00a0',
  '\ufeff',
  '\u202e',
  '٣',
  'İ',
  'ß',
  '💥',
  '__proto__',
  'constructor',
  'toString',
  '..',
  '/',
  ',',
  '@',
  ':',
  '#',
  '%',
  '%00',
  '-',
  'a'.repeat(300),
  '['.repeat(200),
] as const

/** A token is a word or a decimal number, a run of spaces, or any other single character. */
const TOKEN = /[\p{L}\p{N}_.]+|[^\S\n]+|[^]/gu

/** The probability of using a word from the target's dictionary, rather than a general edge case. */
const DICTIONARY_PROBABILITY = 0.6

export interface MutationContext {
  /** The target's dictionary. */
  readonly words: readonly string[]
  readonly random: Random
}

type Tokens = readonly string[]

/** @param otherTokens - the tokens of another valid input */
type Mutation = (tokens: Tokens, context: MutationContext, otherTokens: Tokens) => Tokens

/** Picks a position before, between or after the tokens. */
function pickPosition(tokens: Tokens, random: Random): number {
  return random.below(tokens.length + 1)
}

export function pickWord(words: readonly string[], random: Random): string {
  const [first, ...rest] = words
  if (first !== undefined && random.chance(DICTIONARY_PROBABILITY)) return random.pick([first, ...rest])
  return random.pick(EDGE_CASE_TOKENS)
}

const removeToken: Mutation = (tokens, { random }) => tokens.toSpliced(pickPosition(tokens, random), 1)

const removeRange: Mutation = (tokens, { random }) =>
  tokens.toSpliced(pickPosition(tokens, random), 1 + random.below(6))

const insertWord: Mutation = (tokens, { words, random }) =>
  tokens.toSpliced(pickPosition(tokens, random), 0, pickWord(words, random))

const replaceWithWord: Mutation = (tokens, { words, random }) =>
  tokens.toSpliced(pickPosition(tokens, random), 1, pickWord(words, random))

const duplicateRange: Mutation = (tokens, { random }) => {
  const start = random.below(tokens.length)
  return tokens.toSpliced(start, 0, ...tokens.slice(start, start + 1 + random.below(8)))
}

const insertRepeatedToken: Mutation = (tokens, { random }) => {
  const token = tokens[random.below(tokens.length)] ?? ''
  return tokens.toSpliced(pickPosition(tokens, random), 0, token.repeat(random.below(60)))
}

const swapTokens: Mutation = (tokens, { random }) => {
  const first = random.below(tokens.length)
  const second = random.below(tokens.length)
  const swapped = [...tokens]
  swapped[first] = tokens[second] ?? ''
  swapped[second] = tokens[first] ?? ''
  return swapped
}

const alterToken: Mutation = (tokens, { random }) => {
  const index = random.below(tokens.length)
  const token = tokens[index] ?? ''
  const offset = random.below(token.length + 1)
  const altered = random.pick([
    token.toUpperCase(),
    token.toLowerCase(),
    token.slice(1),
    token.slice(0, -1),
    `${token.slice(0, offset)}${random.below(10)}${token.slice(offset)}`,
    token.replace(/\d/, (digit) => String((Number(digit) + 1) % 10)),
    Array.from(token).toReversed().join(''),
  ])
  return tokens.toSpliced(index, 1, altered)
}

const insertFromOther: Mutation = (tokens, { random }, otherTokens) => {
  const start = pickPosition(otherTokens, random)
  const inserted = otherTokens.slice(start, start + 1 + random.below(20))
  return tokens.toSpliced(pickPosition(tokens, random), 0, ...inserted)
}

const crossOver: Mutation = (tokens, { random }, otherTokens) => {
  const head = tokens.slice(0, pickPosition(tokens, random))
  const tail = otherTokens.slice(pickPosition(otherTokens, random))
  return [...head, ...tail]
}

/** A mutation that is listed twice is twice as likely. */
const MUTATIONS: readonly [Mutation, ...Mutation[]] = [
  removeToken,
  removeRange,
  insertWord,
  replaceWithWord,
  replaceWithWord,
  duplicateRange,
  insertRepeatedToken,
  swapTokens,
  alterToken,
  insertFromOther,
  crossOver,
]

/**
 * Splits a text into tokens, and applies one random mutation to them.
 *
 * @param other - another valid input, from which tokens may be copied
 */
export function mutateText(text: string, other: string, context: MutationContext): string {
  const mutation = context.random.pick(MUTATIONS)
  return mutation(tokenize(text), context, tokenize(other)).join('')
}

function tokenize(text: string): Tokens {
  return text.match(TOKEN) ?? []
}
