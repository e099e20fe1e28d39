import type { Random } from './random.ts'

/** In this file, a *word* is 32 bytes: the size of a digest, and of r and s in a signature. */
const WORD_BYTES = 32
const BOUNDARY_BYTES = [0x00, 0x01, 0x7f, 0x80, 0xff] as const

/** @param other - another valid input, from which bytes may be copied */
type Mutation = (input: Uint8Array, other: Uint8Array, random: Random) => Uint8Array

const flipBit: Mutation = (input, _, random) => replaceByte(input, random, (byte) => byte ^ (1 << random.below(8)))

const setBoundaryByte: Mutation = (input, _, random) => replaceByte(input, random, () => random.pick(BOUNDARY_BYTES))

const setRandomByte: Mutation = (input, _, random) => replaceByte(input, random, () => random.below(256))

const fillRange: Mutation = (input, _, random) => {
  const { start, end } = pickRange(input, random)
  return input.slice().fill(random.pick(BOUNDARY_BYTES), start, end)
}

/** Fills a word, or all but its last byte, with one repeated byte. That produces extreme numbers such as 0 and 2^256 - 1. */
const fillWord: Mutation = (input, _, random) => {
  const start = pickWordStart(input, random)
  const end = start + WORD_BYTES - random.below(2)
  return input.slice().fill(random.pick(BOUNDARY_BYTES), start, end)
}

const copyWordFromOther: Mutation = (input, other, random) => {
  const start = pickWordStart(input, random)
  const end = start + WORD_BYTES
  return concat(input.subarray(0, start), other.subarray(start, end), input.subarray(end))
}

const truncate: Mutation = (input, _, random) => input.slice(0, random.below(input.length + 1))

const removeRange: Mutation = (input, _, random) => {
  const { start, end } = pickRange(input, random)
  return concat(input.subarray(0, start), input.subarray(end))
}

const duplicateRange: Mutation = (input, _, random) => {
  const { start, end } = pickRange(input, random)
  return concat(input.subarray(0, end), input.subarray(start))
}

const insertRandomBytes: Mutation = (input, _, random) => {
  const offset = random.below(input.length + 1)
  return concat(input.subarray(0, offset), random.bytes(1 + random.below(8)), input.subarray(offset))
}

const crossOver: Mutation = (input, other, random) => {
  const head = input.subarray(0, random.below(input.length + 1))
  const tail = other.subarray(random.below(other.length + 1))
  return concat(head, tail)
}

const IN_PLACE_MUTATIONS = [flipBit, setBoundaryByte, setRandomByte, fillRange, fillWord, copyWordFromOther] as const
const ALL_MUTATIONS = [
  ...IN_PLACE_MUTATIONS,
  truncate,
  removeRange,
  duplicateRange,
  insertRandomBytes,
  crossOver,
] as const

/** Overwrites some bytes without moving the others, so that a binary format keeps its layout. */
export function mutateBytesInPlace(input: Uint8Array, other: Uint8Array, random: Random): Uint8Array {
  const mutation = random.pick(IN_PLACE_MUTATIONS)
  return mutation(input, other, random)
}

/** Overwrites, removes or inserts bytes, regardless of the input's format. */
export function mutateBytes(input: Uint8Array, other: Uint8Array, random: Random): Uint8Array {
  const mutation = random.pick(ALL_MUTATIONS)
  return mutation(input, other, random)
}

function replaceByte(input: Uint8Array, random: Random, replace: (byte: number) => number): Uint8Array {
  const copy = input.slice()
  const index = random.below(copy.length)
  const byte = copy[index]
  if (byte !== undefined) copy[index] = replace(byte)
  return copy
}

function pickRange(input: Uint8Array, random: Random): { readonly start: number; readonly end: number } {
  const start = random.below(input.length + 1)
  return { start, end: start + random.below(input.length + 1 - start) }
}

function pickWordStart(input: Uint8Array, random: Random): number {
  return WORD_BYTES * random.below(Math.ceil(input.length / WORD_BYTES))
}

function concat(...chunks: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(chunks))
}
