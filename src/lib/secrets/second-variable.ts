const ASSIGNMENTS = [
  // Our own names need no space before them, because appending to a file without a final line break leaves none. The lookbehind
  // excludes query parameters, such as `?PGP_ID=1`.
  /(?<![?&]\w*)(?:GP_[A-Z]+|PGPASSWORD) *=/,
  // `VENDOR_ID=` and `APIKEY=`, but not the `OU=` in a certificate's name
  /(?<=\s)[A-Z][A-Z\d]*_[A-Z\d_]+ *=/,
  /(?<=\s)[A-Z\d]*(?:KEY|TOKEN|SECRET|PASSWORD) *=/,
]

/** Matches a URL up to the end of its password, which may contain anything. */
const URL_CREDENTIALS = /^['"]?\w+:\/\/[^\s/:]*:[^\s/?#]*@/

/** Follows the word "expected". */
export const EXPECTED_ONE_VARIABLE = 'one variable per line: move the second NAME=VALUE to a line of its own'

/** Whether a value contains the assignment of another environment variable, as when two share a line of `.env`. */
export function hasSecondVariable(value: string): boolean {
  return removeSecondVariable(value) !== value
}

/** Returns the part of a value that precedes any second variable. */
export function removeSecondVariable(value: string): string {
  const credentials = URL_CREDENTIALS.exec(value)?.[0] ?? ''
  const rest = value.slice(credentials.length)
  const positions = ASSIGNMENTS.map((assignment) => assignment.exec(rest)?.index ?? rest.length)
  return credentials + rest.slice(0, Math.min(...positions))
}
