// Finds the rows that keep a dropped constraint from being restored. Postgres itself would report one of them at most.

import type { Client } from 'pg'
import { escapeUnprintable, formatCount } from '../../lib/text.ts'
import { type TablePart, readTableParts } from './table-parts.ts'

const MAX_LISTED_ROWS = 20
const FOREIGN_KEY = /^\((?<columns>.+?)\) REFERENCES (?<parent>.+?)\((?<parentColumns>.+?)\)/

/** Lists the rows that violate a constraint, by their primary key. Returns undefined if there are none. It reads the whole table. */
export async function describeViolatingRows(client: Client, part: TablePart): Promise<string | undefined> {
  const condition = getViolationCondition(part)
  if (condition === undefined) return undefined

  const primaryKey = (await readTableParts()).find(({ type, table }) => type === 'PRIMARY KEY' && table === part.table)
  const columns = primaryKey?.definition ?? '(ctid)'
  const { rows } = await client.query<{ key: string; total: string }>(`
    SELECT concat(${columns}) AS key, count(*) OVER () AS total
    FROM public.${part.table} WHERE ${condition}
    ORDER BY key LIMIT ${MAX_LISTED_ROWS}`)
  if (rows.length === 0) return undefined

  const total = Number(rows[0]?.total)
  const keys = rows.map(({ key }) => escapeUnprintable(key)).join(', ')
  const others = total > rows.length ? ` and ${total - rows.length} more` : ''
  return `${formatCount(total, 'row')} of ${part.table}, with ${columns} = ${keys}${others}`
}

function getViolationCondition({ type, table, name, definition }: TablePart): string | undefined {
  if (type === 'NOT NULL') return `${name} IS NULL`
  if (type === 'CHECK') return `NOT ${definition}`
  if (type === 'PRIMARY KEY' || type === 'UNIQUE') {
    const columns = definition.slice(1, -1)
    return `(${columns}) IN (SELECT ${columns} FROM public.${table} GROUP BY ${columns} HAVING count(*) > 1)`
  }
  if (type === 'FOREIGN KEY') {
    const { columns, parent, parentColumns } = FOREIGN_KEY.exec(definition)?.groups ?? {}
    return `(${columns}) NOT IN (SELECT ${parentColumns} FROM ${parent})`
  }
  return undefined
}
