import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { listDocuments, readRepositoryFile } from '../../helpers/documents.ts'

const RULE = /^\|(?: *:?-+:? *\|)+$/
const CELL_BORDER = /(?<!\\)\|/g

/** Returns the paragraphs that are meant to be a table, but are missing the rule below the header, or have a line with other columns. */
function findBrokenTables(text: string): string[] {
  const paragraphs = text.replaceAll(/```[\s\S]*?```|<!--.*-->/g, '').split(/\n\s*\n/)
  return paragraphs.filter((paragraph) => {
    const lines = paragraph
      .trim()
      .split('\n')
      .map((line) => line.trim())
    if (!lines.some((line) => line.startsWith('|') || line.includes('| --- |'))) return false

    const borderCounts = new Set(lines.map((line) => line.match(CELL_BORDER)?.length))
    const areRowsWhole = lines.every((line) => line.startsWith('|') && line.endsWith('|'))
    return !RULE.test(lines[1] ?? '') || borderCounts.size > 1 || !areRowsWhole
  })
}

describe('the tables of the manual', () => {
  it('have one row on each line, and the same columns in every row', () => {
    for (const page of listDocuments()) assert.deepEqual(findBrokenTables(readRepositoryFile(page)), [], page)
  })

  it('count as broken if they were wrapped like a paragraph, or a cell has a bare pipe', () => {
    for (const table of [
      '| A | B | | --- | --- | | 1 |\n2 |',
      '| A | B |\n| --- | --- |\n| 1 | 2\n3 |',
      '| A | B |\n| --- | --- |\n| `a | b` | 2 |',
    ]) {
      assert.deepEqual(findBrokenTables(table), [table])
    }
  })
})
