import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { getDayRounds } from '../../../../../src/agreements/days/open-days.ts'
import { explainEmptyAudit } from '../../../../../src/cli/commands/verify/verify-empty-audit.ts'
import { findMissingObjects } from '../../../../../src/db/schema/schema-file.ts'
import { DAY_MS } from '../../../../../src/lib/time.ts'
import type { DayNumber } from '../../../../../src/protocol/days/day-record.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { priceRow } from '../../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../../helpers/db/price-tables.ts'
import { signDay } from '../../../../helpers/protocol/signed-days.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

async function setUp(t: TestContext) {
  const database = await createTestDatabase(t)
  const directory = await temporaryDirectory(t)
  const verify = (...args: string[]) =>
    runCli(['verify', ...args], { directory, env: { GP_DATABASEURL: database.url } })
  const getExitCode = async (...args: string[]) => (await verify(...args)).exitCode
  return { table: openPriceTable(database), directory, verify, getExitCode }
}

const createRow = (date: string) => priceRow({ observedAt: Date.parse(`${date}T12:00:00Z`) })

describe('an audit that finds no row', () => {
  it('fails for an unknown network, and if the prices end before an old --from', async (t) => {
    const { table, verify, getExitCode } = await setUp(t)
    await table.write([createRow('2025-01-01'), createRow('2025-01-05')])

    const typo = await verify('--network', 'tset-network')
    assert.equal(typo.exitCode, 2)
    assert.match(typo.stderr, /tset-network .*test-network/)

    const dead = await verify('--from', '2025-01-06', '--to', '2025-01-07', '--json')
    assert.equal(dead.exitCode, 2)
    assert.match(dead.stderr, /2025-01-05T12:00/)
    assert.deepEqual(JSON.parse(dead.stdout).rows, { prices: 0, equivocations: 0 })

    assert.equal(await getExitCode('--network', 'test-network', '--from', '2025-01-02', '--to', '2025-01-03'), 0)
    assert.equal(await getExitCode('--to', '2024-01-01'), 0)
  })

  it('passes in a database that no node has used, and in the first minutes of a network', async (t) => {
    const { table, getExitCode } = await setUp(t)
    assert.equal(await getExitCode(), 0)
    assert.equal(await getExitCode('--from', '2025-01-01'), 0)
    assert.equal(await getExitCode('--network', 'test-network'), 2)

    // A node's first query registers its network.
    await findMissingObjects(table)
    assert.equal(await getExitCode('--network', 'test-network', '--from', '2025-01-01'), 0)
  })

  it('passes for a period that began less than a day ago', async () => {
    const reader = { listNetworks: async () => [], findLastPriceTime: async () => 0 }
    const report = { rows: { prices: 0, equivocations: 0 }, range: { fromMs: DAY_MS } }
    const explain = (nowMs: number) => explainEmptyAudit(reader, report, { network: undefined, nowMs })
    assert.equal(await explain(2 * DAY_MS - 1), undefined)
    assert.notEqual(await explain(2 * DAY_MS), undefined)
  })
})

it('an audit that has verified rows does not depend on the list of networks', async () => {
  const reader = { listNetworks: async () => [], findLastPriceTime: async () => 0 }
  const report = { rows: { prices: 1, equivocations: 0 }, range: {} }
  assert.equal(await explainEmptyAudit(reader, report, { network: 'test-network', nowMs: 0 }), undefined)
})

it('the audit of a period names that period, and only its signed days', async (t) => {
  const { table, verify } = await setUp(t)
  for (const date of ['2025-01-01', '2025-01-02', '2025-01-03']) {
    const row = createRow(date)
    const { id, statement } = row.attestation
    const day = (Date.parse(date) / DAY_MS) as DayNumber
    await table.write([row])
    const contents = [{ pair: statement.pair, round: statement.round, ids: [id] }]
    await table.days.saveDay(signDay(day, contents), getDayRounds(day, table.options))
  }
  const { exitCode, stdout } = await verify('--signers', 'anyone', '--from', '2025-01-02', '--to', '2025-01-03')
  assert.equal(exitCode, 0, stdout)
  assert.match(stdout, /from 2025-01-02T00:00\S* until 2025-01-03T00:00/)
  assert.match(stdout, / 1 signed day .* 2025-01-02$/m)
})

describe('an option that verify cannot use', () => {
  it('is an error for --table without a proof', async (t) => {
    const { directory, verify } = await setUp(t)
    for (const paths of [[], [directory]]) {
      const { exitCode, stdout, stderr } = await verify(...paths, '--table', 'valued.csv')
      assert.deepEqual([exitCode, stdout], [2, ''])
      assert.match(stderr, /--table/)
    }
  })

  it('is a warning for --url with an archive', async (t) => {
    const { directory, verify } = await setUp(t)
    await mkdir(join(directory, 'archive'))
    assert.match((await verify('archive', '--url', 'http://127.0.0.1:9')).stderr, /ignoring --url/)
    assert.doesNotMatch((await verify('archive')).stderr, /--url/)
  })
})
