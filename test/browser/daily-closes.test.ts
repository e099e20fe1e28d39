import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { DAY_MS } from '../../src/lib/time.ts'
import type { StoredDay } from '../../src/protocol/days/day-json.ts'
import { ANCESTOR_DELAY_DAYS, type DayNumber, getFirstRoundOfDay } from '../../src/protocol/days/day-record.ts'
import { PINNED, checkFiles, openPage } from '../helpers/browser/check-page.ts'
import { WITHOUT_BROWSER } from '../helpers/browser/chromium.ts'
import { runCli } from '../helpers/cli/run-cli.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { priceRow } from '../helpers/db/price-rows.ts'
import { openPriceTable } from '../helpers/db/price-tables.ts'
import { signDay } from '../helpers/protocol/signed-days.ts'
import { INTERVAL_MS } from '../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'

const SETTINGS = { network: 'test-network', intervalMs: INTERVAL_MS }

describe("the daily closes of a network's first year", { skip: WITHOUT_BROWSER }, () => {
  it('are genuine on the check page, even if the network began only a few days ago', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    const firstDay = Date.parse('2024-12-30') / DAY_MS
    const history: StoredDay[] = []
    for (let day = firstDay; day <= Date.parse('2025-01-04') / DAY_MS; day++) {
      const row = priceRow({ observedAt: day * DAY_MS })
      const { id, statement } = row.attestation
      const record = signDay(day as DayNumber, [{ pair: statement.pair, round: statement.round, ids: [id] }], {
        history: history.filter((earlier) => earlier.record.day <= day - ANCESTOR_DELAY_DAYS),
      })
      history.push(record)
      await table.write([row])
      await table.days.saveDay(record, {
        from: getFirstRoundOfDay(day, SETTINGS),
        before: getFirstRoundOfDay(day + 1, SETTINGS),
      })
    }

    const directory = await temporaryDirectory(t)
    const env = { GP_DATABASEURL: database.url }
    const { stdout, stderr } = await runCli(['prices', '--year', '2024', '--html'], { directory, env })
    const name = stdout.trim()
    assert.equal(name, 'eth-usd-2024-12-30-to-2024-12-31.html')
    assert.match(stderr, /^the file starts with 2024-12-30\b.*\n$/)

    const { page } = await openPage(t, PINNED)
    const [card = ''] = await checkFiles(page, { [name]: await readFile(join(directory, name)) })
    assert.match(card, /✓ Genuine.*2 closing prices/s)
  })
})
