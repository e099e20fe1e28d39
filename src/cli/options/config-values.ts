import { parseOption } from '../../config/config.ts'
import type { Variable } from '../../config/variables.ts'

/**
 * Parses an option whose value has the same format as a GP_* variable. Returns undefined if the user didn't pass the option.
 *
 * @throws {ConfigError} if the value is invalid
 */
export function parseOptionIfSet<T>(
  option: `--${string}`,
  text: string | undefined,
  variable: Variable<T>,
): T | undefined {
  if (text === undefined) return undefined
  return parseOption(option, text, variable)
}
