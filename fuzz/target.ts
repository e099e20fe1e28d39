import type { Arbitrary } from 'fast-check'

/** A short label for what the decoder did with an input, such as an error code. The summary counts the inputs by outcome. */
export type Outcome = string

/** Decodes one input. If it throws, the fuzzer has found a bug. */
export type Decode = (input: Uint8Array) => Outcome | Promise<Outcome>

/** A decoder for input from peers or users, together with the rules that it must follow for every input. */
export interface Target {
  /** The value for `--target`. */
  readonly name: string
  readonly description: string
  /** The format of valid inputs, which determines how they are mutated. */
  readonly format: 'protobuf' | 'bytes' | 'text' | 'json'
  /** Valid inputs to mutate. The more diverse they are, the more code the fuzzer reaches. */
  readonly seeds: () => readonly Uint8Array[]
  /** Replaces the usual mutations, for inputs whose hashes and signatures would never survive them. */
  readonly generateInputs?: () => Arbitrary<Uint8Array>
  /** A dictionary of tokens that the decoder recognizes. Mutations of text and JSON insert them. */
  readonly words?: readonly string[]
  /**
   * Longer inputs are truncated.
   *
   * @default 70,000
   */
  readonly maxBytes?: number
  /** Creates a decoder that has no state from earlier runs. */
  readonly createDecoder: () => Decode
}

/** Fails the current input unless the rule holds. */
export function assertRule(holds: boolean, rule: string): asserts holds {
  if (!holds) throw new Error(`violated rule: ${rule}`)
}

export function encodeUtf8(text: string): Uint8Array {
  return new TextEncoder().encode(text)
}

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true })

/** Invalid bytes become U+FFFD, as they do when a file is read. */
export function decodeUtf8(input: Uint8Array): string {
  return utf8.decode(input)
}
