// Some exports append an identifier to a type or status, as in `COMPLETE: <transaction hash>`. Values that differ only in such an
// identifier form one group. Its name is a key in mapping files, so it must stay the same between releases.

import { compileTerms, findDirection } from '../cells/vocabulary.ts'

/** Normalizing a value puts a space between `0x` and a capital letter. */
const HASH_OR_UUID = String.raw`(?:0x ?)?[\da-f]{64}|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}`
/** Matches an identifier with the punctuation around it. */
const IDENTIFIER = new RegExp(String.raw`[\s:#=([-]{0,4}\b(?:${HASH_OR_UUID})\b[\s:)\]-]{0,4}`, 'g')
/** On some chains, an address looks like a hash. Only the words around it, or the column's header, can tell them apart. */
const ADDRESS_WORDS = compileTerms(
  'to, from, addr*, wallet*, account*, sender, recipient, receiver, payee, payer, counterparty, destination, an, von, *adresse*, *konto*',
)
/** These words already have a meaning in `--types` and `--sent`. They select an unread column only with its header, as in `note:empty`. */
export const RESERVED_NAMES: ReadonlySet<string> = new Set(['all', 'none', 'empty', 'other'])

/**
 * Returns the name of the group for each value that has an identifier.
 *
 * @param values - all normalized values of a column
 * @param treatments - the values that the column's mapping lists
 * @param isInSheet - whether any column has a cell with this normalized value
 */
export function groupValues(
  values: ReadonlySet<string>,
  header: string,
  treatments: object,
  isInSheet: (value: string) => boolean,
): ReadonlyMap<string, string> {
  const groups = new Map<string, string>()
  if (ADDRESS_WORDS.test(header)) return groups

  for (const value of values) {
    const name = value.replace(IDENTIFIER, ' ').trim()
    if (name === value.trim() || !/\p{L}/u.test(name) || ADDRESS_WORDS.test(name)) continue
    // If some cells contain only the name, an option or a saved mapping that lists it means only those.
    const isTaken =
      values.has(name) || RESERVED_NAMES.has(name) || (!Object.hasOwn(treatments, name) && isInSheet(name))
    // In `sent in <hash>`, the last word is not a direction.
    const looksIncoming = name.endsWith(' in') && findDirection(value) !== 'in'
    const longName = `${name} with id`
    groups.set(value, isTaken || looksIncoming || Object.hasOwn(treatments, longName) ? longName : name)
  }
  return groups
}
