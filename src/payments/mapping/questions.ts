import { type Column, type Sheet, formatColumnLetter } from '../files/columns.ts'
import type { DateOrder } from '../cells/dates.ts'
import type { ValuationRule } from './mapping.ts'
import { TableError } from '../files/table.ts'

/** The user's edits to a mapping. Each field is an option of `gossip-price value`, and an input on the page. */
export interface Answers {
  readonly timezone?: string | undefined
  readonly rule?: ValuationRule | undefined
  readonly dates?: DateOrder | undefined
  readonly decimal?: 'point' | 'comma' | undefined
  /** A column's header or letter. For tables with different headers, a comma-separated list. */
  readonly time?: string | undefined
  readonly amount?: string | undefined
  readonly out?: string | undefined
  readonly asset?: string | undefined
  /** The column with the other side of each trade, or `none`. */
  readonly otherSide?: string | undefined
  /** The unit of the amounts, such as `ETH` or `wei`. */
  readonly unit?: string | undefined
  /** The comma-separated types or statuses that are payments. The other values of their columns are skipped. */
  readonly types?: string | undefined
  /** The comma-separated types that are outgoing although they have no minus sign, or `all` or `none`. */
  readonly sent?: string | undefined
  /** Entries such as `cashback=in`. */
  readonly treat?: readonly string[] | undefined
  /** Entries such as `ETH2=ETH`. */
  readonly alias?: readonly string[] | undefined
  /** Entries such as `7=skip` or `May:7=0.5`. */
  readonly row?: readonly string[] | undefined
  /** The comma-separated names of the sheets to read. */
  readonly sheet?: string | undefined
  /** Whether the prices in the file may differ from the network's. */
  readonly ownPrices?: 'ignore' | undefined
}

export interface Question {
  readonly option: keyof Answers
  /** What is unknown, and why. */
  readonly text: string
  readonly answers: readonly string[]
  /** `examples` means that other answers are possible, and `several` that more than one can be chosen. */
  readonly kind?: 'examples' | 'several'
}

/** A table whose mapping is being proposed. It collects the open questions, so that the user gets all of them at once. */
export interface MappingDraft extends Sheet {
  /** Where the mapping's columns come from. */
  readonly origin: 'proposal' | 'known export' | 'mapping file'
  readonly answers: Answers
  readonly questions: Question[]
  /** The assumptions that the user should know about. */
  readonly notes: string[]
}

/** A mapping has open questions. The message has one line per question, with the options that answer it. */
export class QuestionError extends TableError {
  override readonly name = 'QuestionError'
  readonly questions: readonly Question[]
  /** The content of a mapping file with everything that is known so far. */
  readonly mappingFile: string | undefined

  constructor(questions: readonly Question[], mappingFile?: string) {
    super(questions.map(describeQuestion).join('\n'))
    this.questions = questions
    this.mappingFile = mappingFile
  }
}

/** Creates a question whose answers are columns. Columns that share a header are identified by their letter. */
export function createColumnQuestion(option: Question['option'], text: string, columns: readonly Column[]): Question {
  const isUnique = (column: Column): boolean =>
    columns.filter(({ normalizedName: plain }) => plain === column.normalizedName).length === 1
  const answers = columns.map((column) => (isUnique(column) ? column.name : formatColumnLetter(column.index)))
  return { option, text, answers }
}

function describeQuestion({ option, text, answers, kind }: Question): string {
  if (kind === 'several') return `${text}: all or some of ${formatOption(option)} ${quoteArgument(answers.join())}`
  const choices = answers.map((answer) => `${formatOption(option)} ${quoteArgument(answer)}`).join(' or ')
  return `${text}: ${kind === 'examples' ? 'for example ' : ''}${choices}`
}

/** Turns `readFilePrices` into `--own-prices`. */
export function formatOption(option: string): string {
  return `--${option.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
}

/** Quotes an argument for a shell, if necessary. */
export function quoteArgument(text: string): string {
  return /^[\w./:@%+,=-]+$/.test(text) ? text : `"${text.replace(/["$`\\]/g, '\\$&')}"`
}

/**
 * Splits an entry such as `ETH2=ETH` at its last equals sign.
 *
 * @throws {TableError} if either side is empty
 */
export function splitEntry(
  entry: string,
  option: keyof Answers,
  example: string,
): readonly [key: string, value: string] {
  const separator = entry.lastIndexOf('=')
  const key = entry.slice(0, Math.max(0, separator)).trim()
  const value = entry.slice(separator + 1).trim()
  if (key !== '' && value !== '') return [key, value]
  throw new TableError(
    `cannot read ${formatOption(option)} ${quoteArgument(entry)}. Write it like ${formatOption(option)} ${example}`,
  )
}
