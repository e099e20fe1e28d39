/** Returns a key's value, and creates it first if it is missing. Older browsers have no `Map.getOrInsertComputed`. */
export function getOrInsert<Key, Value>(
  map: { get(key: Key): Value | undefined; set(key: Key, value: Value): unknown },
  key: Key,
  create: (key: Key) => NoInfer<Value>,
): Value {
  const existing = map.get(key)
  if (existing !== undefined) return existing

  const value = create(key)
  map.set(key, value)
  return value
}

/** Caches a function's result for each object that is passed to it. Objects are compared by identity, and must not change. */
export function memoize<Input extends object, Output>(compute: (input: Input) => Output): (input: Input) => Output {
  const cache = new WeakMap<Input, Output>()
  return (input) => getOrInsert(cache, input, compute)
}
