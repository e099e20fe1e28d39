import assert from 'node:assert/strict'
import { QuestionError } from '../../../../src/addons/payments/mapping/questions.ts'
import { listFileCautions } from '../../../../src/addons/payments/summary.ts'
import * as tables from './payment-tables.ts'

// Unlike the functions of the same name in payment-tables.ts, these accept no unread text by themselves.

export const readTable: typeof tables.readTable = async (content, options) =>
  tables.readTable(content, { showsText: true, ...options })
export const readOutcomes: typeof tables.readOutcomes = async (content, options) =>
  tables.readOutcomes(content, { showsText: true, ...options })
export const saveMapping: typeof tables.saveMapping = async (content, options) =>
  tables.saveMapping(content, { showsText: true, ...options })

type Input = Parameters<typeof readTable>

/** Returns a table with the amounts 1, 2, 3 and so on, and one more column. */
export function createTable(header: string, ...cells: readonly string[]): string {
  return [`Date;ETH;${header}`, ...cells.map((cell, index) => `@${(index % 9) + 1};${index + 1};${cell}`)].join('\n')
}

export async function readError(...input: Input): Promise<QuestionError> {
  const error = await readTable(...input).catch((thrown: unknown) => thrown)
  assert.ok(error instanceof QuestionError, 'expected a question')
  return error
}

async function readUnreadColumns(...input: Input) {
  const [question, ...others] = (await readError(...input)).questions
  assert.deepEqual([question?.option, others], ['ignore', []])
  return question?.unreadColumns ?? []
}

/** Returns the keys of each column's values, in the order in which the question shows them. */
export async function listUnread(...input: Input): Promise<readonly string[]> {
  return (await readUnreadColumns(...input)).map(({ values }) => values.flatMap(({ keys }) => keys).join(' | '))
}

/** Returns each value that the question shows, after the name of its column. */
export async function listShownText(...input: Input): Promise<readonly string[]> {
  return (await readUnreadColumns(...input)).flatMap(({ name, values }) =>
    values.map(({ label }) => `${name} ${label}`),
  )
}

export async function listCautions(...input: Input): Promise<string> {
  return (await readTable(...input)).flatMap(listFileCautions).join('\n')
}
