/** An inclusive range of integers, such as days or rounds. */
export interface Range {
  readonly first: number
  readonly last: number
}

/** Groups consecutive numbers into ascending ranges. For example, 1, 2, 3 and 7 become the ranges 1–3 and 7–7. */
export function groupIntoRanges(numbers: readonly number[]): Range[] {
  const ranges: { first: number; last: number }[] = []
  for (const number of numbers.toSorted((a, b) => a - b)) {
    const previous = ranges.at(-1)
    if (previous?.last === number - 1) previous.last = number
    else ranges.push({ first: number, last: number })
  }
  return ranges
}
