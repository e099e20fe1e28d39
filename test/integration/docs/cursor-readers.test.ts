import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { Client } from 'pg'
import { SIGNERS, openDatabase } from '../../helpers/core/finality-database.ts'
import { WITHOUT_POOLER, startPooler } from '../../helpers/db/pgbouncer.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import { startOwnPostgres } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { makePastRoundsFinal, openPriceTable } from '../../helpers/db/price-tables.ts'
import { defer } from '../../helpers/defer.ts'
import { alice, dave, price } from '../../helpers/protocol/statements.ts'
import { type RunningProgram, listCursorReaders, replaceValues, startProgram } from '../../helpers/reader-programs.ts'
import { until } from '../../helpers/until.ts'

/** So long that only a notification can wake a reader during a test. */
const NEVER_SECONDS = 3_600

const getRounds = (reader: RunningProgram): number[] => reader.getPrices().map(({ round }) => round)

async function waitForPosition({ name, directory }: RunningProgram, round: number): Promise<void> {
  const read = (): Promise<string> => readFile(join(directory, 'test-network-ETH-USD.round'), 'utf8').catch(() => '')
  await until(async () => Number(await read()) === round, `${name} has saved round ${round}`)
}

describe('the examples that follow the cursor', () => {
  it('wake on the notification, handle only final rounds, and resume after a restart', async (t) => {
    for (const program of listCursorReaders(t, NEVER_SECONDS, 120)) {
      const { database, openTable, stopAt, write } = await openDatabase(t)
      await openTable(alice).write([])
      await stopAt(51)
      for (const round of [52, 50, 51]) await write(round)
      await write(53, SIGNERS.slice(0, 3))
      await write(53, [dave], { source: 'a-minority', price: price('1') })

      const first = await startProgram(t, program, { databaseUrl: database.url })
      await until(() => first.isReporting(/^overdue: /), 'the reader has reached the cursor')
      assert.deepEqual(getRounds(first), [50])
      await stopAt(52)
      await waitForPosition(first, 51)
      await first.stop()
      assert.deepEqual(getRounds(first), [50, 51])

      await stopAt(54)
      const second = await startProgram(t, program, { databaseUrl: database.url, directory: first.directory })
      await waitForPosition(second, 53)
      await second.stop()
      assert.deepEqual(second.getPrices(), [
        { round: 52, price: '3021.455' },
        { round: 53, price: '3021.455' },
      ])
    }
  })

  it('poll if no notification arrives, and report nothing while the next round is on time', async (t) => {
    for (const program of listCursorReaders(t, 0.05, 120)) {
      const { database, openTable, stopAt, write } = await openDatabase(t)
      await database.query('DROP FUNCTION notify_round_final CASCADE')
      await openTable(alice).write([])
      for (const round of [97, 98]) await write(round)

      const reader = await startProgram(t, program, { databaseUrl: database.url })
      await waitForPosition(reader, 97)
      await stopAt(99)
      await waitForPosition(reader, 98)
      await reader.stop()
      assert.deepEqual([getRounds(reader), reader.lines.length], [[97, 98], 2])
    }
  })

  it('report that no price has been written for one and a half rounds, but not slow finality or a long quiet period', async (t) => {
    for (const program of listCursorReaders(t, 0.05, 120)) {
      const { database, intervalMs, openTable, stopAt, write } = await openDatabase(t)
      await database.query('ALTER TABLE prices DISABLE TRIGGER USER')
      const setAge = (rounds: number): Promise<unknown> =>
        database.query("UPDATE prices SET created_time = now() - $1 * interval '1 ms' WHERE pair = 'ETH-USD'", [
          rounds * intervalMs,
        ])
      await openTable(alice).write([])
      // This price was observed two and a half rounds ago, but written much later.
      await write(97)
      await setAge(1.45)

      const reader = await startProgram(t, program, { databaseUrl: database.url })
      await waitForPosition(reader, 97)
      await write(98)
      await stopAt(99)
      await waitForPosition(reader, 98)
      assert.equal(reader.lines.filter((line) => line.startsWith('overdue')).length, 0)

      await write(99, SIGNERS, { pair: 'BTC-USD' })
      await setAge(1.55)
      await until(() => reader.isReporting(/^overdue: /), 'the reader reports the outage')
      await reader.stop()
    }
  })

  it('report a lock that blocks their query, and resume once it is released', async (t) => {
    for (const program of listCursorReaders(t, NEVER_SECONDS, 120)) {
      const { database, write } = await openDatabase(t)
      await write(50)
      const locker = new Client({ connectionString: database.url })
      await locker.connect()
      defer(t, () => locker.end())
      await locker.query('BEGIN; LOCK prices')

      const code = replaceValues(program.code, { "lock_timeout = '10s'": "lock_timeout = '50ms'" })
      const reader = await startProgram(t, { ...program, code }, { databaseUrl: database.url })
      // A timeout in the program alone would leave each of its connections waiting on the server.
      await until(() => reader.isReporting(/^cannot read prices: .*lock timeout/), 'the server has ended the query')
      await locker.query('ROLLBACK')
      await waitForPosition(reader, 50)
      await reader.stop()
    }
  })

  it('print the same with any DateStyle, and leave no setting in a pooler', { skip: WITHOUT_POOLER }, async (t) => {
    for (const program of listCursorReaders(t, NEVER_SECONDS, 120)) {
      const { database, write } = await openDatabase(t)
      await write(50)
      async function readLines(databaseUrl: string): Promise<readonly string[]> {
        const reader = await startProgram(t, program, { databaseUrl })
        await until(() => reader.isReporting(/^overdue: |^cannot read|Error/), 'the reader has finished its queries')
        await reader.stop()
        return reader.lines
      }
      const expected = await readLines(database.url)

      await database.query(`ALTER DATABASE ${new URL(database.url).pathname.slice(1)} SET DateStyle = German`)
      const pooledUrl = await startPooler(t, database.url, { mode: 'transaction' })
      assert.deepEqual(await readLines(pooledUrl), expected)
      const readSettings = `SELECT current_setting('lock_timeout') AS timeout, current_setting('DateStyle') AS style`
      assert.deepEqual(await query(pooledUrl, readSettings), [{ timeout: '0', style: 'German, DMY' }])
    }
  })

  it('work on a read replica, which refuses LISTEN', async (t) => {
    const primary = await startOwnPostgres(t)
    const row = priceRow()
    const closers: (() => unknown)[] = []
    await openPriceTable({ url: primary.url, defer: (close) => closers.push(close) }).write([row])
    for (const close of closers) await close()
    await makePastRoundsFinal(primary)
    const replica = await startOwnPostgres(t, { standbyOf: primary })
    for (const program of listCursorReaders(t, NEVER_SECONDS, 120)) {
      const reader = await startProgram(t, program, { databaseUrl: replica.url })
      await waitForPosition(reader, row.attestation.statement.round)
    }
  })
})
