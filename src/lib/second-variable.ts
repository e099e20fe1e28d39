/** Our own names need no space before them, because appending to a file without a final line break leaves none. */
const ASSIGNMENT = /(?:GP_[A-Z]+|PGPASSWORD|(?<=\s)[A-Z][A-Z\d]*_[A-Z\d_]+)=/

/** Follows the word "expected". */
export const EXPECTED_ONE_VARIABLE = 'one variable per line: move the second NAME=VALUE to a line of its own'

/** Whether a value contains the assignment of another environment variable, as when two share a line of `.env`. */
export function hasSecondVariable(value: string): boolean {
  return ASSIGNMENT.test(value)
}

/** Returns the part of a value that precedes any second variable. */
export function removeSecondVariable(value: string): string {
  return value.slice(0, ASSIGNMENT.exec(value)?.index)
}
