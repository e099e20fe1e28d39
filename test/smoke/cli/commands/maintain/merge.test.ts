import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { listSignatures } from '../../../../../src/protocol/statement.ts'
import { openMergeShell } from '../../../../helpers/cli/merge-shell.ts'
import { STATIC_MEMBERS, mockRunningNode } from '../../../../helpers/cli/mock-node.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { openTransaction, waitUntilQueued } from '../../../../helpers/db/locks.ts'
import { createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { openPriceTable } from '../../../../helpers/db/price-tables.ts'
import { createDatabase, getId, readIds, rowAt, saveDay } from '../../../../helpers/db/short-history.ts'
import { readRepositoryFile } from '../../../../helpers/documents.ts'
import { alice, bob, testSigner } from '../../../../helpers/protocol/statements.ts'
import { WITHOUT_OPENSSL } from '../../../../helpers/protocol/timestamp-authority.ts'
import { SIGNERS, createTestAuthority } from '../../../../helpers/protocol/timestamped-days.ts'

const STRANGER = testSigner(91)

/** The first GeneralizedTime in a token is the signed one. */
function readStampedTime(token: string): number {
  const [time = ''] = /\d{14}(?:\.\d+)?Z/.exec(atob(token)) ?? []
  return Date.parse(time.replace(/(....)(..)(..)(..)(..)/, '$1-$2-$3T$4:$5:'))
}

describe('gossip-price merge', () => {
  it('trusts the node that writes to the database, and reports all that it did', async (t) => {
    const earlierQuorum = rowAt(144, [alice, bob])
    const [forged, unchecked] = [rowAt(1, [STRANGER]), rowAt(2, [STRANGER], 'other')]
    const [source, live] = [
      await createDatabase(t, [earlierQuorum, forged, unchecked]),
      await createDatabase(t, [rowAt(3)]),
    ]
    await saveDay(source, rowAt(0))
    const { directory, run } = await openMergeShell(t, live)
    await mkdir(join(directory, 'a'))
    await mockRunningNode(t, join(directory, 'a'), { databaseUrl: source.url })
    for (const flags of [[], ['--threshold', '1'], ['--signers', alice.address]]) {
      assert.equal((await run('merge', source.url, ...flags)).exitCode, 1)
    }
    assert.deepEqual(await readIds(live, 'prices'), [getId(rowAt(3))])

    await mockRunningNode(t, directory, { databaseUrl: live.url, membership: STATIC_MEMBERS, getRowQuorum: () => 2 })
    const { exitCode, stdout } = await run('merge', source.url, '--database', live.url)
    assert.equal(exitCode, 1)
    assert.match(stdout, /^Added 2 prices and 1 signed day.*counted: 1 price.*cursor.*rows of other were checked only/s)
    assert.ok(stdout.includes(getId(forged)), stdout)
    assert.deepEqual(await readIds(live, 'prices'), [unchecked, rowAt(3), earlierQuorum].map(getId))
    assert.equal((await run('merge', source.url, '--unchecked')).exitCode, 0)
    assert.ok((await readIds(live, 'prices')).includes(getId(forged)))
  })

  it("creates the tables, needs only the writer's role, and copes with added columns", async (t) => {
    const [source, live] = [await createDatabase(t, [rowAt(0)]), await createTestDatabase(t, { migrated: false })]
    const { run } = await openMergeShell(t, live)
    assert.equal((await run('merge', source.url, ...SIGNERS)).exitCode, 0)

    await openPriceTable(source).write([rowAt(1)])
    await saveDay(source, rowAt(1))
    await source.query("ALTER TABLE prices ADD number int DEFAULT 1, ADD only_there text, ADD note text DEFAULT 'é'")
    await live.query('ALTER TABLE prices ADD note text, ADD number int GENERATED ALWAYS AS IDENTITY UNIQUE')
    const writer = await live.createRole()
    await live.query(readRepositoryFile('sql/prices-writer.sql').replaceAll('prices_writer', writer.role))
    const { exitCode, stderr } = await run('merge', source.url, '--database', writer.url, ...SIGNERS)
    assert.deepEqual([exitCode, stderr.includes('only_there')], [0, true], stderr)
    assert.deepEqual(await live.query('SELECT number, note FROM prices ORDER BY round'), [
      { number: 1, note: null },
      { number: 2, note: 'é' },
    ])
  })

  it('adds only the timestamps that verify accepts', { skip: WITHOUT_OPENSSL }, async (t) => {
    const authority = await createTestAuthority(t)
    const [source, live] = [await createTestDatabase(t), await createTestDatabase(t)]
    const { timestamps } = openPriceTable(source)
    for (const [index, change] of [{}, { timeMs: 1_000 }, { token: 'AAAA' }, { day: 1 }].entries()) {
      const { record, signatures } = await saveDay(source, rowAt(144 * index))
      const stamp = authority.stampText(JSON.stringify({ record, signatures: listSignatures(signatures) }))
      await timestamps.saveTimestamp({
        ...stamp,
        day: record.day,
        timeMs: readStampedTime(stamp.token),
        ...(change as object),
      })
    }
    const { directory, run } = await openMergeShell(t, live)

    assert.equal((await run('merge', source.url, ...SIGNERS)).exitCode, 1)
    assert.deepEqual(await live.query('TABLE day_stamps'), [])
    const env = { GP_DATABASEURL: live.url, GP_TIMESTAMPROOTS: authority.rootFile }
    assert.match((await runCli(['merge', source.url, ...SIGNERS], { directory, env })).stdout, /^Added .* 1 timestamp/)
    const intact = await source.query('SELECT * FROM day_stamps WHERE day > 1 ORDER BY day LIMIT 1')
    assert.deepEqual(await live.query('TABLE day_stamps'), intact)

    await live.query('SET session_replication_role = replica; DELETE FROM day_stamps')
    await run('merge', source.url, ...SIGNERS, '--stamp-roots', authority.rootFile)
    assert.deepEqual(await live.query('TABLE day_stamps'), intact)
  })

  it('says why its connection has ended, also between two queries', async (t) => {
    const [source, live] = [await createDatabase(t, [rowAt(0)]), await createTestDatabase(t)]
    const { run } = await openMergeShell(t, live)
    const lock = await openTransaction(source, 'LOCK TABLE prices')
    const merging = run('merge', source.url, ...SIGNERS)
    await waitUntilQueued(source, 'LOCK TABLE')
    await live.endOthers()
    await lock.commit()
    assert.match((await merging).stderr, /nothing was added: .*administrator command/)

    await live.query(`
      CREATE FUNCTION time_out() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE idle_in_transaction_session_timeout; END';
      CREATE TRIGGER time_out AFTER INSERT ON prices EXECUTE FUNCTION time_out()`)
    assert.match((await run('merge', source.url, ...SIGNERS)).stderr, /run it again/)
  })
})
