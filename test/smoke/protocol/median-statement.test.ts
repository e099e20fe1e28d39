import assert from 'node:assert/strict'
import { it } from 'node:test'
import { selectMedianStatement } from '../../../src/protocol/median-statement.ts'
import type { PriceStatement, StatementId } from '../../../src/protocol/statement.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { allowOldPrices, openPriceReader, openPriceTable } from '../../helpers/db/price-tables.ts'
import { INTERVAL_MS, OBSERVED_AT, digest, price, statement, testSigners } from '../../helpers/protocol/statements.ts'

const SIGNERS = testSigners(5)

/** A round, by the price and source of each proposer. */
interface Case {
  readonly name: string
  readonly rows: readonly (readonly [price: string, source?: string])[]
  /** Proposers whose slot is disputed, by position. */
  readonly disputed?: readonly number[]
  /** The position of the median statement; undefined if the round has no price. */
  readonly median: number | undefined
}

/** The newest last. */
const CASES: readonly Case[] = [
  { name: 'one row', rows: [['7']], median: 0 },
  { name: 'the lower one of two rows', rows: [['8'], ['7']], median: 1 },
  { name: 'the middle one of three rows', rows: [['9'], ['7'], ['8']], median: 2 },
  { name: 'the lower middle one of four rows', rows: [['9'], ['7'], ['8'], ['10']], median: 2 },
  { name: 'a disputed row does not count', rows: [['7'], ['8'], ['9'], ['10']], disputed: [0], median: 2 },
  { name: 'all rows are disputed', rows: [['7'], ['8']], disputed: [0, 1], median: undefined },
  {
    name: 'the source with more rows counts',
    rows: [
      ['1', 'b'],
      ['9', 'a'],
      ['2', 'b'],
    ],
    median: 0,
  },
  {
    name: 'a disputed row does not count for its source',
    rows: [
      ['1', 'b'],
      ['9', 'a'],
      ['8', 'a'],
      ['2', 'b'],
      ['3', 'b'],
    ],
    disputed: [3, 4],
    median: 2,
  },
  {
    name: 'of sources with as many rows, the first counts',
    rows: [
      ['1', 'b'],
      ['9', 'B'],
    ],
    median: 1,
  },
]

it('the price of a round is its median statement, for SQL views and the price reader', async (t) => {
  const database = await createTestDatabase(t)
  await allowOldPrices(database)
  const table = openPriceTable(database)
  const reader = openPriceReader(database)

  const expected: { name: string; pair: string; round: number; id: StatementId }[] = []
  for (const [index, { name, rows, disputed = [], median }] of CASES.entries()) {
    const observedAt = OBSERVED_AT + index * INTERVAL_MS
    const made = rows.map(([text, source = 'a'], position) => {
      const proposer = SIGNERS[position]?.address ?? assert.fail()
      const fields: Partial<PriceStatement> = {
        observedAt: observedAt + position,
        price: price(text),
        source,
        proposer,
      }
      return priceRow(fields, SIGNERS)
    })
    // One row arrives late.
    await table.write(made.slice(1))
    await table.write(made.slice(0, 1))
    await table.write(
      disputed.map((position) => {
        const { attestation } = made[position] ?? assert.fail()
        return priceRow({ ...attestation.statement, price: price('5') }, SIGNERS)
      }),
    )
    if (median === undefined) continue
    const { id, statement: signedStatement } = made[median]?.attestation ?? assert.fail()
    expected.unshift({ name, pair: signedStatement.pair, round: signedStatement.round, id })

    // While this round is the newest one.
    const [current] = await database.query('SELECT round::integer, id FROM current_price')
    assert.deepEqual(current, { round: signedStatement.round, id }, `current_price: ${name}`)
    const [latest] = await reader.getLatestRounds({})
    assert.deepEqual([latest?.round, latest?.price.attestation.id], [signedStatement.round, id], `latest: ${name}`)
  }

  const { rounds } = await reader.listRounds({ limit: 100 })
  assert.deepEqual(await reader.getRounds(rounds), rounds.toReversed())
  const views = await database.query<{ round: number; id: StatementId }>(`
    SELECT DISTINCT ON (round) round::integer, id FROM price_rounds
    ORDER BY round DESC, rows DESC, source COLLATE "C"`)
  for (const [index, { name, round, id }] of expected.entries()) {
    assert.deepEqual([rounds[index]?.round, rounds[index]?.price.attestation.id], [round, id], `rounds: ${name}`)
    assert.deepEqual(views[index], { round, id }, `price_rounds: ${name}`)
  }
  assert.deepEqual([rounds.length, views.length], [expected.length, expected.length])
})

it("the price of a round does not depend on the database's collation", async (t) => {
  // In Danish, aa comes after z.
  const rows = ['0x1', '0xaa', '0xb'].map((start, index) => {
    const proposer = SIGNERS[index]?.address ?? assert.fail()
    let observedAt = OBSERVED_AT
    while (!digest(statement({ proposer, observedAt })).startsWith(start)) observedAt++
    return priceRow({ proposer, observedAt }, SIGNERS)
  })
  const median = selectMedianStatement(rows.map(({ attestation }) => attestation))?.id
  assert.equal(median, rows[1]?.attestation.id)

  const database = await createTestDatabase(t, { language: 'da' })
  await openPriceTable(database).write(rows)
  await allowOldPrices(database)
  const sorted = await database.query<{ id: StatementId }>('SELECT id FROM prices ORDER BY id')
  assert.equal(sorted[2]?.id, median)
  for (const view of ['current_price', 'price_rounds']) {
    assert.deepEqual(await database.query(`SELECT id FROM ${view}`), [{ id: median }], view)
  }
  const reader = openPriceReader(database)
  const { rounds } = await reader.listRounds({ limit: 1 })
  const [latest] = await reader.getLatestRounds({})
  assert.deepEqual([rounds[0]?.price.attestation.id, latest?.price.attestation.id], [median, median])
})
