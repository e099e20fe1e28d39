import { Client } from 'pg'
import { type TableRow, readTableRows } from '../protocol/row-proof.ts'
import { TIMEOUT_MS } from '../until.ts'

/** Reads a table of prices after each notification about new rows. */
export interface TableWatch {
  /**
   * Resolves with all rows once `isDone` returns true. Checks immediately and after each notification.
   *
   * @param isDone - returns true, or a message that explains what is still missing
   */
  until(isDone: (rows: readonly TableRow[]) => true | string): Promise<readonly TableRow[]>
  close(): Promise<void>
}

/** Connects to the database at `url`, which must run until the watch is closed. */
export async function watchTable(url: string): Promise<TableWatch> {
  const client = new Client({ connectionString: url })
  client.on('error', () => undefined)
  let wake: (() => void) | undefined
  client.on('notification', () => wake?.())
  await client.connect()
  await client.query('LISTEN price_committed')
  return {
    async until(isDone) {
      const deadline = performance.now() + TIMEOUT_MS
      for (;;) {
        const { promise: notified, resolve } = Promise.withResolvers<void>()
        wake = resolve
        const rows = await readTableRows(url)
        const result = isDone(rows)
        if (result === true) return rows
        const timer = setTimeout(resolve, deadline - performance.now())
        await notified
        clearTimeout(timer)
        if (performance.now() > deadline) throw new Error(result)
      }
    },
    close: () => client.end(),
  }
}
