// This file encodes calls to a Uniswap v3 pool and decodes their results. Each decoder returns undefined for a malformed result.
//
// A pool measures its price in ticks, which are steps of 0.01%. It records a running sum of the tick in a ring buffer of
// observations, from which the average price over any recent period can be computed.

const OBSERVE_SELECTOR = '0x883bdbfd'
const OBSERVATIONS_SELECTOR = '0x252c09d7'
/** The calldata for `slot0()`, which returns the pool's current state. */
export const SLOT0_CALL = '0x3850c7bd'

/** Encodes `observe(uint32[] secondsAgos)`. */
export function encodeObserve(secondsAgos: readonly number[]): string {
  const arrayOffset = 32
  return OBSERVE_SELECTOR + encodeWords([arrayOffset, secondsAgos.length, ...secondsAgos])
}

/** Returns `tickCumulatives`: for each requested time, the sum of the tick over every second since the pool was created. */
export function decodeTickCumulatives(result: unknown, count: number): readonly bigint[] | undefined {
  // The result consists of two offsets and two arrays, each preceded by its length. We only need the first array, of int56 values.
  const words = decodeWords(result, 4 + 2 * count)
  const firstValueIndex = 3
  return words?.slice(firstValueIndex, firstValueIndex + count).map((word) => BigInt.asIntN(56, word))
}

/** Returns the index of the newest observation from the result of `slot0()`. */
export function decodeObservationIndex(result: unknown): number | undefined {
  // The index is the third of the seven fields in the result, and is a uint16.
  const observationIndex = decodeWords(result, 7)?.[2]
  return observationIndex === undefined ? undefined : Number(BigInt.asUintN(16, observationIndex))
}

/** Encodes `observations(uint256 index)`. */
export function encodeObservations(index: number): string {
  return OBSERVATIONS_SELECTOR + encodeWords([index])
}

/** Returns when an observation was written, from the result of `observations`. */
export function decodeObservationTimeMs(result: unknown): number | undefined {
  // The block timestamp is the first of the four fields in the result.
  const blockTimestamp = decodeWords(result, 4)?.[0]
  return blockTimestamp === undefined ? undefined : 1_000 * Number(blockTimestamp)
}

function encodeWords(words: readonly number[]): string {
  return words.map((word) => word.toString(16).padStart(64, '0')).join('')
}

/** Splits a result into 32-byte words. Returns undefined unless there are exactly `count` of them. */
function decodeWords(result: unknown, count: number): readonly bigint[] | undefined {
  if (typeof result !== 'string' || !/^0x[0-9a-f]+$/i.test(result)) return undefined
  const words = result.slice(2).match(/.{64}/g) ?? []
  return words.length === count ? words.map((word) => BigInt(`0x${word}`)) : undefined
}
