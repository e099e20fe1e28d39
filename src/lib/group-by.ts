import { getOrInsert } from './memoize.ts'

/** A replacement for `Map.groupBy` in client code, which must also run on iOS 16. */
export function groupBy<T, Key>(items: readonly T[], getKey: (item: T) => Key): ReadonlyMap<Key, readonly T[]> {
  const groups = new Map<Key, T[]>()
  for (const item of items) getOrInsert(groups, getKey(item), () => []).push(item)
  return groups
}
