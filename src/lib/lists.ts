/** The items in parts of `size`; the last one may be shorter. */
export function splitIntoChunks<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, part) =>
    items.slice(part * size, (part + 1) * size),
  )
}

/** Whether items are in ascending order, with none of them twice. */
export function isAscending<T>(items: readonly T[], isBefore = (a: T, b: T): boolean => a < b): boolean {
  return items.every((item, index) => index === 0 || isBefore(items[index - 1] as T, item))
}
