import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { requireConfig } from '../../../src/config/config.ts'
import { PendingRows } from '../../../src/core/consensus/pending-rows.ts'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import { TableWriter } from '../../../src/core/write/table-writer.ts'
import { NodeDisk } from '../../../src/db/disk/node-disk.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { SecretValue } from '../../../src/lib/secrets/secret-value.ts'
import { Shutdown } from '../../../src/node/runtime/shutdown.ts'
import { createAudit } from '../../../src/node/services/audit.ts'
import { createFixedSettings } from '../../../src/protocol/network.ts'
import { nobleSecp256k1 } from '../../../src/protocol/noble-secp256k1.ts'
import type { Price } from '../../../src/protocol/price.ts'
import type { Round } from '../../../src/protocol/statement.ts'
import { createMetrics } from '../../../src/node/monitoring/metrics/metrics.ts'
import { createRowRules } from '../../../src/protocol/trust/round-rules.ts'
import { type TestDatabase, createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'
import { INTERVAL_MS } from '../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'
import { until } from '../../helpers/until.ts'
import { NO_VERSION_CHECK } from '../../helpers/no-guards.ts'

const NOW = Math.floor(Date.now() / INTERVAL_MS)
const createPastRow = (roundsAgo: number, changes: { readonly price?: Price } = {}): PriceRow => {
  const round = (NOW - roundsAgo) as Round
  return priceRow({ round, observedAt: round * INTERVAL_MS, ...changes })
}
/** Of ten days; the last one is disputed. */
const ROWS = [1, 2, 200, 201, 700, 1_500].map((roundsAgo) => createPastRow(roundsAgo))
const SECOND = createPastRow(1_500, { price: 7n as Price })

/** The parts of a node that write to its table and audit it, with an empty disk. */
async function startNode(t: TestContext, database: TestDatabase) {
  const logger = new RecordingLogger()
  const clock = systemClock
  const components = { clock, random: Math.random, logger, onFatal: assert.fail, ...createMetrics({ logger }) }
  const shutdown = new Shutdown({ clock, allMs: 10_000, stepMs: 10_000 })
  database.defer(() => shutdown.run(components))
  const disk = new NodeDisk(components, { directory: await temporaryDirectory(t) })
  shutdown.add('disk', () => disk.close())
  const settings = createFixedSettings(requireConfig({ GP_NETWORK: 'test-network' }).settings)
  const rowRules = createRowRules(settings)
  const pendingRows = new PendingRows({ ...components, rowRules, store: disk.pendingRows })
  shutdown.add('rows', () => pendingRows.stop())
  const writer = new TableWriter({
    ...NO_VERSION_CHECK,
    ...components,
    table: openPriceTable(database),
    settings,
    writtenRows: pendingRows,
    onSettled: (row, outcome) => pendingRows.settle(row, outcome),
    onEvent(event) {
      if (event.kind === 'invalidated') audit.start()
    },
  })
  shutdown.add('writer', () => writer.stop())
  const audit = createAudit(
    { ...components, curve: nobleSecp256k1, settings, shutdown },
    {
      url: new SecretValue(database.url),
      rowRules,
      copies: disk.pendingRows,
      daySigning: undefined,
      keep: (row) => pendingRows.settle(row, { kind: 'present' }),
    },
  )
  writer.start()
  return { disk, writer, logger }
}

const LOSSES: Readonly<Record<string, string>> = {
  'one row is deleted': `DELETE FROM prices WHERE id = '${ROWS[3]?.attestation.id}'`,
  'a row is deleted and another one added': `
    DELETE FROM prices WHERE id = '${ROWS[2]?.attestation.id}';
    INSERT INTO networks VALUES ('another', 1);
    INSERT INTO prices SELECT '0x' || repeat('0', 64), price, first_signer, sign_data, lastsigned_time, created_time,
      'another', pair, round, source, observed_time, signer_count FROM prices LIMIT 1`,
  'the disputes are deleted': 'DELETE FROM equivocations',
  'the table is emptied': 'TRUNCATE prices',
  'all tables are dropped': 'DROP SCHEMA public CASCADE; CREATE SCHEMA public',
}

describe('rows from the last two weeks that a database has lost', { timeout: 300_000 }, () => {
  it('are restored regardless of how they were lost, even by a node that has not seen their signatures', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write(ROWS)
    await openPriceTable(database).write([SECOND])
    const { disk, writer } = await startNode(t, database)
    const all = [...ROWS, SECOND]
    const time = { network: 'test-network', fromMs: 0, untilMs: Number.MAX_SAFE_INTEGER }
    await until(() => disk.pendingRows.findLost(time, new Set(), 100).length === all.length, 'the disk has all rows')
    // Until its day is signed, it does not matter which statement of a disputed slot came first.
    const read = (): Promise<object[]> =>
      database.query(
        `SELECT id, price, sign_data, lastsigned_time FROM prices WHERE network = 'test-network'
         UNION ALL SELECT id, price, sign_data, lastsigned_time FROM equivocations ORDER BY id`,
      )
    const before = await read()
    assert.equal(before.length, all.length)
    for (const [loss, statements] of Object.entries(LOSSES)) {
      await database.query(`SET session_replication_role = replica; ${statements}`)
      await until(async () => {
        writer.pollSoon()
        return (await read().catch(() => [])).length === all.length
      }, `all rows are back after this: ${loss}`)
      assert.deepEqual(await read(), before, loss)
    }
  })
})
