import assert from 'node:assert/strict'
import type { PaymentSheet } from '../../../../src/addons/payments/mapping/apply-mapping.ts'
import { formatMappingFile, parseMappingFile } from '../../../../src/addons/payments/mapping/mapping-file.ts'
import { type Answers, type Question, QuestionError } from '../../../../src/addons/payments/mapping/questions.ts'
import { type PaymentFile, createMappingFile, readPaymentFiles } from '../../../../src/addons/payments/read-files.ts'

const NOW = Date.parse('2026-12-21T12:00:00Z')

interface ReadOptions extends Answers {
  readonly name?: string
  /** The text of a mapping file. */
  readonly mapping?: string
  /** Whether unread text raises its question. By default it is accepted, for tests whose subject is something else. */
  readonly showsText?: boolean
  readonly notesIgnoredText?: boolean
}

function toBytes(table: string): Uint8Array {
  return Buffer.from(table.replace(/@(\d)/g, '2026-11-0$1T14:05:00Z'))
}

/** Reads a table in which `@1` to `@9` stand for 14:05 UTC on that day of November 2026. */
export function readTable(
  content: string | Uint8Array,
  { name = 'a.csv', mapping, showsText = false, notesIgnoredText, ...answers }: ReadOptions = {},
): Promise<readonly PaymentFile[]> {
  const bytes = typeof content === 'string' ? toBytes(content) : content
  const mappingFile = mapping === undefined ? undefined : parseMappingFile('mapping.json', mapping)
  const read = showsText ? readPaymentFiles : readAcceptingText
  return read([{ name, bytes }], { base: 'ETH', nowMs: NOW, answers, mappingFile, notesIgnoredText })
}

/** Returns each row's amount if it is a payment, and its kind otherwise. */
export async function readOutcomes(content: string | Uint8Array, options?: ReadOptions): Promise<string> {
  const sheets = (await readTable(content, options)).flatMap((file) => file.sheets)
  const rows = sheets.flatMap(({ payments, others }) => [...payments, ...others].toSorted((a, b) => a.row - b.row))
  return rows.map((row) => ('kind' in row ? row.kind : row.amount)).join(', ')
}

export async function readQuestions(content: string | Uint8Array, options?: ReadOptions): Promise<readonly Question[]> {
  const error = await readTable(content, { ...options, showsText: true }).catch((thrown: unknown) => thrown)
  assert.ok(error instanceof QuestionError, 'expected a question')
  return error.questions
}

/** Returns the text that `--save-mapping` would write. */
export async function saveMapping(content: string | Uint8Array, options?: ReadOptions): Promise<string> {
  return formatMappingFile(createMappingFile(await readTable(content, options)))
}

/** Reads several tables together, as the files `a.csv`, `b.csv` and so on. By default, times are in UTC, and signs are trusted. */
export async function readTables(contents: readonly string[], answers: Answers = {}): Promise<readonly PaymentSheet[]> {
  const inputs = contents.map((content, index) => ({ name: `${'abcdef'[index]}.csv`, bytes: toBytes(content) }))
  const files = await readAcceptingText(inputs, {
    base: 'ETH',
    nowMs: NOW,
    answers: { timezone: 'UTC', sent: 'none', ...answers },
  })
  return files.flatMap(({ sheets }) => sheets)
}

/** Repeats a call with the offered `--ignore`, if that is its only question. For tests whose subject is something else. */
export async function ignoreUnreadColumns<Result>(read: (answers: Answers) => Promise<Result>): Promise<Result> {
  try {
    return await read({})
  } catch (error) {
    const [question] = error instanceof QuestionError ? error.questions : []
    if (question?.option !== 'ignore') throw error
    return read({ ignore: question.answers[0] })
  }
}

/** Like `readPaymentFiles`, but accepts all unread text. */
export const readAcceptingText: typeof readPaymentFiles = async (inputs, options) =>
  ignoreUnreadColumns(async (answers) =>
    readPaymentFiles(inputs, { ...options, answers: { ...options.answers, ...answers } }),
  )
