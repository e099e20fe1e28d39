/**
 * Writes `test/vectors/mappings/COMMIT.json.gz`: generated months, each with the mapping that an earlier release saved for
 * the month before it.
 *
 * Usage: node test/helpers/addons/payments/save-earlier-mappings.ts CHECKOUT COMMIT [COUNT]
 */
import { writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { gzipSync } from 'node:zlib'
import * as fc from '../../fast-check.ts'
import { type MonthPair, arbitraryMonthPair } from './generated-months.ts'
import { type Release, createCsv, createWorkbook, keepBooks } from './keep-books.ts'

export interface SavedPair extends MonthPair {
  readonly isWorkbook: boolean
  readonly mapping: string
}

const [checkout = '', commit = '', count = '80'] = process.argv.slice(2)
const load = async (path: string): Promise<object> => import(resolve(checkout, 'src/addons/payments', path))
const release = { ...(await load('mapping/mapping-file.ts')), ...(await load('read-files.ts')) } as Release

const saved: SavedPair[] = []
const pairs = await fc.sample(arbitraryMonthPair, { numRuns: Number(count) })
for (const [index, pair] of pairs.entries()) {
  const { november, december } = pair
  const isWorkbook = index % 20 === 0
  const file = isWorkbook ? await createWorkbook(november, december) : createCsv(november)
  const answers = isWorkbook ? { sheet: november.name } : {}
  const { payments, mapping } = await keepBooks(file, november, { release, answers })
  // The owner of a wrong total has another problem than the mapping.
  if (isDeepStrictEqual(payments, november.payments)) saved.push({ ...pair, isWorkbook, mapping })
}
await writeFile(`test/vectors/mappings/${commit}.json.gz`, gzipSync(JSON.stringify(saved)))
