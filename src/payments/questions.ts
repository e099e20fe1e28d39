import type { DateOrder } from './dates.ts'
import type { Rule } from './payments.ts'
import { TableError } from './table.ts'

/** What a user says of a file. The members are options of `gossip-price value`, and fields of the page. */
export interface Answers {
  readonly timezone?: string | undefined
  readonly rule?: Rule | undefined
  readonly dates?: DateOrder | undefined
  readonly decimal?: 'point' | 'comma' | undefined
  /** Headings or letters of columns. For tables with different headings, there are several, with commas between them. */
  readonly time?: string | undefined
  readonly amount?: string | undefined
  readonly out?: string | undefined
  readonly asset?: string | undefined
  /** What the amounts are of, such as `ETH` or `wei`. */
  readonly unit?: string | undefined
  /** The types or states of lines that are payments, with commas between them. */
  readonly types?: string | undefined
  /** Those of lines that went out although they have no minus, or `none`. */
  readonly sent?: string | undefined
  /** The names of sheets, with commas between them. */
  readonly sheet?: string | undefined
  /** Whether the prices in the file may differ from ours. */
  readonly ownPrices?: 'ignore' | undefined
}

export interface Question {
  readonly option: keyof Answers
  /** What is not known, and why. */
  readonly text: string
  readonly answers: readonly string[]
  /** Whether there are other answers than these, or several of them can be chosen. */
  readonly kind?: 'examples' | 'several'
}

/** Something about a file cannot be known. Its message has a line for each question, with the options that answer. */
export class QuestionError extends TableError {
  override readonly name = 'QuestionError'
  readonly questions: readonly Question[]

  constructor(questions: readonly Question[]) {
    super(questions.map(describeQuestion).join('\n'))
    this.questions = questions
  }
}

function describeQuestion({ option, text, answers, kind }: Question): string {
  if (kind === 'several') return `${text}: all or some of ${optionName(option)} ${quoted(answers.join())}`
  const choices = answers.map((answer) => `${optionName(option)} ${quoted(answer)}`).join(' or ')
  return `${text}: ${kind === 'examples' ? 'for example ' : ''}${choices}`
}

/** As commands have it. */
export function optionName(option: string): string {
  return `--${option.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
}

/** An argument as a shell takes it. */
export function quoted(text: string): string {
  return /^[\w./:@%+,-]+$/.test(text) ? text : `"${text.replace(/["$`\\]/g, '\\$&')}"`
}

/** The parts of an answer that can have several. A name with a comma is the first. */
export function splitAnswer(answer: string): readonly string[] {
  return [...new Set([answer, ...answer.split(',')].map((part) => part.trim()))]
}
