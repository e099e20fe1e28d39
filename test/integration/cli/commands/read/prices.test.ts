import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import type { PriceRow } from '../../../../../src/core/consensus/price-rows.ts'
import { createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { priceRow } from '../../../../helpers/db/price-rows.ts'
import { makePastRoundsFinal, openPriceTable } from '../../../../helpers/db/price-tables.ts'
import { type ProvableRow, prove } from '../../../../helpers/protocol/row-proof.ts'
import { runCli, spawnCli } from '../../../../helpers/cli/run-cli.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, price } from '../../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

const OTHER_PAIRS = ['BTC-USD', 'SOL-USD'] as const

function createSuccess(rows: number) {
  return { exitCode: 0, stderr: '', rows }
}

/** Copies the row of the table to the following 700 rounds: more than a page. */
const MORE_ROUNDS = `
INSERT INTO prices
SELECT '0x' || encode(sha256(n::text::bytea), 'hex'), price, first_signer, sign_data, lastsigned_time, created_time,
  network, pair, round + n, source, observed_time + n * interval '600 s', signer_count
FROM prices, generate_series(1, 700) AS n`

/** Ordered from oldest to newest. */
const ROWS = [priceRow(), ...OTHER_PAIRS.map((pair, index) => priceRow({ pair, observedAt: OBSERVED_AT + 1 + index }))]

describe('gossip-price prices', () => {
  it('prints the newest rows of the database given by --database, GP_DATABASEURL or connection.json', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write(ROWS)
    const directory = await temporaryDirectory(t)
    await writeFile(join(directory, 'connection.json'), JSON.stringify({ url: database.url }))
    const printed = await Promise.all([
      runCli(['prices', '--limit', '2', '--database', database.url], { directory }),
      runCli(['prices', '--limit', '2'], { directory, env: { GP_DATABASEURL: database.url } }),
      runCli(['prices', '--limit', '2', '--data-dir', '.'], { directory }),
      runCli(['prices', '--limit', '2', '--database', database.url, '--data-dir', 'other'], { directory }),
    ])
    for (const { exitCode, stdout, stderr } of printed) {
      assert.deepEqual([exitCode, stderr], [0, ''])
      const pairs = stdout
        .trimEnd()
        .split('\n')
        .map((line) => line.split(/ {2,}/)[1])
      assert.deepEqual(pairs, ['pair', 'BTC-USD', 'ETH-USD'])
    }
  })

  it('prints the median statement of each round, or all rows', async (t) => {
    const database = await createTestDatabase(t)
    const [low, middle, high] = [alice, bob, carol].map(({ address }, index) =>
      priceRow({
        proposer: address,
        price: price(`${1 + index}`),
        observedAt: OBSERVED_AT + (address === bob.address ? 1_000 : 0),
      }),
    ) as [PriceRow, PriceRow, PriceRow]
    const next = priceRow({ observedAt: OBSERVED_AT + INTERVAL_MS })
    await openPriceTable(database).write([high, low, middle, next])
    await makePastRoundsFinal(database)
    const directory = await temporaryDirectory(t)
    const readCsvLines = async (...args: readonly string[]) => {
      const { stdout } = await runCli(['prices', '--csv', '--database', database.url, ...args], { directory })
      return stdout.split('\r\n').slice(1, -1)
    }
    const other = priceRow({ network: 'other', observedAt: OBSERVED_AT + INTERVAL_MS / 2 })
    await openPriceTable(database, { network: 'other' }).write([other])
    const [first = '', ofOther = '', second = '', ...others] = await readCsvLines()
    assert.match(first, /^2025-01-01T00:10:00\.000Z,ETH-USD,3021\.455,/)
    assert.match(second, new RegExp(`^2025-01-01T00:00:01\\.000Z,ETH-USD,2,\\d+,${middle.attestation.id},true,`))
    assert.ok(ofOther.endsWith(',other'), ofOther)
    assert.equal(others.length, 0)
    assert.equal((await readCsvLines('--all')).length, 5)
    assert.deepEqual(await readCsvLines('--to', '2025-01-01T00:05:00Z'), [second])
    assert.deepEqual(await readCsvLines('--to', '2025-01-01T00:00:01Z'), [])
    assert.deepEqual(await readCsvLines('--pair', 'btc-usd'), [])
  })

  it('reads long lists in pages, and exits when its output is closed', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write([priceRow()])
    await database.query(MORE_ROUNDS)
    const directory = await temporaryDirectory(t)
    const args = ['prices', '--database', database.url, '--from', '2025-01-01']
    const { stdout } = await runCli([...args, '--csv'], { directory })
    const rounds = stdout
      .split('\r\n')
      .slice(1, -1)
      .map((line) => Number(line.split(',')[3]))
    assert.equal(rounds.length, 701)
    assert.deepEqual(
      rounds,
      rounds.toSorted((a, b) => b - a),
    )

    const child = spawnCli([...args, '--json'], { directory })
    const errorOutput = text(child.stderr)
    await once(child.stdout, 'data')
    child.stdout.destroy()
    assert.deepEqual([await once(child, 'exit'), await errorOutput], [[0, null], ''])
  })

  it('prints rows as JSON that can be verified independently', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write(ROWS)
    const { stdout } = await runCli(['prices', '--json', '--database', database.url], {
      directory: await temporaryDirectory(t),
    })
    const rows = stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as ProvableRow)
    assert.equal(rows.length, ROWS.length)
    for (const row of rows) assert.equal((await prove(row)).length, 3)
  })

  it('prints rows of one network only, and reports when there are none', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write(ROWS)
    const directory = await temporaryDirectory(t)
    const runPrices = (network: string) =>
      runCli(['prices', '--json', '--database', database.url, '--network', network], { directory })
    const { exitCode, stdout, stderr } = await runPrices('another')
    assert.deepEqual([exitCode, stdout], [0, ''])
    assert.match(stderr, /^no prices .* another .* test-network\n$/)
    const ofPair = await runCli(['prices', '--database', database.url, '--pair', 'DOGE-USD'], { directory })
    assert.match(ofPair.stderr, /^no prices of DOGE-USD .*run "gossip-price prices" /)
  })

  it('prints rows of a time range; a date given as --to is excluded', async (t) => {
    const database = await createTestDatabase(t)
    await openPriceTable(database).write([...ROWS, priceRow({ observedAt: OBSERVED_AT + 86_400_000 })])
    const directory = await temporaryDirectory(t)
    const runPrices = async (...args: readonly string[]) => {
      const { exitCode, stdout, stderr } = await runCli(['prices', '--json', '--database', database.url, ...args], {
        directory,
      })
      return { exitCode, stderr, rows: stdout.split('\n').length - 1 }
    }
    assert.deepEqual(await runPrices('--from', '2025-01-01', '--to', '2025-01-02'), createSuccess(ROWS.length))
    assert.deepEqual(await runPrices('--to', '2025-01-01T00:00:00.001Z'), createSuccess(1))
    const none = { exitCode: 0, stderr: 'no prices were observed in that time\n', rows: 0 }
    assert.deepEqual(await runPrices('--to', '2025-01-01'), none)
  })

  it('suggests the migrate command when the database has no tables', async (t) => {
    const database = await createTestDatabase(t, { migrated: false })
    const { exitCode, stderr } = await runCli(['prices', '--database', database.url], {
      directory: await temporaryDirectory(t),
    })
    assert.equal(exitCode, 1)
    assert.match(stderr, /gossip-price migrate/)
  })
})

describe('gossip-price migrate', () => {
  it('creates the tables, and reports on the second run that they are up to date', async (t) => {
    const database = await createTestDatabase(t, { migrated: false })
    const directory = await temporaryDirectory(t)
    const env = { GP_DATABASEURL: database.url }
    const first = await runCli(['migrate'], { directory, env })
    assert.deepEqual([first.exitCode, first.stderr], [0, ''])
    assert.match(first.stdout, /^applied 0001_prices/)
    const second = await runCli(['migrate', '--database', database.url], { directory })
    assert.equal(second.exitCode, 0)
    assert.match(second.stdout, /up to date/)
  })

  it('requires a database URL', async (t) => {
    const { exitCode, stderr } = await runCli(['migrate'], { directory: await temporaryDirectory(t) })
    assert.equal(exitCode, 1)
    assert.match(stderr, /--database URL or GP_DATABASEURL/)
  })
})
