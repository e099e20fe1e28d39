import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { Client } from 'pg'
import type { ApiJson } from '../../../src/api/schemas/api-schemas.ts'
import type { Environment } from '../../../src/config/variables.ts'
import { NodeDisk } from '../../../src/db/disk/node-disk.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { DAY_MS, HOUR_MS } from '../../../src/lib/time.ts'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'
import { NodeNetwork, type ObservedNode } from '../../helpers/cluster/running-node.ts'
import { createForgedRow, createUnlistedRow, stranger } from '../../helpers/db/foreign-rows.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { createFastClock } from '../../helpers/fast-clock.ts'
import { signDay } from '../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, round } from '../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'
import { toHex } from '../../../src/protocol/hex.ts'

const YESTERDAY = priceRow({}, [alice])
const NOW_MS = OBSERVED_AT + DAY_MS + HOUR_MS

/** A trigger for each statement also fires when no row is stored. */
const COUNT_RECORD_INSERTS = `
CREATE TABLE record_inserts ();
CREATE FUNCTION count_insert() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN INSERT INTO public.record_inserts DEFAULT VALUES; RETURN NULL; END';
CREATE TRIGGER count_insert AFTER INSERT ON signed_days FOR EACH STATEMENT EXECUTE FUNCTION count_insert()`

/** A single node with alice's key, shortly after midnight. Its database has a row from the day that it is about to sign. */
async function openSingleNode(t: TestContext) {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  await table.write([YESTERDAY])
  const directory = join(await temporaryDirectory(t), 'node')

  function withDisk<T>(use: (disk: NodeDisk) => T): T {
    const disk = new NodeDisk({ clock: systemClock, logger: new RecordingLogger() }, { directory })
    try {
      return use(disk)
    } finally {
      disk.close()
    }
  }
  withDisk((disk) => disk.openSigningHistory(alice.address, { isNew: true }))

  const env = {
    GP_PRIVATEKEY: toHex(alice.privateKey.reveal()),
    GP_SIGNERS: alice.address,
    GP_MINIMUMSIGNERCOUNT: '1',
    GP_HTTPADDR: '127.0.0.1:0',
  }
  const clocks = new Map([['node', createFastClock(NOW_MS)]])
  const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 0, env, clocks })
  const start = (changes: Environment = {}) => network.startNode('node', { GP_DATADIR: directory, ...changes })

  async function assertYesterdayIsSignedAndServed(): Promise<void> {
    await network.until(async () => (await database.query('SELECT FROM signed_days')).length > 0, 'the day is signed')
    const served = await database.query('SELECT id FROM undisputed_prices WHERE round < $1', [NOW_MS / INTERVAL_MS])
    assert.deepEqual(served, [{ id: YESTERDAY.attestation.id }])
  }
  return { database, table, network, start, withDisk, assertYesterdayIsSignedAndServed }
}

async function hasProblem({ httpUrl }: ObservedNode, expectedCode: string): Promise<boolean> {
  const { health } = (await (await fetch(`${httpUrl}/v1/network`)).json()) as ApiJson<'Network'>
  return health.problems.some(({ code }) => code === expectedCode)
}

describe("a real node's history", { timeout: 300_000, concurrency: 3 }, () => {
  for (const change of [{ GP_SOURCE: 'own-server' }, { GP_PAIRS: 'BTC-USD' }]) {
    it(`keeps the day's earlier prices after a change of ${Object.keys(change).join()}`, async (t) => {
      const { network, start, assertYesterdayIsSignedAndServed } = await openSingleNode(t)
      network.coinbase.setPrice('BTC-USD', '60000')
      await start(change)
      await assertYesterdayIsSignedAndServed()
    })
  }

  it('leaves foreign rows out of the day, and is unhealthy but ready until they are deleted', async (t) => {
    const { database, table, network, start, assertYesterdayIsSignedAndServed } = await openSingleNode(t)
    const unwritten = priceRow({ observedAt: OBSERVED_AT + INTERVAL_MS }, [alice])
    await table.write([createUnlistedRow(YESTERDAY.attestation), createForgedRow(unwritten.attestation)])
    const node = await start()
    network.expectErrors(node)
    await assertYesterdayIsSignedAndServed()

    await network.until(() => hasProblem(node, 'invalid-rows'), 'the rows are reported')
    assert.equal((await fetch(`${node.httpUrl}/healthz`)).status, 503)
    await network.until(() => node.readiness().length === 0, 'the node is ready')
    await database.query('SET session_replication_role = replica; DELETE FROM prices WHERE price < 3')
    await network.until(async () => !(await hasProblem(node, 'invalid-rows')), 'the report ends')
  })

  it('keeps a price that a forged row in equivocations disputes', async (t) => {
    const { table, network, start, assertYesterdayIsSignedAndServed } = await openSingleNode(t)
    await table.write([createForgedRow(YESTERDAY.attestation)])
    network.expectErrors(await start())
    await assertYesterdayIsSignedAndServed()
  })

  it("writes a day's record once a forged one that claimed its rounds has been deleted", async (t) => {
    const { database, table, network, start, assertYesterdayIsSignedAndServed } = await openSingleNode(t)
    const day = OBSERVED_AT / DAY_MS
    const rounds = { from: round(OBSERVED_AT / INTERVAL_MS), before: round((OBSERVED_AT + DAY_MS) / INTERVAL_MS) }
    const { id } = createForgedRow(YESTERDAY.attestation).attestation
    const forgery = { signers: [{ ...stranger, address: alice.address }] }
    const forged = signDay((day - 1) as DayNumber, [{ pair: 'ETH-USD', round: rounds.from, ids: [id] }], forgery)
    await table.days.saveDay(forged, rounds)
    await database.query(COUNT_RECORD_INSERTS)
    const node = await start()
    network.expectErrors(node)

    const hasTriedToWrite = async () => (await database.query('TABLE record_inserts')).length > 0
    await network.until(hasTriedToWrite, 'the node tries to write its record')
    assert.deepEqual(await database.query('SELECT day FROM signed_days'), [{ day: day - 1 }])
    await network.until(() => hasProblem(node, 'ignored-records'), 'the forged record is reported')

    await database.query(`SET session_replication_role = replica;
      DELETE FROM signed_days;
      DELETE FROM excluded_statements`)
    await assertYesterdayIsSignedAndServed()
    await network.until(async () => !(await hasProblem(node, 'ignored-records')), 'the report ends')
  })

  it('refuses a second signer without a first round, and accepts the value that it suggests', async (t) => {
    const { network, start, assertYesterdayIsSignedAndServed } = await openSingleNode(t)
    const single = await start()
    await assertYesterdayIsSignedAndServed()
    await single.stop()

    const change = { GP_SIGNERS: `${alice.address},${bob.address}`, GP_MINIMUMSIGNERCOUNT: '2' }
    const { code, message } = await start(change).then(
      () => assert.fail('the node has started'),
      (error) => error,
    )
    assert.equal(code, 'bad-configuration')
    const node = await start({ ...change, GP_SIGNERS: message.split('GP_SIGNERS=').at(-1) })
    await network.until(async () => {
      const { days } = (await (await fetch(`${node.httpUrl}/v1/prices/signed-days`)).json()) as { days: unknown[] }
      return days.length === 1
    }, 'the signed day is still accepted')

    // A node without a disk can't tell that the list has changed.
    const newcomer = await network.startNode('newcomer', { ...change, GP_PRIVATEKEY: '' })
    network.expectErrors(newcomer)
    // At a random time in its first minute, the node notices the day's rows, and reports them instead of the record.
    const isReported = async () => (await hasProblem(newcomer, 'ignored-records')) || hasProblem(newcomer, 'held-day')
    await network.until(isReported, 'the ignored record or its day is reported')
  })

  it('refuses another round length before it signs, even while the database is down', async (t) => {
    const { network, start, withDisk } = await openSingleNode(t)
    await assert.rejects(start({ GP_FETCHPRICEINTERVAL: '60' }), { code: 'other-interval' })
    const signed = withDisk((disk) =>
      disk.openSigningHistory(alice.address, { isNew: false }).loadSince('test-network', round(0)),
    )
    assert.deepEqual(signed, [])

    const node = await start()
    await network.waitForCommits([node], 1)
    await node.stop()
    const outage = { GP_FETCHPRICEINTERVAL: '60', GP_DATABASEURL: 'postgres://127.0.0.1:1/prices' }
    await assert.rejects(start(outage), { code: 'bad-configuration' })
  })

  it('refuses another round length even if the query for the final rounds is blocked', async (t) => {
    const { database, start } = await openSingleNode(t)
    const blocker = new Client({ connectionString: database.url })
    await blocker.connect()
    database.defer(() => blocker.end())
    await blocker.query('BEGIN; LOCK TABLE signed_days IN ACCESS EXCLUSIVE MODE')
    await assert.rejects(start({ GP_FETCHPRICEINTERVAL: '60' }), { code: 'other-interval' })
  })

  it('recovers from statements of another round length on its disk', async (t) => {
    const { database, network, start, withDisk } = await openSingleNode(t)
    const [pruned, written, waiting] = [200, 20, 19].map((minutesAgo) => {
      const observedAt = NOW_MS - minutesAgo * 60_000
      return priceRow({ observedAt, round: round(observedAt / 60_000) }, [alice])
    })
    assert.ok(pruned && written && waiting)
    withDisk((disk) => {
      const signingHistory = disk.openSigningHistory(alice.address, { isNew: false })
      signingHistory.record([pruned.attestation, written.attestation, waiting.attestation])
      signingHistory.forgetBefore('test-network', written.attestation.statement.round)
      disk.pendingRows.write({ keep: [waiting], release: [written], reject: new Map() })
    })

    await network.waitForCommits([await start()], 1)
    const select = 'SELECT id FROM prices WHERE round <> floor(extract(epoch FROM observed_time) / 600)'
    assert.deepEqual(await database.query(select), [])
  })
})
