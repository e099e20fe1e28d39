/** Whole numbers, such as days or rounds. Both ends belong to it. */
export interface Range {
  readonly first: number
  readonly last: number
}

/** Numbers in a row as ranges, in ascending order. */
export function groupIntoRanges(numbers: readonly number[]): Range[] {
  const ranges: { first: number; last: number }[] = []
  for (const number of numbers.toSorted((a, b) => a - b)) {
    const before = ranges.at(-1)
    if (before?.last === number - 1) before.last = number
    else ranges.push({ first: number, last: number })
  }
  return ranges
}
