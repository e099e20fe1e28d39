import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { startEmbeddedPostgres } from '../../../../src/db/embedded/embedded-postgres.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { defer } from '../../../helpers/defer.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { openSmallDisk } from '../../../helpers/cluster/small-disk.ts'
import { until } from '../../../helpers/until.ts'

describe('an embedded Postgres that stopped because the disk was full', () => {
  it('restarts on its port with all committed data when the disk has space again', async (t) => {
    const disk = await openSmallDisk(t, { megabytes: 100 })
    if (disk === undefined) return
    const logger = new RecordingLogger()
    const directory = join(disk.directory, 'postgres')
    const postgres = await startEmbeddedPostgres({ logger, clock: systemClock }, { directory, database: 'prices' })
    defer(t, () => postgres.stop())
    await query(postgres.url, 'CREATE TABLE kept AS SELECT 7 AS number')

    disk.fill()
    const isLogged = (beginning: string): boolean => logger.lines.some(({ message }) => message.startsWith(beginning))
    await until(async () => {
      // Fills the write-ahead log: Postgres stops when it cannot extend it.
      await query(postgres.url, "SELECT pg_logical_emit_message(true, 'x', repeat('x', 9000000))").catch(
        () => undefined,
      )
      return isLogged('Postgres stopped unexpectedly and will be restarted: ')
    }, 'Postgres has ended')
    await until(() => isLogged('failed to restart Postgres, retrying'), 'a restart has failed')

    disk.free()
    await until(() => isLogged('Postgres is up again'), 'Postgres is running again')
    assert.deepEqual(await query(postgres.url, 'SELECT number FROM kept'), [{ number: 7 }])
  })
})
