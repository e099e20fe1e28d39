// The table in `node.sqlite` with which a restarted node remembers a trading halt.

import type { SeriesStore } from '../../core/sources/frozen-prices.ts'
import { NodeDiskError, type SqliteDatabase } from './sqlite.ts'

const SELECT_SERIES = 'SELECT since_ms AS sinceMs, count FROM price_series WHERE key = ? AND price = ?'
const REPLACE_SERIES = 'REPLACE INTO price_series (key, price, since_ms, count) VALUES (?, ?, ?, ?)'

/** Returns undefined if the disk had no room for the table. Each write would then be reported as a failure of the disk. */
export function createSeriesStore(database: SqliteDatabase): SeriesStore | undefined {
  if (database.getValue("SELECT 1 FROM sqlite_schema WHERE name = 'price_series'") === undefined) return undefined
  return {
    load: (key, price) =>
      tolerateDiskFailure(() => {
        const [row] = database.all<{ sinceMs: number; count: number }>(SELECT_SERIES, key, String(price))
        return row && { ...row, price }
      }),
    save(key, { price, sinceMs, count }) {
      tolerateDiskFailure(() => database.write(REPLACE_SERIES, key, String(price), Math.floor(sinceMs), count))
    },
  }
}

/** The database keeps the failure, and the node's check of its disk reports it. */
function tolerateDiskFailure<T>(operation: () => T): T | undefined {
  try {
    return operation()
  } catch (error) {
    if (!(error instanceof NodeDiskError)) throw error
    return undefined
  }
}
