import { sha256 } from '@noble/hashes/sha2.js'
import { MINUTE_MS } from '../../../lib/time.ts'
import { toHex } from '../../../protocol/hex.ts'
import { type Cell, formatCell, isFilled } from '../files/grid.ts'
import { listNumberReadings, listTimeReadings } from './cell-readings.ts'

// Titles and notes can name people, so a proof only stores their digests. Stored proofs depend on these results.

/** In hexadecimal digits. */
const DIGEST_LENGTH = 32
/** The significant digits of a number that every spreadsheet exports. */
const DIGEST_DIGITS = 10

/** Returns a digest that stays the same if a spreadsheet saves the cells in another format. */
export function digestCells(cells: readonly Cell[]): string {
  return digestText(
    cells
      .filter(isFilled)
      .map(describeMeaning)
      .filter((text) => text !== '')
      .join(' '),
  )
}

/** Lists every reading of a time or a number. Of any other text, only the words count, because CSV files split titles anywhere. */
function describeMeaning(cell: Cell): string {
  const times = listTimeReadings(cell, ['day-first', 'month-first']).map(
    ({ timeMs, zone = '' }) => `${Math.floor(timeMs / MINUTE_MS)}${zone}`,
  )
  const numbers = listNumberReadings(cell).map(
    ({ text, unit }) => `${Number(text).toPrecision(DIGEST_DIGITS)}${listWords(unit)}`,
  )
  const readings = times.length > 0 ? times : numbers
  return readings.length > 0 ? [...new Set(readings)].toSorted().join('|') : listWords(formatCell(cell))
}

function listWords(text: string): string {
  return text
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\p{Sc}%+-]+/gu, ' ')
    .trim()
}

export function digestText(text: string): string {
  return toHex(sha256(new TextEncoder().encode(text))).slice(2, 2 + DIGEST_LENGTH)
}
