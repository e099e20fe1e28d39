// If an option that takes a comma-separated list is repeated, the last value replaces the others. Released commands rely on that, but
// people expect the values to add up.

import { Option } from 'commander'
import { escapeUnprintable } from '../../lib/text.ts'
import { printNote } from '../output/terminal.ts'

/**
 * Creates an option that takes a comma-separated list, and that warns if it is repeated with another value.
 *
 * @param advice - replaces the warning's advice to pass a list, if the items of a list don't add up either
 */
export function createListOption(flags: string, help: string, advice?: string): Option {
  const option = new Option(flags, help)
  return option.argParser((value: string, previous: string | undefined) => {
    if (previous !== undefined && previous !== value)
      warnAboutRepeatedOption(option.long ?? flags, [previous, value], advice)
    return value
  })
}

export function warnAboutRepeatedOption(
  flag: string,
  values: readonly string[],
  advice: string = `To use several values, pass ${flag} once, and separate them with commas`,
): void {
  const ignored = values.slice(0, -1).map((value) => `${flag} "${value}"`)
  const message = `Warning: ignoring ${ignored.join(' and ')}, because only the last ${flag} counts. ${advice}`
  printNote(escapeUnprintable(message))
}
