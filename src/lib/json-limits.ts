import { InvalidDataError } from './errors.ts'

/** V8 creates a hidden class for each sequence of keys that an object begins with. Our messages have fewer than 200. */
const MAX_KEY_SEQUENCES = 2_048
const MAX_DEPTH = 32
/** V8 hashes a longer string only by its length, so many of them take quadratic time as the keys of objects or of a `Map`. */
const MAX_HASHED_LENGTH = 16_383

/** A sequence of keys, as a map from the keys that have followed it to the longer sequences. */
type KeySequence = Map<string, KeySequence>

export interface JsonLimits {
  readonly bytes: number
  /** The most objects and arrays, which cost the most memory. */
  readonly containers: number
  /** The most values of any kind, not counting keys. */
  readonly values: number
}

/**
 * Checks in linear time that `JSON.parse` can handle a text cheaply. The length alone doesn't ensure that: 31 MiB of `{}` take more than
 * a gigabyte. Syntax errors are left to the parser.
 *
 * @throws {InvalidDataError} if there are too many values, different keys or levels of nesting, or a string is too long
 */
export function assertCheapToParse(text: string, limits: JsonLimits): void {
  const noKeys: KeySequence = new Map()
  /** For each open object or array, the keys that it has had so far. */
  const open: KeySequence[] = []
  let keySequences = 0
  let containers = 0
  let values = 0
  let stringStart = 0
  let stringEnd = 0
  /** Whether anything has been counted since the last separator. If not, the next separator ends a scalar. */
  let isCounted = false

  function addKey(key: string): void {
    const keys = open.pop() ?? noKeys
    const longer = keys.get(key) ?? new Map<string, KeySequence>()
    if (!keys.has(key)) keySequences += 1
    if (keySequences > MAX_KEY_SEQUENCES) throw new InvalidDataError('the JSON has too many different keys')
    keys.set(key, longer)
    open.push(longer)
  }

  for (let index = 0; index < text.length; index++) {
    const character = text[index]
    if (character === '"') {
      stringStart = index
      stringEnd = findEndOfString(text, index)
      index = stringEnd
      if (stringEnd - stringStart - 1 > MAX_HASHED_LENGTH) throw new InvalidDataError('a JSON string is too long')
      values += 1
      isCounted = true
    } else if (character === ':') {
      if (!isCounted) throw new InvalidDataError('the JSON has a colon without a key')
      // The last string was a key, and not a value.
      addKey(text.slice(stringStart, stringEnd))
      stringStart = stringEnd
      values -= 1
      isCounted = false
    } else if (character === '{' || character === '[') {
      if (open.push(noKeys) > MAX_DEPTH) throw new InvalidDataError('the JSON is nested too deeply')
      containers += 1
      values += 1
    } else if (character === ',' || character === '}' || character === ']') {
      if (!isCounted) values += 1
      isCounted = character !== ','
      if (isCounted) open.pop()
    }
    if (containers > limits.containers || values > limits.values)
      throw new InvalidDataError('the JSON has too many values')
  }
}

/** Returns the index of the closing quote, or the length of the text if there is none. */
function findEndOfString(text: string, start: number): number {
  let index = start + 1
  while (index < text.length && text[index] !== '"') index += text[index] === '\\' ? 2 : 1
  return index
}
