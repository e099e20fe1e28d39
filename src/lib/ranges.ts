/** An inclusive range of integers, such as days or rounds. */
export interface Range {
  readonly first: number
  readonly last: number
}

/** Groups consecutive numbers into ascending ranges. For example, 1, 2, 3 and 7 become the ranges 1–3 and 7–7. */
export function groupIntoRanges(numbers: readonly number[]): Range[] {
  return mergeRanges(numbers.map((number) => ({ first: number, last: number })))
}

/** Joins the ranges that overlap or touch, and returns them in ascending order. */
export function mergeRanges(ranges: readonly Range[]): Range[] {
  const merged: { first: number; last: number }[] = []
  for (const { first, last } of ranges.toSorted((a, b) => a.first - b.first)) {
    const previous = merged.at(-1)
    if (previous !== undefined && first <= previous.last + 1) previous.last = Math.max(previous.last, last)
    else merged.push({ first, last })
  }
  return merged
}
