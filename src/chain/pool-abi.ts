/** Encodes calls to a Uniswap v3 pool and decodes their results. A decoder returns undefined for a malformed result. */

const OBSERVE_SELECTOR = '0x883bdbfd'
const OBSERVATIONS_SELECTOR = '0x252c09d7'
export const SLOT0_CALL = '0x3850c7bd'

/** Encodes `observe(uint32[] secondsAgos)`. */
export function encodeObserve(secondsAgos: readonly number[]): string {
  const arrayOffset = 32
  return OBSERVE_SELECTOR + encodeWords([arrayOffset, secondsAgos.length, ...secondsAgos])
}

/** Returns `tickCumulatives`: for each requested time, the sum of the tick over every second since the pool was created. */
export function decodeTickCumulatives(result: unknown, count: number): readonly bigint[] | undefined {
  // The result consists of two offsets, and two arrays that each start with their length.
  const words = decodeWords(result, 4 + 2 * count)
  return words?.slice(3, 3 + count).map((word) => BigInt.asIntN(56, word))
}

/** Returns the index of the newest observation from the result of `slot0()`. */
export function decodeObservationIndex(result: unknown): number | undefined {
  const observationIndex = decodeWords(result, 7)?.[2]
  return observationIndex === undefined ? undefined : Number(BigInt.asUintN(16, observationIndex))
}

/** Encodes `observations(uint256 index)`. */
export function encodeObservations(index: number): string {
  return OBSERVATIONS_SELECTOR + encodeWords([index])
}

/** Returns when an observation was written, from the result of `observations`. */
export function decodeObservationTimeMs(result: unknown): number | undefined {
  const blockTimestamp = decodeWords(result, 4)?.[0]
  return blockTimestamp === undefined ? undefined : 1_000 * Number(blockTimestamp)
}

function encodeWords(words: readonly number[]): string {
  return words.map((word) => word.toString(16).padStart(64, '0')).join('')
}

function decodeWords(result: unknown, count: number): readonly bigint[] | undefined {
  if (typeof result !== 'string' || !/^0x[0-9a-f]+$/i.test(result)) return undefined
  const words = result.slice(2).match(/.{64}/g) ?? []
  return words.length === count ? words.map((word) => BigInt(`0x${word}`)) : undefined
}
