// Several networks can share a database. Each test first fills it with the data of a network named `other`, which has
// the same signers, pairs and rounds, and then checks that `test-network` works as if it were alone.

import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { getDayRounds } from '../../../../src/agreements/days/open-days.ts'
import type { PriceRow } from '../../../../src/core/consensus/price-rows.ts'
import { toStoredDayJson } from '../../../../src/protocol/days/day-json.ts'
import { type DayNumber, getDayOfRound } from '../../../../src/protocol/days/day-record.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, alice, bob, dave, price, round, statement } from '../../../helpers/protocol/statements.ts'

async function openTables(t: TestContext) {
  const database = await createTestDatabase(t)
  return { database, table: openPriceTable(database), otherTable: openPriceTable(database, { network: 'other' }) }
}

const listIds = (rows: readonly { readonly id: string | null }[]) => new Set(rows.map(({ id }) => id))
const listRowIds = (rows: readonly PriceRow[]) => listIds(rows.map(({ attestation }) => attestation))

describe('in a database that another network uses too', () => {
  it('a node reads only the rows of its network and of the requested rounds', async (t) => {
    const { table, otherTable } = await openTables(t)
    const otherRows = [1, 2, 3, 4].map((number) => priceRow({ network: 'other', round: round(number) }, [alice, dave]))
    await otherTable.write([...otherRows, priceRow({ network: 'other', round: round(2), price: price('1') })])
    const [before, first, last, after] = [
      priceRow({ round: round(0) }),
      priceRow({ round: round(1) }),
      priceRow({ round: round(2) }),
      priceRow({ round: round(4) }),
    ]
    const rival = priceRow({ round: round(2), price: price('1') })
    await table.write([before, first, last, after])
    await table.write([rival])
    const rounds = { from: round(1), before: round(4) }

    const { committed, disputed } = await table.readContents(rounds)
    assert.deepEqual([committed, disputed], [listRowIds([first, last]), listRowIds([rival])])
    assert.deepEqual(listIds(await table.readRawRows(rounds, [])), listRowIds([first, last, rival]))
    assert.deepEqual(listIds(await table.readRawRows(rounds, [last.attestation.id])), listRowIds([first, rival]))
    assert.deepEqual(listIds(await table.readUndisputedPrices([first.attestation.statement])), listRowIds([first]))
    assert.deepEqual(
      new Map((await table.readProposals(rounds)).map(({ id, isDisputed }) => [id, isDisputed])),
      new Map([
        [first.attestation.id, false],
        [last.attestation.id, true],
      ]),
    )

    const [rawRow] = await table.readRawRows(rounds, [])
    assert.equal(rawRow?.intervalMs, `${INTERVAL_MS}`)

    assert.equal(await table.findLastRound(rounds.before), 2)
    assert.equal(await table.findLastRoundListing(bob.address, { ...rounds, from: round(2) }), 2)
    assert.equal(await table.findLastRoundListing(bob.address, { ...rounds, from: round(3) }), undefined)
    assert.equal(await table.findLastRoundListing(dave.address, rounds), undefined)
  })

  it('a row conflicts only with a row of the same network, pair, round and proposer', async (t) => {
    const { database, table, otherTable } = await openTables(t)
    await otherTable.write([priceRow({ network: 'other' })])
    await table.write([
      priceRow({ pair: 'BTC-USD' }),
      priceRow({ round: round(1) }),
      priceRow({ proposer: bob.address }),
    ])

    // A row that the database discards has a free slot, so it must be tried again, and not be stored as a conflict.
    const row = priceRow()
    await database.query(`
      CREATE FUNCTION discard() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
      CREATE TRIGGER discard BEFORE INSERT ON prices FOR EACH ROW EXECUTE FUNCTION discard()`)
    assert.deepEqual(getOutcomeKinds(await table.write([row]), [row]), ['deferred'])
    assert.deepEqual(await database.query('SELECT FROM equivocations'), [])
  })

  it("a node checks and registers its own network's round length", async (t) => {
    const { database, table, otherTable } = await openTables(t)
    await otherTable.write([priceRow({ network: 'other' })])
    await table.write([])
    const misconfigured = openPriceTable(database, { intervalMs: INTERVAL_MS / 2 })
    await misconfigured.write([])
    assert.equal(await table.assertSameInterval(), false, 'without prices, the round length can still change')

    await table.write([priceRow()])
    assert.equal(await table.assertSameInterval(), true)
    await assert.rejects(misconfigured.assertSameInterval(), { code: 'other-interval' })

    const slower = openPriceTable(database, { network: 'slower', intervalMs: 2 * INTERVAL_MS })
    await slower.write([priceRow({ network: 'slower' })])
    assert.equal(await slower.assertSameInterval(), true)
  })

  it("another network's signed day, timestamp or version doesn't stand in for a lost one", async (t) => {
    const { table, otherTable } = await openTables(t)
    const { pair, round: priceRound } = statement()
    const day = getDayOfRound(priceRound, table.options)
    const rounds = getDayRounds(day, table.options)
    const otherRow = priceRow({ network: 'other' })
    const contents = [{ pair, round: priceRound, ids: [otherRow.attestation.id] }]
    await otherTable.write([otherRow])
    await otherTable.days.saveDay(signDay(day, contents, { network: 'other' }), rounds)
    await otherTable.timestamps.saveTimestamp({ day, text: 'signed text', token: 'AAAA', timeMs: 1 })
    await otherTable.versions.saveVersions([firstVersion([[alice, '']], { network: 'other', minimum: 1 })])

    const { days, timestamps, versions } = table
    assert.equal(await days.readHistoryDays(day), undefined)
    assert.deepEqual(await days.readSignedDays(), [])
    assert.deepEqual(await days.listRecordIds(), [])
    assert.deepEqual(await days.readStoredDays([day]), [])
    assert.deepEqual(await days.listStoredDays(), [])
    assert.deepEqual(await days.findIncompleteRounds(day, rounds), [])
    assert.deepEqual(await timestamps.readTimestampedDays(), [])
    assert.deepEqual(await versions.readVersionsExcept([]), [])

    const record = signDay(day, contents)
    const nextDay = (day + 1) as DayNumber
    await days.saveDay(record, rounds)
    assert.deepEqual(await days.readStoredDays([day]), [toStoredDayJson(record)])
    assert.deepEqual([await days.readHistoryDays(day), await days.readHistoryDays(nextDay)], [[], undefined])
    assert.deepEqual(await days.readStoredDays([nextDay]), [])
    assert.deepEqual(await days.findIncompleteRounds(day, rounds), [{ pair, round: priceRound }])
  })
})
