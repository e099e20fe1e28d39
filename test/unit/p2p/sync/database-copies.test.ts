import assert from 'node:assert/strict'
import { beforeEach, describe, it } from 'node:test'
import { FAILOVER_GRACE_MS, watchDatabaseCopies } from '../../../../src/p2p/sync/database-copies.ts'
import type { Hex } from '../../../../src/protocol/hex.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const createServerName = (database: string, server: string): Hex => `0x${database.repeat(16)}${server.repeat(16)}`
const [LOCAL, COPY, SEPARATE] = [createServerName('a', '1'), createServerName('a', '2'), createServerName('b', '1')]

describe('watchDatabaseCopies', () => {
  let clock: ManualClock
  let logger: RecordingLogger
  let table: { server: Hex | undefined }
  let note: ReturnType<typeof watchDatabaseCopies>

  beforeEach(() => {
    clock = new ManualClock()
    logger = new RecordingLogger()
    table = { server: LOCAL }
    note = watchDatabaseCopies({
      clock,
      logger,
      table,
      database: 'prices@here:5432/prices',
      isSignerPeer: (id) => id !== 'stranger',
      formatPeer: (id) => `<${id}>`,
    })
  })

  /** What the peer names at first, and when a failover would be over. */
  const hear = async (first: Hex | undefined, then = first): Promise<readonly string[]> => {
    note('peer', first)
    await clock.advance(FAILOVER_GRACE_MS)
    note('peer', then)
    return logger.at('error')
  }

  it('logs one error that names the local database and the other node', async () => {
    await hear(COPY)
    const [message = '', ...others] = await hear(COPY)
    assert.ok(message.includes('prices@here:5432/prices') && message.includes('<peer>'))
    assert.deepEqual(others, [])
  })

  it('ignores a peer that does not belong to a signer', async () => {
    note('stranger', COPY)
    await clock.advance(FAILOVER_GRACE_MS)
    note('stranger', COPY)
    // Nor does the stranger's report start the grace period for a signer's node.
    note('peer', COPY)
    assert.deepEqual(logger.lines, [])
  })

  it('logs no error during a failover', async () => {
    assert.deepEqual(await hear(COPY, LOCAL), [])
    table.server = COPY
    assert.deepEqual(await hear(LOCAL, COPY), [])
  })

  it('logs no error when a node cannot reach its database', async () => {
    assert.deepEqual(await hear(undefined), [])
    table.server = undefined
    assert.deepEqual(await hear(COPY), [])
  })

  it('logs no error for databases that were created independently', async () => {
    assert.deepEqual(await hear(SEPARATE), [])
  })
})
