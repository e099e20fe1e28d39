import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceReader, openPriceTable } from '../../../helpers/db/price-tables.ts'

async function createDatabase(t: TestContext): Promise<TestDatabase> {
  const database = await createTestDatabase(t)
  const observedAt = Date.now() - 3 * DAY_MS
  await openPriceTable(database).write(['ETH-USD', 'BTC-USD'].map((pair) => priceRow({ pair, observedAt })))
  return database
}

describe('daily prices', () => {
  it('refuse an offset or an abbreviation, and say how Postgres would read it', async (t) => {
    const database = await createDatabase(t)
    const readingsByZone = {
      'UTC+8': /08:00 behind/,
      '+08:00': /08:00 behind/,
      'Etc/UTC+5:30': /05:30 behind/,
      'GMT-3': /03:00 ahead/,
      IST: /02:00 ahead/,
      cet: /01:00 ahead/,
      WET: /00:00 ahead/,
    }
    for (const call of ['daily_prices($1)', "daily_prices($1, '00:00', '24:00')"]) {
      const read = (zone: string) => database.query(`SELECT * FROM ${call} WHERE rounds > 0`, [zone])
      for (const [zone, message] of Object.entries(readingsByZone)) {
        await assert.rejects(read(zone), { code: '22023', message }, `${call} with ${zone}`)
      }
      for (const zone of [
        'UTC',
        '+00:00',
        'GMT+0',
        'Europe/Brussels',
        'America/Port-au-Prince',
        'Etc/GMT-8',
        'Japan',
      ]) {
        assert.equal((await read(zone)).length, 2, `${call} with ${zone}`)
      }
    }
  })

  it('refuse hours that cross midnight, are empty or are missing', async (t) => {
    const database = await createDatabase(t)
    const read = (hours: (string | null)[]) => database.query("SELECT day FROM daily_prices('UTC', $1, $2)", hours)
    for (const hours of [
      ['23:00', '00:00'],
      ['17:00', '17:00'],
      [null, '17:00'],
    ]) {
      await assert.rejects(read(hours), { code: '22023' }, hours.join())
    }
    assert.notDeepEqual(await read(['23:00', '24:00']), [])
  })

  it('have the same dates with any DateStyle', async (t) => {
    const database = await createDatabase(t)
    const to = new Date(Date.now() - DAY_MS).toISOString().slice(0, 10)
    function readDays(style: string): Promise<readonly object[]> {
      const url = `${database.url}?options=-cDateStyle=${style}`
      return openPriceReader({ ...database, url }).listDailyPrices({ timezone: 'UTC', to })
    }
    const expected = await readDays('ISO')
    assert.notDeepEqual(expected, [])
    for (const style of ['German', 'SQL,DMY']) assert.deepEqual(await readDays(style), expected, style)
  })
})

it('the refusal of TRUNCATE says how to start over', async (t) => {
  const database = await createTestDatabase(t)
  await assert.rejects(database.query('TRUNCATE prices'), { code: '55000', hint: /GP_NETWORK/ })
})
