import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { INSERTED_INVALID_ROWS, createRowsToFalsify } from '../../../helpers/db/verify/invalid-rows.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { type ObservedNode, NodeNetwork } from '../../../helpers/cluster/running-node.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, dave } from '../../../helpers/protocol/statements.ts'

/** The rows that exist are judged by the quorum of their time, so one signature less makes none of them false. */
const CASES = INSERTED_INVALID_ROWS.filter(({ takes }) => takes !== 'threshold')
const ROWS = createRowsToFalsify(CASES.length)
/** Enough while the quorum is 2. */
const SIGNED_BY_TWO = priceRow({ observedAt: OBSERVED_AT - INTERVAL_MS }, [alice, bob])

/** Manipulates the table as its owner can. Maps the id of each changed or added row to its manipulation. */
async function insertInvalidRows(
  database: TestDatabase,
): Promise<ReadonlyMap<string, (typeof INSERTED_INVALID_ROWS)[number]>> {
  const inserted = new Map<string, (typeof INSERTED_INVALID_ROWS)[number]>()
  await database.query('ALTER TABLE prices DISABLE TRIGGER prices_append_only')
  for (const [index, invalidRow] of CASES.entries()) {
    const row = ROWS[index] ?? assert.fail()
    const before = new Set((await database.query<{ id: string }>('SELECT id FROM prices')).map(({ id }) => id))
    await invalidRow.plant(database, row)
    const after = await database.query<{ id: string }>('SELECT id FROM prices')
    inserted.set(after.find(({ id }) => !before.has(id))?.id ?? row.attestation.id, invalidRow)
  }
  await database.query('ALTER TABLE prices ENABLE TRIGGER prices_append_only')
  return inserted
}

describe('the table audit of a running node', { timeout: 300_000 }, () => {
  it('reports each manipulated row with the reason, but no row that was valid when it was signed', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write([...ROWS, SIGNED_BY_TWO])
    const env = {
      GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`,
      GP_SIGNERS: [alice, bob, carol].map(({ address }) => address).join(','),
    }
    const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 0, env })
    const verified = new RegExp(`^gp_audited_rows ${ROWS.length + 1}$`, 'm')
    const waitUntilAllVerified = (node: ObservedNode): Promise<boolean> =>
      network.until(async () => verified.test(await node.metrics.text()), 'all rows are verified')
    const before = await network.startNode('node1', { GP_MINIMUMSIGNERCOUNT: '2' })
    await waitUntilAllVerified(before)
    await before.stop()

    const node = await network.startNode('node1', { GP_MINIMUMSIGNERCOUNT: '3' })
    await waitUntilAllVerified(node)
    assert.deepEqual(node.logger.at('error'), [], 'the quorum was raised after the rows were written')
    network.expectErrors(node)
    const inserted = await insertInvalidRows(database)
    const round = Math.floor((Date.now() + DAY_MS) / INTERVAL_MS) + 4
    const late = priceRow({ observedAt: round * INTERVAL_MS }, [alice, bob])
    await openPriceTable(database).write([late])
    const findReports = () => node.logger.lines.filter(({ message }) => message.startsWith('FALSE ROW'))
    await network.until(() => findReports().length > inserted.size, 'the false rows are found')
    assert.deepEqual(
      new Set(findReports().map(({ facts }) => facts['id'])),
      new Set([...inserted.keys(), late.attestation.id]),
    )
    for (const { name, codes } of inserted.values()) {
      for (const code of codes) assert.ok(node.counters.count('gp_false_rows_total', { code }) > 0, `${name}: ${code}`)
    }
    const belowQuorum = /^FALSE ROW in table prices: it is signed by 2 trusted signers, but needs 3/
    assert.ok(node.line('error', belowQuorum), 'a day later, a row needs the new quorum')
  })

  it('accepts rows that an unlisted key has signed too, with one warning', async (t) => {
    const database = await createTestDatabase(t)
    const listed = [alice, bob, carol]
    await openPriceTable(database).write(
      listed.map(({ address }) => priceRow({ proposer: address }, [...listed, dave])),
    )
    const env = {
      GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`,
      GP_SIGNERS: listed.map(({ address }) => address).join(','),
    }
    const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 0, env })
    const node = await network.startNode('node1')
    await network.until(async () => /^gp_audited_rows 3$/m.test(await node.metrics.text()), 'all rows are verified')
    assert.deepEqual(node.logger.at('error'), [])
    assert.equal(node.logger.at('warn').filter((line) => line.includes(dave.address)).length, 1)
  })
})
