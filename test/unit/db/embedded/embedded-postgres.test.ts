import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { lockFile } from '../../../../src/db/disk/sqlite.ts'
import { startEmbeddedPostgres } from '../../../../src/db/embedded/embedded-postgres.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { until } from '../../../helpers/until.ts'

describe('starting the embedded Postgres', () => {
  it('waits for a backup, and names it after 90 seconds', async (t) => {
    const directory = await temporaryDirectory(t)
    using _backup = { [Symbol.dispose]: lockFile(join(directory, 'start.lock')) ?? assert.fail() }
    const clock = new ManualClock()
    const starting = startEmbeddedPostgres({ clock, logger: new RecordingLogger() }, { directory, database: 'prices' })
    const failing = assert.rejects(starting, { code: 'start-failed', message: /gossip-price backup/ })

    await until(() => clock.pending > 0, 'it waits for the lock')
    clock.compute(90_000)
    await clock.advance(0)
    await failing
  })
})
