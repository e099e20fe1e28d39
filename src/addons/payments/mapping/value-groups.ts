// Some exports append an identifier to a type or status, as in `COMPLETE: <transaction hash>`. Values that differ only in such an
// identifier form one group. Its name is a key in mapping files, so it must stay the same between releases.

import { compileTerms } from '../cells/vocabulary.ts'

/** Normalizing a value puts a space between `0x` and a capital letter. */
const HASH_OR_UUID = String.raw`(?:0x ?)?[\da-f]{64}|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}`
/** Matches an identifier with the punctuation around it. */
const IDENTIFIER = new RegExp(String.raw`[\s:#=([-]{0,4}\b(?:${HASH_OR_UUID})\b[\s:)\]-]{0,4}`, 'g')
/** On some chains, an address looks like a hash. Only the words around it, or the column's header, can tell them apart. */
const ADDRESS_WORDS = compileTerms(
  'to, from, addr*, wallet*, account*, sender, recipient, receiver, payee, payer, counterparty, destination, an, von, *adresse*, *konto*',
)

/**
 * Returns the name of the group for each value that has an identifier.
 *
 * @param values - all normalized values of a column
 * @param treatments - the values that the column's mapping lists
 */
export function groupValues(
  values: ReadonlySet<string>,
  header: string,
  treatments: object,
): ReadonlyMap<string, string> {
  const groups = new Map<string, string>()
  if (ADDRESS_WORDS.test(header)) return groups

  for (const value of values) {
    const name = value.replace(IDENTIFIER, ' ').trim()
    if (name === value.trim() || !/\p{L}/u.test(name) || ADDRESS_WORDS.test(name)) continue
    // If some cells contain only the name, `--types NAME` selects only those, as it did in release 1.4.
    const longName = `${name} with id`
    groups.set(value, values.has(name) || Object.hasOwn(treatments, longName) ? longName : name)
  }
  return groups
}
