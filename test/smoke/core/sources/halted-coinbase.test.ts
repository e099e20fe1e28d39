import assert from 'node:assert/strict'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { type TestContext, describe, it } from 'node:test'
import { EXCHANGES } from '../../../../src/core/sources/exchanges.ts'
import { createNetworkSource } from '../../../../src/core/sources/source-prices.ts'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import { createSeriesStore } from '../../../../src/db/disk/sqlite-price-series.ts'
import { SqliteDatabase } from '../../../../src/db/disk/sqlite.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../src/lib/time.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { startCoinbaseMock } from '../../../helpers/core/sources/coinbase-mock.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { openTroubledNetwork } from '../../../helpers/node/troubled-network.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { alice } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

/** Makes a mock pass for Coinbase itself, because nodes use a mock's price however long it rests. */
function replaceCoinbase(t: TestContext, mockUrl: string): void {
  t.mock.property(EXCHANGES.coinbase, 'url', EXCHANGES.coinbase.url.replace('https://api.coinbase.com', mockUrl))
}

async function setUp(t: TestContext, pairs: readonly string[], { isMock = false } = {}) {
  const [clock, logger, directory] = [new ManualClock(), new RecordingLogger(), await temporaryDirectory(t)]
  const coinbase = await startCoinbaseMock({ clock })
  t.after(() => coinbase.close())
  if (!isMock) replaceCoinbase(t, coinbase.url)
  for (const pair of ['ETH-USD', 'BTC-USD', 'SOL-USD', ...pairs]) coinbase.setPrice(pair, '3000')

  let current = { ...SETTINGS, source: 'coinbase', pairs }
  const settings = { ...createFixedSettings(current), at: () => current }
  const priceUrl = isMock ? new URL(coinbase.url) : undefined
  let disk = new NodeDisk({ clock, logger }, { directory })
  t.after(() => disk.close())
  const createSource = (seriesStore = disk.priceSeries) =>
    createNetworkSource({ clock, logger }, { sources: ['coinbase'], priceUrl, settings, seriesStore })
  let source = createSource()
  let moves = 0

  return {
    clock,
    logger,
    getSource: () => source,
    setPrice: (pair: string, price: string) => coinbase.setPrice(pair, price),
    /** Each version of a network has its own settings object. */
    changePairs: (newPairs: readonly string[]) => void (current = { ...current, pairs: newPairs }),
    /** Fetches the prices every 30 minutes, and returns the pairs that the last response refuses. */
    run: async (rounds: number, movingPairs: readonly string[] = []): Promise<string[]> => {
      let refused: string[] = []
      for (let round = 0; round < rounds; round++) {
        for (const pair of movingPairs) coinbase.setPrice(pair, `3000.${++moves}1`)
        const { failures } = await source.fetch(current.pairs, t.signal)
        refused = failures.map(({ pair }) => pair)
        await clock.advance(30 * MINUTE_MS)
      }
      return refused
    },
    restart: (): void => {
      disk.close()
      disk = new NodeDisk({ clock, logger }, { directory })
      source = createSource()
    },
    /** Restarts with GP_PRICEURL set to a mirror, which returns the same prices as Coinbase. */
    restartWithMirror: (): void => {
      t.mock.restoreAll()
      const options = { sources: ['coinbase'], priceUrl: new URL(coinbase.url), settings }
      source = createNetworkSource({ clock, logger }, { ...options, seriesStore: disk.priceSeries })
    },
    /** Restarts with a file on which this SQL has run, and which is not repaired. */
    restartAfter: (sql: string): SqliteDatabase => {
      disk.close()
      const database = new SqliteDatabase(disk.file)
      t.after(() => database.close())
      database.exec(sql)
      const seriesStore = createSeriesStore(database)
      source = createNetworkSource({ clock, logger }, { sources: ['coinbase'], priceUrl, settings, seriesStore })
      return database
    },
  }
}

describe('a trading halt at Coinbase', () => {
  for (const [coin, otherCoin] of [
    ['ETH', 'BTC'],
    ['BTC', 'ETH'],
  ]) {
    it(`stops every pair of ${coin}, although they move, and no pair of another coin`, async (t) => {
      const halted = [`${coin}-CHF`, `${coin}-${otherCoin}`, `${coin}-W${coin}`]
      const { run, getSource, logger } = await setUp(t, [...halted, `${otherCoin}-CHF`, 'SOL-CHF', 'USD-CHF'])
      const moving = [`${coin}-CHF`, `${coin}-${otherCoin}`, `${otherCoin}-USD`, `${otherCoin}-CHF`, 'SOL-CHF']
      assert.deepEqual(await run(2, [...moving, 'USD-CHF']), [])
      assert.deepEqual(await run(2, [...moving, 'USD-CHF']), halted)

      const namesRate = new RegExp(`exactly 3000 for ${coin}-USD since`)
      assert.match(getSource().getLatestPrices()[0]?.problem ?? '', namesRate)
      assert.match(getSource().getWarnings().join(), namesRate)
      assert.deepEqual(logger.at('warn'), getSource().getWarnings())
      assert.equal(getSource().isFrozen('coinbase', `${coin}-CHF`), true)

      assert.deepEqual(await run(1, [...moving, `${coin}-USD`]), [])
      assert.deepEqual(getSource().getWarnings(), [])
    })
  }

  it('is not the cause if only one rate rests: ETH-EUR is refused, but ETH-BTC and a thin pair only warn', async (t) => {
    const pairs = ['ETH-USD', 'ETH-EUR', 'ETH-BTC', 'BTC-ETH', 'SOL-USD']
    const { run, getSource } = await setUp(t, pairs)
    assert.deepEqual(await run(3, ['ETH-USD', 'BTC-USD']), ['ETH-EUR'])
    assert.deepEqual(
      pairs.filter((pair) => getSource().isFrozen('coinbase', pair)),
      pairs.slice(1),
    )
  })

  it('is not the cause if a rate between two coins rests, but any stuck national currency or stablecoin is refused', async (t) => {
    const money = ['ETH-CHF', 'ETH-JPY', 'ETH-USDT', 'ETH-DAI', 'BTC-EURC', 'BTC-XSGD', 'BTC-CNH']
    const { run } = await setUp(t, ['ETH-ADA', 'ETH-SOL', 'ETH-AUDIO', 'ETH-WBTC', 'BTC-PAXG', ...money])
    assert.deepEqual(await run(3, ['ETH-USD', 'BTC-USD']), money)
    assert.deepEqual(await run(3, ['BTC-USD', ...money]), [
      'ETH-ADA',
      'ETH-SOL',
      'ETH-AUDIO',
      'ETH-WBTC',
      ...money.slice(0, 4),
    ])
  })

  it('is still refused after the network has changed, until its pairs are removed', async (t) => {
    const { run, getSource, changePairs } = await setUp(t, ['ETH-USD'])
    await run(2)
    changePairs(['ETH-USD', 'ETH-CHF'])
    assert.deepEqual(await run(1), ['ETH-USD', 'ETH-CHF'])
    changePairs(['USD-CHF'])
    assert.deepEqual(getSource().getWarnings(), [])
    assert.deepEqual(await run(3), [])
  })

  it('is not assumed after two long rounds, however many pairs share the dollar rate', async (t) => {
    const { run, clock } = await setUp(t, ['ETH-USD', 'ETH-CHF', 'ETH-EUR'])
    await run(1)
    await clock.advance(HOUR_MS)
    assert.deepEqual(await run(1), [])
  })

  it('is not seen in a mock with a constant price', async (t) => {
    const { run, restart } = await setUp(t, ['ETH-USD', 'ETH-CHF'], { isMock: true })
    assert.deepEqual(await run(3), [])
    restart()
    assert.deepEqual(await run(1), [])
  })

  it('is counted from its start, however often the node restarts, and so is a stuck pair', async (t) => {
    const { run, restart } = await setUp(t, ['ETH-CHF', 'BTC-EUR'])
    const refusals = []
    for (let round = 0; round < 4; round++) {
      refusals.push((await run(1, ['ETH-CHF', 'BTC-USD'])).length)
      restart()
    }
    assert.deepEqual(refusals, [0, 0, 2, 2])
  })

  it('is still refused by a node that has seen the price move, then the whole halt, and restarts', async (t) => {
    const { run, restart } = await setUp(t, ['ETH-USD', 'BTC-EUR'])
    assert.deepEqual(await run(3, ['ETH-USD', 'BTC-USD', 'BTC-EUR']), [])
    assert.deepEqual(await run(1, ['BTC-USD']), [])
    assert.deepEqual(await run(1, ['BTC-USD']), ['ETH-USD', 'BTC-EUR'])
    restart()
    assert.deepEqual(await run(1, ['BTC-USD']), ['ETH-USD', 'BTC-EUR'])
  })

  it('is counted anew after each move, also across a restart and if the price returns to its frozen value', async (t) => {
    const { run, restart, setPrice } = await setUp(t, ['ETH-USD'])
    assert.deepEqual(await run(3), ['ETH-USD'])
    assert.deepEqual(await run(1, ['ETH-USD']), [])
    restart()
    setPrice('ETH-USD', '3000')
    assert.deepEqual([await run(1), await run(1), await run(1)], [[], [], ['ETH-USD']])
  })

  it('is forgotten by a node that restarts with another GP_PRICEURL', async (t) => {
    const { run, restartWithMirror } = await setUp(t, ['ETH-USD', 'ETH-CHF'])
    assert.deepEqual(await run(3), ['ETH-USD', 'ETH-CHF'])
    restartWithMirror()
    assert.deepEqual(await run(1), [])
  })

  it('is over for a node that was off for a week', async (t) => {
    const { run, restart, clock, getSource } = await setUp(t, ['ETH-USD'])
    assert.deepEqual(await run(3), ['ETH-USD'])
    await clock.advance(7 * DAY_MS)
    restart()
    assert.deepEqual(getSource().getWarnings(), [])
    assert.deepEqual([await run(1, ['ETH-USD']), await run(1)], [[], []])
  })

  for (const [problem, sql, failure] of [
    ['refuses writes', 'PRAGMA query_only = ON', 'read-only'],
    ['had no room for the table', 'DROP TABLE price_series', undefined],
  ] as const) {
    it(`is still noticed, and costs no other price, if the disk ${problem}`, async (t) => {
      const { run, restartAfter } = await setUp(t, ['ETH-USD', 'BTC-USD'])
      const database = restartAfter(sql)
      assert.deepEqual(await run(3, ['BTC-USD']), ['ETH-USD'])
      assert.equal(database.takeFailure()?.code, failure)
    })
  }

  it('keeps a restarted node from signing', async (t) => {
    const database = await createTestDatabase(t)
    const options = {
      databaseUrl: database.url,
      signers: [alice],
      quorum: 1,
      stepMs: 1_000,
      env: { GP_FETCHPRICEINTERVAL: '10' },
    }
    const network = await openTroubledNetwork(t, options)
    replaceCoinbase(t, network.sourceUrl)
    const env = { GP_PRICEURL: undefined, GP_SOURCE: 'coinbase' }

    const first = await network.startNode('alice', alice, env)
    await network.until(() => first.line('info', /^proposed/) !== undefined, 'the node has a price')
    await first.stop()
    {
      using file = new DatabaseSync(join(network.getDataDir('alice'), 'node.sqlite'))
      file.exec(`UPDATE price_series SET since_ms = since_ms - ${HOUR_MS}, count = 6`)
    }
    await network.startNode('alice', alice, env)
    await network.waitForProblems({ 'frozen-source': /halted/ })
  })
})
