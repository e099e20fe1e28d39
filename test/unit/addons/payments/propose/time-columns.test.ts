import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { findZoneInFileName } from '../../../../../src/addons/payments/cells/file-name-zone.ts'
import { readTable, saveMapping } from '../../../../helpers/addons/payments/payment-tables.ts'

const TABLE = 'Time,ETH\n2026-11-05 14:05:00,2'

async function readUtcTime(...args: Parameters<typeof readTable>): Promise<string> {
  const [file] = await readTable(...args)
  return new Date(file?.sheets[0]?.payments[0]?.timeMs ?? NaN).toISOString().slice(11, 16)
}

describe("the time zone in a file's name", () => {
  const zonesByName = {
    'Binance-History-202603230525(UTC+7).csv': '+07:00',
    'Binance-History-202603230525(UTC--6)_part1 (2).csv': '-06:00',
    'history (utc+5_30).xlsx': '+05:30',
    'history(GMT+5.5).csv': '+05:30',
    'history(UTC+0).csv': 'UTC',
    'history_2026-11_UTC-5.csv': '-05:00',
    'history (UTC).csv': 'UTC',
    'history-202612011030(UTC).csv': 'UTC',
    'trades_2026-11-01_2026-11-30_UTC+8.csv': '+08:00',
    '123456789_history_UTC+8.csv': '+08:00',
    'export 2026-12-01 2.05 PM UTC+1.csv': undefined,
    'trades 2026 (UTC+7).csv': '+07:00',
    'Q4_UTC+8.csv': '+08:00',
    'GMT_staking_(UTC+7).csv': '+07:00',
    'export_20261201T1405_UTC+1.csv': undefined,
    'history-UTC+2.csv': '+02:00',
    'export 2026-12-01 14:05 (UTC).csv': undefined,
    'export 2026-12-01 14-05 UTC+1.csv': undefined,
    'stepn_GMT_ETH_trades.csv': undefined,
    'export 2026-11-25 14-05-06 UTC.csv': undefined,
    'export_20261125T140506_UTC.csv': undefined,
    'sales-UTC-11.csv': undefined,
    'sales_UTC-2026.csv': undefined,
    'history(UTC+15).csv': undefined,
    'DUTCH.csv': undefined,
  }
  for (const [name, zone] of Object.entries(zonesByName)) {
    it(`is ${zone ?? 'not certain'} in ${name}`, () => {
      const found = findZoneInFileName(name)
      assert.equal(found?.isCertain === true ? found.zone : undefined, zone)
    })
  }

  it('answers the question about the zone, and takes precedence over --timezone', async () => {
    assert.equal(await readUtcTime(TABLE, { name: 'a(UTC+7).csv' }), '07:05')
    assert.equal(await readUtcTime(TABLE, { name: 'a(UTC+7).csv', timezone: 'UTC' }), '07:05')
  })

  it("takes precedence over a saved mapping's zone", async () => {
    for (const saved of [{ timezone: 'UTC' }, { name: 'a(UTC+8).csv' }]) {
      assert.equal(
        await readUtcTime(TABLE, { name: 'a(UTC+7).csv', mapping: await saveMapping(TABLE, saved) }),
        '07:05',
      )
    }
  })

  it("comes with a caution if it differs from the user's zone, whichever of them is used", async () => {
    const cases = [
      ['a(UTC+7).csv', 'UTC', 1],
      ['a(UTC+7).csv', '+07:00', 0],
      ['payments_UTC.csv', 'Europe/Berlin', 1],
    ] as const
    for (const [name, timezone, count] of cases) {
      const [file] = await readTable(TABLE, { name, timezone })
      assert.equal(file?.sheets[0]?.cautions.filter((caution) => caution.includes('UTC')).length, count)
    }
  })

  it('is not saved for other files', async () => {
    const mapping = await saveMapping(TABLE, { name: 'a(UTC+7).csv' })
    await assert.rejects(readTable(TABLE, { mapping }), { code: 'open-questions' })
    assert.equal(await readUtcTime(TABLE, { mapping, timezone: 'UTC' }), '14:05')
  })

  it('yields to a title that the table of a saved mapping did not have', async () => {
    const mapping = await saveMapping(TABLE, { timezone: 'UTC' })
    assert.equal(await readUtcTime(`All times are in UTC\n${TABLE}`, { name: 'a(UTC+7).csv', mapping }), '14:05')
  })

  it('yields to a zone in the table, also with a saved mapping', async () => {
    const tables = [
      TABLE.replace('Time', 'Time (UTC)'),
      `All times are in UTC\n${TABLE}`,
      'Time,Zone,ETH\n2026-11-05 14:05:00,UTC,2',
      'txid,refid,time,type,aclass,asset,amount,fee,balance\nL,R,2026-11-05 14:05:00,deposit,currency,ETH,2,0,2',
    ]
    for (const table of tables) {
      assert.equal(await readUtcTime(table, { name: 'a(UTC+7).csv' }), '14:05')
      assert.equal(await readUtcTime(table, { name: 'a(UTC+7).csv', mapping: await saveMapping(table) }), '14:05')
    }
  })
})

describe('times that cannot be read', () => {
  it('are blamed on the name of their Windows time zone', async () => {
    const table = 'timestamp,ETH\n2026-11-05 14:05:00 Romance Standard Time,2'
    for (const answers of [{}, { time: 'timestamp' }]) {
      await assert.rejects(readTable(table, answers), { code: 'unusable-input', message: /"Romance Standard Time"/ })
    }
  })

  it('are quoted if the user has specified their column', async () => {
    await assert.rejects(readTable('When,ETH\nlast Monday,2', { time: 'when' }), { message: /"last Monday" in row 2/ })
  })
})
