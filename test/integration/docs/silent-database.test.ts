// The examples that read Postgres, with a server that keeps its connections open and sends nothing.

import { describe, it } from 'node:test'
import { Client } from 'pg'
import { openDatabase } from '../../helpers/core/finality-database.ts'
import { startSilentServer } from '../../helpers/db/silent-server.ts'
import { defer } from '../../helpers/defer.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'
import { alice } from '../../helpers/protocol/statements.ts'
import { type Program, listCursorReaders, replaceValues, startProgram } from '../../helpers/reader-programs.ts'
import { until } from '../../helpers/until.ts'

const SHORT_CONNECT_TIMEOUTS = {
  js: { 'connectionTimeoutMillis: 10_000': 'connectionTimeoutMillis: 100' },
  py: { 'connect_timeout=10': 'connect_timeout=2' },
}
const SHORT_QUERY_TIMEOUTS = {
  js: { 'query_timeout: 30_000': 'query_timeout: 1_000', 'sleep(5_000)': 'sleep(50)' },
  py: { 'QUERY_TIMEOUT_SECONDS = 30': 'QUERY_TIMEOUT_SECONDS = 1', 'sleep(5)': 'sleep(0.05)' },
}

function readExample(name: string): Program {
  return { name, language: 'js', code: readRepositoryFile(`examples/${name}`) }
}

describe('an example whose Postgres is silent', () => {
  it('gives up a new connection', async (t) => {
    const { database } = await openDatabase(t)
    const server = await startSilentServer(t, database.url)
    server.fallSilent()
    for (const program of [readExample('follow.js'), readExample('verify-row.js'), ...listCursorReaders(t, 30, 120)]) {
      const code = replaceValues(program.code, SHORT_CONNECT_TIMEOUTS[program.language])
      const reader = await startProgram(t, { ...program, code }, { databaseUrl: server.url })
      await until(() => reader.isReporting(/timeout/), `${program.name} reports the timeout`)
      await reader.stop()
    }
  })

  it('gives up a query, and continues on a new connection', async (t) => {
    for (const program of listCursorReaders(t, 0.05, 120)) {
      const { database, openTable, stopAt, write } = await openDatabase(t)
      await openTable(alice).write([])
      await stopAt(51)
      await write(50)
      const locker = new Client(database.url)
      await locker.connect()
      defer(t, () => locker.end())
      await locker.query('BEGIN; LOCK prices')

      // Without its own timeout, the server doesn't respond while the table is locked.
      const withoutLockTimeout = { "lock_timeout = '10s'": 'lock_timeout = 0' }
      const code = replaceValues(program.code, { ...SHORT_QUERY_TIMEOUTS[program.language], ...withoutLockTimeout })
      const reader = await startProgram(t, { ...program, code }, { databaseUrl: database.url })
      await until(() => reader.isReporting(/^cannot read prices/), `${program.name} reports the timeout`)
      await locker.query('ROLLBACK')
      await until(() => reader.getPrices().length === 1, `${program.name} has read the price`)
      await reader.stop()
    }
  })
})
