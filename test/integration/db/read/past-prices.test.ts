import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { DailyPrices, PriceReader } from '../../../../src/db/read/price-reader.ts'
import { getDayOfRound, getFirstRoundOfDay } from '../../../../src/protocol/days/day-record.ts'
import type { PriceStatement, Round } from '../../../../src/protocol/statement.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { makePastRoundsFinal, openPriceReader, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { type CliResult, runCli } from '../../../helpers/cli/run-cli.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, alice, bob, carol, price } from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const SETTINGS = { network: 'test-network', intervalMs: INTERVAL_MS }
/** The start of a round. */
const START = Date.parse('2025-03-01T12:00:00Z')

/** One row in the round `after` rounds after START, observed `ms` after its start. */
function createRow(after: number, ms: number, overrides: Partial<PriceStatement> = {}): ReturnType<typeof priceRow> {
  return priceRow({ observedAt: START + after * INTERVAL_MS + ms, ...overrides })
}

function createRowAt(time: string, text: string, overrides: Partial<PriceStatement> = {}): ReturnType<typeof priceRow> {
  return priceRow({ observedAt: Date.parse(time), price: price(text), ...overrides })
}

async function openReaderWith(t: TestContext, rows: readonly ReturnType<typeof priceRow>[]): Promise<PriceReader> {
  return openPriceReader(await createDatabaseWith(t, rows))
}

async function createDatabaseWith(t: TestContext, rows: readonly ReturnType<typeof priceRow>[]): Promise<TestDatabase> {
  const database = await createTestDatabase(t)
  await openPriceTable(database).write(rows)
  await makePastRoundsFinal(database)
  return database
}

describe('the price at a given time', () => {
  const pair = 'ETH-USD'

  it('is the last price observed at or before that time', async (t) => {
    // The median of the second round is observed last.
    const second = [
      createRow(1, 100, { price: price('1'), proposer: alice.address }),
      createRow(1, 900, { price: price('2'), proposer: bob.address }),
      createRow(1, 200, { price: price('3'), proposer: carol.address }),
    ]
    const reader = await openReaderWith(t, [
      createRow(0, 50, { price: price('9') }),
      ...second,
      createRow(1, 0, { pair: 'BTC-USD' }),
    ])
    const getMedianAt = async (ms: number): Promise<string | undefined> =>
      (await reader.getPriceAt({ pair, timeMs: START + ms })).price?.median
    assert.equal(await getMedianAt(49), undefined)
    assert.equal(await getMedianAt(50), '9')
    assert.equal(await getMedianAt(INTERVAL_MS + 899), '9')
    assert.equal(await getMedianAt(INTERVAL_MS + 900), '2')
    assert.equal(await getMedianAt(3 * INTERVAL_MS + 900), '2')
    assert.equal(await getMedianAt(3 * INTERVAL_MS + 901), undefined)
  })

  it('is the same when several times are looked up together, in any order', async (t) => {
    const rows = [0, 1, 2, 9].map((round) => createRow(round, 100, { price: price(`${round + 1}`) }))
    const reader = openPriceReader(await createDatabaseWith(t, rows))
    const times = [9.5, 0, 1, 5, 1.5, 1, 2.5].map((rounds) => START + rounds * INTERVAL_MS)
    const found = await reader.getPricesAt(times, { pair })
    assert.deepEqual(
      found.map((lookup) => lookup.price?.median),
      ['10', undefined, '1', undefined, '2', '1', '3'],
    )
    for (const [index, timeMs] of times.entries())
      assert.deepEqual(found[index], await reader.getPriceAt({ pair, timeMs }))
  })

  it('is missing during a gap, whose start and end are reported', async (t) => {
    const disputed = [createRow(2, 0), createRow(2, 0, { price: price('5') })]
    const reader = await openReaderWith(t, [createRow(0, 10), ...disputed, createRow(9, 20)])
    const times = { beforeMs: START + 10, afterMs: START + 9 * INTERVAL_MS + 20 }
    const lookup = { pair, timeMs: START + 5 * INTERVAL_MS }
    const expected = { ...lookup, price: undefined, isFinal: true, isFuture: false }
    assert.deepEqual(await reader.getPriceAt(lookup), { ...expected, ...times, maxAgeMs: 2 * INTERVAL_MS })
    const { price: older } = await reader.getPriceAt({ ...lookup, maxAgeMs: 5 * INTERVAL_MS })
    assert.equal(older?.round, (START / INTERVAL_MS) as Round)
    const unknown = await reader.getPriceAt({ ...lookup, pair: 'BTC-USD' })
    assert.deepEqual([unknown.price, unknown.beforeMs, unknown.afterMs], [undefined, undefined, undefined])
  })

  it('is final once no other price can be observed before that time, and unknown for the future', async (t) => {
    const now = Date.now()
    const reader = await openReaderWith(t, [priceRow({ observedAt: now - 3 * INTERVAL_MS })])
    const recent = await reader.getPriceAt({ pair, timeMs: now, maxAgeMs: 4 * INTERVAL_MS })
    // Its own round is final, but not that of the moment.
    assert.deepEqual([recent.price?.isFinal, recent.isFinal], [true, false])
    const future = await reader.getPriceAt({ pair, timeMs: now + 120_000, maxAgeMs: 1e12 })
    assert.deepEqual([future.price, future.isFuture], [undefined, true])
  })
})

/** Runs the command on a database with these rows. */
async function prepareCommand(t: TestContext, rows: readonly ReturnType<typeof priceRow>[]) {
  const { url } = await createDatabaseWith(t, rows)
  const directory = await temporaryDirectory(t)
  return (args: readonly string[], stdin = ''): Promise<CliResult> =>
    runCli(['prices', '--database', url, '--csv', ...args], { directory, stdin })
}

describe('gossip-price prices', () => {
  const PAIR = ['--pair', 'ETH-USD']

  it('--at prints the price at each time in a list, and reports the times without a price', async (t) => {
    const rows = [createRowAt('2025-03-01T12:00:00Z', '3021.455'), createRowAt('2025-03-01T13:00:00Z', '7')]
    const run = await prepareCommand(t, [...rows, createRowAt('2025-03-01T13:00:00Z', '1', { pair: 'BTC-USD' })])
    // A column of a German spreadsheet, in local time.
    const { exitCode, stdout, stderr } = await run(
      [...PAIR, '--at', '-', '--timezone', 'Europe/Berlin'],
      '01.03.2025 13:05\r\n\r\n01.03.2025 13:45\r\n2025-03-01T13:05:00Z\r\n',
    )
    const found = stdout.split('\r\n').map((line) => line.split(',').slice(0, 4))
    assert.deepEqual(found, [
      ['at', 'time', 'pair', 'price'],
      ['2025-03-01T12:05:00.000Z', '2025-03-01T12:00:00.000Z', 'ETH-USD', '3021.455'],
      ['2025-03-01T12:45:00.000Z', '', 'ETH-USD', ''],
      ['2025-03-01T13:05:00.000Z', '2025-03-01T13:00:00.000Z', 'ETH-USD', '7'],
      [''],
    ])
    assert.equal(exitCode, 1)
    assert.match(stderr, /^gossip-price: ETH-USD has no price .*12:45:00\.000Z: .*12:00:00.*13:00:00/)

    const older = await run([...PAIR, '--max-age', '2700', '--at', '2025-03-01T12:45:00Z'])
    assert.deepEqual([older.exitCode, older.stderr], [0, ''])
    const REFUSED: readonly (readonly [args: readonly string[], reason: RegExp])[] = [
      [['--at', '2025-03-01T12:45:00Z'], /--pair BTC-USD\n.*--pair ETH-USD/],
      [[...PAIR, '--at', '2025-03-01 12:45'], /--timezone/],
      [[...PAIR, '--at', '2025-10-26 02:30', '--timezone', 'Europe/Berlin'], /twice.*T00:30.*T01:30/],
      [[...PAIR, '--at', '2025-03-30 02:30', '--timezone', 'Europe/Berlin'], /there is no time/],
      [[...PAIR, '--at', '2025-03-01', '--timezone', 'CET'], /IANA time zone/],
    ]
    for (const [args, reason] of REFUSED) {
      const refused = await run(args)
      assert.deepEqual([refused.exitCode, refused.stdout], [1, ''], args.join(' '))
      assert.match(refused.stderr, reason)
    }
  })

  it('--daily prints days in a time zone', async (t) => {
    const run = await prepareCommand(t, [
      createRowAt('2025-02-28T15:00:00Z', '1'),
      createRowAt('2025-03-01T14:50:00Z', '2'),
    ])
    const range = ['--daily', '--timezone', 'Asia/Tokyo', '--from', '2025-03-01', '--to', '2025-03-03']
    const { stdout, stderr } = await run(range)
    const days = stdout.split('\r\n').map((line) => line.split(',').toSpliced(10, 1).join())
    assert.deepEqual(days, [
      'day,pair,open,high,low,close,mean,rounds,missing,final,network,signed',
      '2025-03-02,ETH-USD,,,,,,0,144,true,test-network,false',
      '2025-03-01,ETH-USD,1,2,1,2,1.5,2,142,true,test-network,false',
      '',
    ])
    assert.equal(stderr, '')
    assert.match((await run(['--daily', '--from', '2025-03-01T12:00:00Z'])).stderr, /must be dates/)
  })
})

describe('daily prices', () => {
  const none = { open: null, high: null, low: null, close: null, mean: null, rounds: 0, closeId: null }

  it('cover the rounds that start on each day, and include days without prices', async (t) => {
    const rows = [
      // Observed on the next day, in a round of this one.
      createRowAt('2025-03-01T23:59:59.999Z', '3'),
      createRowAt('2025-03-01T00:10:00Z', '7', { proposer: alice.address }),
      // The price of its round is the lower one of two.
      createRowAt('2025-03-01T00:10:01Z', '9', { proposer: bob.address }),
      createRowAt('2025-03-01T12:00:00Z', '0.000000000000000001'),
      createRowAt('2025-03-01T12:10:00Z', '100', { source: 'elsewhere' }),
      createRowAt('2025-03-03T00:00:00Z', '5'),
      createRowAt('2025-03-02T05:00:00Z', '6', { pair: 'BTC-USD' }),
    ]
    const database = await createDatabaseWith(t, rows)
    const reader = openPriceReader(database)
    const days = await reader.listDailyPrices({ pair: 'ETH-USD', timezone: 'UTC', to: '2025-03-04' })
    const common = { pair: 'ETH-USD', final: true, signed: false }
    const [closing, , , , , only] = rows.map(({ attestation }) => attestation.id)
    const one = { open: '5', high: '5', low: '5', close: '5', mean: '5' }
    assert.deepEqual(days, [
      { ...common, day: '2025-03-03', ...one, rounds: 1, missing: 143, closeId: only },
      { ...common, day: '2025-03-02', ...none, missing: 144 },
      {
        ...common,
        day: '2025-03-01',
        open: '7',
        high: '100',
        low: '0.000000000000000001',
        close: '3',
        mean: '27.5',
        rounds: 4,
        missing: 140,
        closeId: closing,
      },
    ])
    const all = await reader.listDailyPrices({ timezone: 'UTC', from: '2025-03-02', to: '2025-03-04' })
    assert.deepEqual(
      all.map(({ day, pair, rounds }) => [day, pair, rounds]),
      [
        ['2025-03-03', 'BTC-USD', 0],
        ['2025-03-03', 'ETH-USD', 1],
        ['2025-03-02', 'BTC-USD', 1],
        ['2025-03-02', 'ETH-USD', 0],
      ],
    )
    const readSorted = (source: string): Promise<object[]> =>
      database.query(`SELECT * FROM ${source} WHERE day < '2025-03-04' ORDER BY day, pair`)
    assert.deepEqual(await readSorted('daily_prices'), await readSorted(`daily_prices('UTC')`))
    assert.deepEqual(await readSorted('daily_prices'), await readSorted(`daily_prices('UTC', '00:00', '24:00')`))
    // 12:00 and 12:10 in UTC.
    const hours = ['13:00', '13:20'] as const
    const [part] = await reader.listDailyPrices({ pair: 'ETH-USD', timezone: 'Europe/Berlin', hours, to: '2025-03-02' })
    assert.deepEqual([part?.low, part?.close, part?.rounds, part?.missing], ['0.000000000000000001', '100', 2, 0])
  })

  it('exclude disputed slots', async (t) => {
    const disputed = [createRowAt('2025-03-01T12:10:00Z', '8'), createRowAt('2025-03-01T12:10:00Z', '9')]
    const reader = await openReaderWith(t, [createRowAt('2025-03-01T12:00:00Z', '2'), ...disputed])
    const [day] = await reader.listDailyPrices({ timezone: 'UTC', to: '2025-03-02' })
    assert.deepEqual([day?.high, day?.close, day?.rounds, day?.missing], ['2', '2', 1, 143])
  })

  it('are marked as signed if records cover all rounds of the day, even for a role that may not read the records', async (t) => {
    const times = ['2025-03-01T12:00:00Z', '2025-03-02T12:00:00Z', '2025-03-04T12:00:00Z']
    const rows = times.map((time) => createRowAt(time, '1'))
    const database = await createDatabaseWith(t, rows)
    for (const { attestation } of rows) {
      const { pair, round } = attestation.statement
      const day = getDayOfRound(round, SETTINGS)
      const rounds = { from: getFirstRoundOfDay(day, SETTINGS), before: getFirstRoundOfDay(day + 1, SETTINGS) }
      await openPriceTable(database).days.saveDay(signDay(day, [{ pair, round, ids: [attestation.id] }]), rounds)
    }
    const { role, url } = await database.createRole()
    await database.query(
      `GRANT SELECT ON prices, equivocations, networks, undisputed_prices, price_rounds, daily_prices TO ${role}`,
    )
    const listSignedDays = async (source: string): Promise<readonly string[]> =>
      (await query<{ day: string }>(url, `SELECT day::text FROM ${source} WHERE signed ORDER BY day`)).map(
        ({ day }) => day,
      )
    assert.deepEqual(await listSignedDays('daily_prices'), ['2025-03-01', '2025-03-02', '2025-03-04'])
    // It has the end of a day, and the beginning of the next one.
    assert.deepEqual(await listSignedDays(`daily_prices('Asia/Tokyo')`), ['2025-03-02'])
    const days = await openPriceReader({ ...database, url }).listDailyPrices({ timezone: 'UTC', to: '2025-03-05' })
    assert.deepEqual(
      days.map(({ signed }) => signed),
      [true, false, true, true],
    )
  })

  it('start at midnight in the given time zone, even across daylight saving changes', async (t) => {
    const rows = [
      createRowAt('2024-12-31T15:00:00Z', '1'),
      createRowAt('2024-12-31T14:50:00Z', '2'),
      createRowAt('2025-10-26T00:00:00Z', '3'),
    ]
    const reader = await openReaderWith(t, rows)
    const listDaysIn = (timezone: string, from: string, to: string): Promise<readonly DailyPrices[]> =>
      reader.listDailyPrices({ timezone, from, to })
    const tokyo = await listDaysIn('Asia/Tokyo', '2024-12-31', '2025-01-02')
    assert.deepEqual(
      tokyo.map(({ day, close }) => [day, close]),
      [
        ['2025-01-01', '1'],
        ['2024-12-31', '2'],
      ],
    )
    const HOURS: readonly (readonly [timezone: string, day: string, next: string, hours: number])[] = [
      ['Europe/Berlin', '2025-03-30', '2025-03-31', 23],
      ['Europe/Berlin', '2025-10-26', '2025-10-27', 25],
      // At midnight: there is none, or there are two.
      ['America/Havana', '2025-03-09', '2025-03-10', 23],
      ['Atlantic/Azores', '2025-10-26', '2025-10-27', 25],
    ]
    for (const [timezone, from, to, hours] of HOURS) {
      const [day, ...others] = await listDaysIn(timezone, from, to)
      assert.deepEqual([others.length, (day?.rounds ?? 0) + (day?.missing ?? 0)], [0, hours * 6], `${timezone} ${from}`)
    }
    const [azores] = await listDaysIn('Atlantic/Azores', '2025-10-26', '2025-10-27')
    assert.equal(azores?.open, '3')
  })

  it('end with today, which is not final', async (t) => {
    const now = Date.now()
    const reader = await openReaderWith(t, [priceRow({ observedAt: now - 400 * 86_400_000 })])
    const days = await reader.listDailyPrices({ timezone: 'UTC' })
    const [today, ...others] = days
    // It may be midnight.
    assert.ok([401, 402].includes(days.length), `${days.length} days`)
    assert.equal(today?.final, false)
    assert.equal(others.at(-1)?.rounds, 1)
    assert.equal(others.at(1)?.final, true)
    assert.equal(new Set(days.map(({ day }) => day)).size, days.length)
    assert.deepEqual(await reader.listDailyPrices({ timezone: 'UTC', from: '2999-01-01' }), [])
  })
})
