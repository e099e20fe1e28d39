/**
 * Warns about what `gossip-price value` has assumed: the directions of words such as "payout", and which rows are
 * duplicates.
 */

import { printNote } from '../../../cli/output/terminal.ts'
import { getDecimalPlaces } from '../cells/currencies.ts'
import { formatGrouped, negateDecimal, sumDecimals } from '../cells/money.ts'
import type { DuplicateWarning, Payment, PaymentSheet } from '../mapping/apply-mapping.ts'
import { type Guess, formatOption, quoteArgument } from '../mapping/questions.ts'
import { formatRowKey } from '../mapping/row-overrides.ts'
import type { PaymentFile } from '../read-files.ts'
import { addSheetName } from '../summary.ts'

/** A payment that is part of the total. With `--check`, payments have no value. */
interface CountedPayment {
  readonly sheet: PaymentSheet
  readonly payment: Payment
  readonly value?: string
}

interface Totals {
  readonly amount: string
  readonly total: string | undefined
}

/** A guess, with the counted payments whose direction it decides. */
interface AppliedGuess {
  readonly guess: Guess
  readonly sheet: PaymentSheet
  readonly affected: readonly CountedPayment[]
}

/** An entry of `warnings` in the JSON output. */
interface DirectionWarning {
  readonly code: 'assumed-direction'
  readonly message: string
  readonly table: string | undefined
  /** Row numbers, which start at 1. */
  readonly rows: readonly number[]
  readonly assumed: Guess['direction']
  /** What the output's `amount` and `total` would be if these rows went in the other direction. */
  readonly otherwise: Totals
  /** Set if both sides of trades were guessed: the totals if the rows of all these guesses went in the other direction. */
  readonly tradesReversed: Totals | undefined
  /** The arguments that settle the direction. */
  readonly flags: Readonly<Record<Guess['direction'], readonly string[]>>
}

const DIRECTION_LABELS = { in: 'received', out: 'sent' } as const

/** Prints a warning to standard error for each guess that affects the total, and returns the warnings for `--json`. */
export function warnAboutGuesses(counted: readonly CountedPayment[], pair: string): readonly DirectionWarning[] {
  const guesses: AppliedGuess[] = []
  for (const [sheet, payments] of Map.groupBy(counted, (payment) => payment.sheet)) {
    for (const guess of sheet.guesses) {
      const rows = new Set(guess.rows)
      const affected = payments.filter(({ payment }) => rows.has(payment.row))
      if (affected.length > 0) guesses.push({ guess, sheet, affected })
    }
  }

  // In a table of NFT trades, "buy" and "sell" are both the wrong way round, so reversing just one of them gives a meaningless total.
  const trades = guesses.filter(({ guess }) => guess.isTrade)
  const hasBothSides = new Set(trades.map(({ guess }) => guess.direction)).size > 1
  const tradesReversed = hasBothSides ? computeReversedTotals(trades, counted, pair) : undefined

  const warnings = guesses.map((applied) =>
    createWarning(applied, {
      pair,
      otherwise: computeReversedTotals([applied], counted, pair),
      tradesReversed: applied.guess.isTrade ? tradesReversed : undefined,
    }),
  )
  for (const { message } of warnings) printNote(`Warning: ${message}`)
  return warnings
}

/** A mapping doesn't distinguish a guess from the user's choice, so the run that saves it is the last one that can warn. */
export function warnAboutSavedGuesses(guesses: readonly Guess[], mappingPath: string): void {
  // A guess about a single row is not saved.
  for (const { answers, direction } of guesses.filter(({ option }) => option === 'treat')) {
    const [assumed = '', opposite = ''] = direction === 'in' ? answers : answers.toReversed()
    printNote(
      `Warning: ${mappingPath} stores the assumption ${quoteArgument(assumed)}, and runs with this mapping won't warn about it. ` +
        `If it is wrong, save the mapping again with --treat ${quoteArgument(opposite)}`,
    )
  }
}

/** Computes the totals of the counted payments, with the opposite direction for some of the guesses. */
function computeReversedTotals(
  reversed: readonly AppliedGuess[],
  counted: readonly CountedPayment[],
  pair: string,
): Totals {
  const [, currency = ''] = pair.split('-')
  const affectedSet = new Set(reversed.flatMap(({ affected }) => affected))
  const reverseIfAffected = (payment: CountedPayment, decimal: string): string =>
    affectedSet.has(payment) ? negateDecimal(decimal) : decimal

  const amount = sumDecimals(counted.map((entry) => reverseIfAffected(entry, entry.payment.amount)))
  const values = counted.flatMap((entry) => (entry.value === undefined ? [] : reverseIfAffected(entry, entry.value)))
  return { amount, total: values.length === 0 ? undefined : sumDecimals(values, getDecimalPlaces(currency)) }
}

function formatTotals({ amount, total }: Totals, pair: string): string {
  const [asset, currency] = pair.split('-')
  const formattedAmount = `${formatGrouped(amount)} ${asset}`
  return total === undefined ? formattedAmount : `${formattedAmount}: ${formatGrouped(total)} ${currency}`
}

interface WarningTotals extends Pick<DirectionWarning, 'otherwise' | 'tradesReversed'> {
  readonly pair: string
}

function createWarning(
  { guess, sheet, affected }: AppliedGuess,
  { pair, otherwise, tradesReversed }: WarningTotals,
): DirectionWarning {
  const tradesSentence =
    tradesReversed === undefined
      ? ''
      : `With both sides of the trades reversed, as in a table of NFT trades, it would be ${formatTotals(tradesReversed, pair)}. `
  const flag = formatOption(guess.option)
  const [inAnswer = '', outAnswer = ''] = guess.answers
  const message =
    `${addSheetName(guess.text, sheet)}. It was taken as ${DIRECTION_LABELS[guess.direction]}. ` +
    `Otherwise the total would be ${formatTotals(otherwise, pair)}. ${tradesSentence}` +
    `To settle this, pass ${flag} ${quoteArgument(inAnswer)} or ${flag} ${quoteArgument(outAnswer)}`
  return {
    code: 'assumed-direction',
    message,
    table: sheet.name || undefined,
    rows: affected.map(({ payment }) => payment.row + 1),
    assumed: guess.direction,
    otherwise,
    tradesReversed,
    flags: { in: [flag, inAnswer], out: [flag, outAnswer] },
  }
}

/** An entry of `warnings` in the JSON output. Its row numbers start at 1. */
interface DuplicateWarningJson extends Pick<DuplicateWarning, 'code' | 'rows'> {
  readonly message: string
  readonly table: string
}

/**
 * Prints each warning about rows that may or may not be duplicates to standard error, and returns the warnings for
 * `--json`.
 */
export function warnAboutDuplicates(files: readonly PaymentFile[]): readonly DuplicateWarningJson[] {
  const warnings: DuplicateWarningJson[] = []
  for (const sheet of files.flatMap(({ sheets }) => sheets)) {
    for (const { code, text, rows } of sheet.duplicateWarnings ?? []) {
      const rowKey = formatRowKey(rows[0] ?? 0, sheet)
      const [skipFlag, countFlag] = ['skip', 'count'].map((treat) => `--row ${quoteArgument(`${rowKey}=${treat}`)}`)
      const message = `${addSheetName(text, sheet)}. To settle a row, pass ${skipFlag} or ${countFlag}`
      printNote(`Warning: ${message}`)
      warnings.push({ code, message, table: sheet.name, rows: rows.map((row) => row + 1) })
    }
  }
  return warnings
}
