/** Handles the options of `gossip-price value` that take a comma-separated list, when the user repeats them instead. */

import { warnAboutRepeatedOption } from '../../../cli/options/repeated-options.ts'
import { SpreadsheetError } from '../files/grid.ts'
import { type Answers, formatOption } from '../mapping/questions.ts'
import { type OpenedPayments, requirePayments } from '../value-files.ts'

const LIST_OPTIONS = ['otherSide', 'types', 'sent', 'sheet'] as const

export type ListOption = (typeof LIST_OPTIONS)[number]
/** Each option has one value for each time that it occurs on the command line. */
export type ListFlags = Readonly<Partial<Record<ListOption, readonly string[] | undefined>>>
export type ListAnswers = Pick<Answers, ListOption>

/**
 * Reads the payments with the values of repeated options added up. But releases before 1.2 used only the last value, and a command that
 * worked must keep its result. So if the last values are enough to read the payments, they are used, with a warning.
 *
 * @param open - reads the payments with the given answers
 */
export async function openWithListAnswers(
  flags: ListFlags,
  open: (answers: ListAnswers) => Promise<OpenedPayments>,
): Promise<OpenedPayments> {
  // A table's own direction must not be lost to a later `--sent none`.
  const hasOwnDirection = flags.sent?.some((list) => /:(?:all|none)(?:,|$)/.test(list)) === true
  const joinedFlags = hasOwnDirection ? { ...flags, sent: [flags.sent?.join() ?? ''] } : flags
  const lastAnswers = toAnswers(joinedFlags, (values) => values.at(-1))
  const repeatedOptions = LIST_OPTIONS.filter((option) => new Set(joinedFlags[option]).size > 1)
  if (repeatedOptions.length === 0) return open(lastAnswers)

  try {
    const opened = await open(lastAnswers)
    requirePayments(opened)
    for (const option of repeatedOptions) warnAboutRepeatedOption(formatOption(option), flags[option] ?? [])
    return opened
  } catch (error) {
    if (!(error instanceof SpreadsheetError)) throw error
    return open(toAnswers(flags, (values) => values.join()))
  }
}

function toAnswers(flags: ListFlags, combine: (values: readonly string[]) => string | undefined): ListAnswers {
  const entries = LIST_OPTIONS.map((option) => [option, flags[option] && combine(flags[option])])
  return Object.fromEntries(entries) as ListAnswers
}
