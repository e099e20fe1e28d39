/** The value of a key, which is made and added if the map has none. Node.js 24 has no `Map.getOrInsertComputed`. */
export function getOrInsert<Key, Value>(
  map: { get(key: Key): Value | undefined; set(key: Key, value: Value): unknown },
  key: Key,
  make: (key: Key) => NoInfer<Value>,
): Value {
  const known = map.get(key)
  if (known !== undefined) return known
  const value = make(key)
  map.set(key, value)
  return value
}

/** Computes `derive` once for each object. The objects must not change. */
export function memoize<Of extends object, Result>(derive: (of: Of) => Result): (of: Of) => Result {
  const results = new WeakMap<Of, Result>()
  return (of) => getOrInsert(results, of, derive)
}
