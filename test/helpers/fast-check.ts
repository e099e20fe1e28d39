import { configureGlobal, integer, oneof } from 'fast-check'

// Use the same inputs in every run, so that a failure points to the latest change. `npm run fuzz` generates other
// inputs.
configureGlobal({ seed: 1 })

/**
 * A `unit` for `fc.string`. It is equivalent to `binary`, which is slow because it first lists a million characters.
 */
export const anyCharacter = oneof(integer({ max: 0xd7ff, min: 0 }), integer({ min: 0xe000, max: 0x10ffff })).map(
  (code) => String.fromCodePoint(code),
)

export * from 'fast-check'
