import { SpreadsheetError } from '../files/grid.ts'
import { TREATMENTS, type Treatment } from './mapping.ts'
import { type Answers, splitEntry } from './questions.ts'
import { normalizeType } from './read-types.ts'

/**
 * Parses the entries of `--treat`, such as `cashback=in`. Each entry gives a type or status a treatment, which specifies whether
 * its rows are received, sent, or skipped. The keys of the result are normalized.
 *
 * @throws {SpreadsheetError} if an entry is malformed
 */
export function parseTreatments({ treat: entries = [] }: Answers): ReadonlyMap<string, Treatment> {
  const treatments = new Map<string, Treatment>()
  for (const entry of entries) {
    const [value, word] = splitEntry(entry, 'treat', 'cashback=in')
    const treatment = parseTreatment(word)
    if (treatment === undefined) throw new SpreadsheetError(`--treat ${entry} must end in =in, =out, =signed or =skip`)
    treatments.set(normalizeType(value), treatment)
  }
  return treatments
}

/** Parses a treatment that the user has entered. `as signed` can also be written as `signed`, which needs no quotes in a shell. */
export function parseTreatment(word: string): Treatment | undefined {
  const normalized = word.toLowerCase().replace(/^(?:as[- ])?signed$/, 'as signed')
  return TREATMENTS.find((treatment) => treatment === normalized)
}
