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

/** Finds the first integer in (`low`, `high`] that satisfies a predicate, by binary search. All larger ones must satisfy it too. */
export function findFirstInteger(low: number, high: number, predicate: (value: number) => boolean): number {
  if (high - low <= 1) return high
  const middle = Math.floor((low + high) / 2)
  return predicate(middle) ? findFirstInteger(low, middle, predicate) : findFirstInteger(middle, high, predicate)
}

/** Counts the items before the first one that satisfies a predicate, by binary search. All later ones must satisfy it too. */
export function countBefore<T>(items: readonly T[], predicate: (item: T) => boolean): number {
  return findFirstInteger(-1, items.length, (index) => predicate(items[index] as T))
}
