/** Splits items into chunks of `size` items each. The last chunk may be shorter. */
export function splitIntoChunks<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  const chunkCount = Math.ceil(items.length / size)
  return Array.from({ length: chunkCount }, (_, index) => items.slice(index * size, (index + 1) * size))
}

/** Whether the items are in strictly ascending order, which rules out duplicates. */
export function isAscending<T>(items: readonly T[], isBefore = (a: T, b: T): boolean => a < b): boolean {
  return items.every((item, index) => index === 0 || isBefore(items[index - 1] as T, item))
}
