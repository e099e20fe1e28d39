import assert from 'node:assert/strict'
import { readFile, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { type Price, formatPrice, computeMeanPrice } from '../../../../../src/protocol/price.ts'
import { runCli, runProcess } from '../../../../helpers/cli/run-cli.ts'
import { INTERVAL_MS } from '../../../../helpers/protocol/statements.ts'
import { COMPUTED, HOUR, START, parseJsonFields, prepare } from '../../../../helpers/chain/uniswap-commands.ts'
import { priceRow } from '../../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../../helpers/db/price-tables.ts'

describe('gossip-price verify --rpc', () => {
  it('recomputes each row, and prints both prices where they differ', async (t) => {
    const { run, rows, getPriceAt } = await prepare(t, [72, 24], [24])
    const right = await run('verify', '--signers', 'anyone', '--from', '2025-03-03')
    assert.equal(right.exitCode, 0, right.stderr)
    assert.match(right.stdout, /all are valid\n1 row recomputed from the chain\n/)

    const { id, statement } = rows[1]?.attestation ?? assert.fail()
    const { exitCode, stdout } = await run('verify')
    assert.equal(exitCode, 1)
    assert.match(stdout, new RegExp(`${id} .* has ${formatPrice(statement.price)} .* the chain has ${getPriceAt(24)} `))
    assert.match(stdout, /: 1 finding above\n2 rows recomputed/)
  })

  it('reports how far back a non-archive node reached, and when there is nothing to compute', async (t) => {
    const { run, provider } = await prepare(t, [72, 24])
    provider.states = 2
    const { exitCode, stdout, stderr } = await run('verify')
    assert.deepEqual([exitCode, stdout], [2, ''])
    assert.match(stderr, /it is not an archive node.* 1 of 2 prices were computed, back to 2025-03-04T00:00:00Z/)
    const none = await run('verify', '--to', '2025-01-01')
    assert.deepEqual([none.exitCode, /there are none/.test(none.stderr)], [2, true])
    assert.match((await run('verify', 'receipt.html')).stderr, /--rpc only works for a database/)
  })
})

describe('gossip-price prices --rpc', () => {
  it('computes and marks the times, rounds and days that the network is missing', async (t) => {
    const { rows, run, getPriceAt, directory } = await prepare(t, [48])
    const byTime = await run('prices', '--json', '--at', '2025-03-01T04:09:59Z', '2025-03-03T00:05:00Z')
    assert.deepEqual(parseJsonFields(byTime, 'price', 'origin', 'id'), [
      [getPriceAt(4), COMPUTED, undefined],
      [getPriceAt(48), 'network', rows[0]?.attestation.id],
    ])
    assert.deepEqual(
      parseJsonFields(byTime, 'block').map(([block]) => typeof block),
      ['number', 'object'],
    )
    await writeFile(join(directory, 'computed.json'), byTime.stdout.split('\n')[0] ?? '')
    assert.notEqual((await runCli(['verify', 'computed.json'], { directory })).exitCode, 0)

    const rounds = await run('prices', '--json', '--from', '2025-03-02T23:50:00Z', '--to', '2025-03-03T00:20:00Z')
    assert.deepEqual(parseJsonFields(rounds, 'price', 'origin'), [
      [getPriceAt(48, 1), COMPUTED],
      [getPriceAt(48), 'network'],
      [getPriceAt(48, -1), COMPUTED],
    ])
    const days = ['prices', '--daily', '--from', '2025-03-01', '--to', '2025-03-04', '--timezone', 'Asia/Dubai']
    assert.deepEqual(parseJsonFields(await run(...days, '--json'), 'day', 'close', 'origin', 'signed'), [
      ['2025-03-03', getPriceAt(48), 'network', false],
      ['2025-03-02', getPriceAt(44, -1), COMPUTED, false],
      ['2025-03-01', getPriceAt(20, -1), COMPUTED, false],
    ])
    assert.match(
      (await run(...days, '--csv')).stdout,
      /\r\n2025-03-01,ETH-USDC,,,,[\d.]+,.*,"computed, not signed",\d+\r\n$/,
    )
    assert.match((await run(...days)).stdout, /^2025-03-01 .* computed, not signed +\d+$/m)
    assert.match((await run('prices', '--html')).stderr, /cannot be used with/)
  })

  it('needs no node, and reports a pair or time that is not available on the chain', async (t) => {
    const { run, getPriceAt, provider, directory } = await prepare(t)
    await writeFile(join(directory, 'url.txt'), `${provider.url}\r\n`)
    const found = await run('prices', '--json', '--at', '2025-03-02T00:01Z', '2020-01-01T00:01Z', '--rpc', '@url.txt')
    assert.deepEqual(parseJsonFields(found, 'price', 'origin'), [
      [getPriceAt(24), COMPUTED],
      [null, null],
    ])
    assert.match(found.stderr, /none is signed\n.*\n.*no price for 1 round, at 2020-01-01/)
    assert.equal(found.exitCode, 1)
    assert.match((await run('prices', '--pair', 'ETH-USD')).stderr, /can only compute ETH-USDC, not ETH-USD/)
    assert.match((await run('prices')).stderr, /is behind: its newest block is from 2025-03-04/)
    assert.equal((await run('prices', '--rpc', provider.url.replace('http', 'htp'))).exitCode, 78)
  })

  it('resumes from where an endpoint stopped responding', async (t) => {
    const { run, getPriceAt, provider, directory } = await prepare(t)
    const command = ['prices', '--json', '--at', '2025-03-04T00:01Z', '2025-03-02T00:01Z']
    provider.quota = 3
    const stopped = await run(...command)
    assert.deepEqual([stopped.exitCode, stopped.stdout], [1, ''])
    assert.match(
      stopped.stderr,
      /1 of 2 prices were computed, back to 2025-03-04.*Run the same command again to resume/,
    )
    provider.quota = Infinity
    provider.requests.length = 0
    assert.deepEqual(parseJsonFields(await run(...command), 'price').flat(), [getPriceAt(72), getPriceAt(24)])
    // One call computes the remaining price, and two check that the server has the state of its block.
    assert.equal(provider.requests.filter((method) => method === 'eth_call').length, 3)
    assert.deepEqual(await readdir(join(directory, '.cache/gossip-price')), [])
  })
})

describe('the round of a computed price', () => {
  it('has the length given by --interval, or an assumed length that is printed', async (t) => {
    const { run, chain, directory } = await prepare(t)
    await writeFile(join(directory, 'a.csv'), 'time,ETH\n2025-03-01T23:53:00Z,1\n')
    const expected = formatPrice(chain.getPriceAt(Date.parse('2025-03-01T23:52:00Z')))
    const prices = ['prices', '--json', '--at', '2025-03-01T23:53:00Z']
    const chosen = await run(...prices, '--interval', '60')
    assert.deepEqual(parseJsonFields(chosen, 'price'), [[expected]])
    const valued = await run('value', 'a.csv', '--interval', '60')
    assert.ok((await readFile(join(directory, 'a-valued.csv'), 'utf8')).includes(`,${expected},`))
    assert.doesNotMatch(chosen.stderr + valued.stderr, /Assuming/)

    for (const command of [prices, ['value', 'a.csv']]) {
      assert.match((await run(...command)).stderr, /Assuming rounds of 600 seconds.*--interval/)
    }
    assert.match((await runCli(['prices', '--interval', '60'], { directory })).stderr, /--interval needs --rpc/)
  })

  // The swap at 23:48:20 gives the rounds at 23:40, 23:50 and 00:00 three different prices.
  const times = ['2025-03-01T23:50:20Z', '2025-03-01T23:50:51Z', '2025-03-01T23:50:52Z', '2025-03-02T00:00:20Z']
  const payments = `time,ETH\n${times.map((time) => `${time},1\n`).join('')}`

  it('is the one whose signed price would apply at that time', async (t) => {
    const { run, chain, database, directory } = await prepare(t, [48])
    const computed = await run('prices', '--json', '--at', ...times)
    assert.deepEqual(parseJsonFields(computed, 'time', 'origin'), [
      ['2025-03-01T23:40:52.000Z', COMPUTED],
      ['2025-03-01T23:40:52.000Z', COMPUTED],
      ['2025-03-01T23:50:52.000Z', COMPUTED],
      ['2025-03-01T23:50:52.000Z', COMPUTED],
    ])
    await writeFile(join(directory, 'a.csv'), payments)
    await run('value', 'a.csv')
    const valued = (await readFile(join(directory, 'a-valued.csv'), 'utf8')).trim().split('\n').slice(1)

    const rows = [-2, -1, 0].map((round) => {
      const startMs = START + 24 * HOUR + round * INTERVAL_MS
      const price = chain.getPriceAt(startMs)
      return priceRow({ source: 'uniswap-v3', pair: 'ETH-USDC', price, observedAt: startMs + 51_200 })
    })
    await openPriceTable(database ?? assert.fail()).write(rows)
    const signed = await run('prices', '--json', '--at', ...times)
    assert.deepEqual(new Set(parseJsonFields(signed, 'origin').flat()), new Set(['network']))
    assert.deepEqual(parseJsonFields(computed, 'round', 'price'), parseJsonFields(signed, 'round', 'price'))
    for (const [index, [price]] of parseJsonFields(signed, 'price').entries()) {
      assert.ok(valued[index]?.includes(`,${String(price)},`), valued[index])
    }
  })

  it("has the network's length, which --interval must not contradict", async (t) => {
    const { run } = await prepare(t, [48])
    const prices = ['prices', '--at', '2025-03-01T23:53:00Z']
    assert.doesNotMatch((await run(...prices)).stderr, /Assuming/)
    assert.equal((await run(...prices, '--interval', '600')).exitCode, 0)
    const { exitCode, stderr } = await run(...prices, '--interval', '60')
    assert.equal(exitCode, 1)
    assert.match(stderr, /--interval is 60, but the network's rounds last 600 seconds/)
  })
})

describe('gossip-price value --rpc', () => {
  it('values payments without a node, marks the prices, and writes no proof', async (t) => {
    const { run, getPriceAt, directory, chain } = await prepare(t)
    await writeFile(join(directory, 'a.csv'), 'time,ETH\n2025-03-02T04:05:00Z,2\n')
    const { exitCode, stdout, stderr } = await run('value', 'a.csv')
    assert.equal(exitCode, 0, stderr)
    assert.match(stdout, /^0 prices are proven, 1 computed, not signed$/m)
    const valued = await readFile(join(directory, 'a-valued.csv'), 'utf8')
    assert.match(valued, new RegExp(`,${getPriceAt(28)},[\\d.]+,2025-03-02 04:00:52,"${COMPUTED}: block \\d+"`))
    assert.deepEqual(
      (await readdir(directory)).filter((name) => name.includes('proof')),
      [],
    )

    await writeFile(join(directory, 'b.csv'), 'date,ETH\n2025-03-02,1\n')
    assert.match((await run('value', 'b.csv', '--rule', 'mean', '--timezone', 'UTC')).stdout, /1 computed/)
    const mean = computeMeanPrice(
      Array.from({ length: 144 }, (_, round) => chain.getPriceAt(START + 24 * HOUR + round * INTERVAL_MS)),
    )
    assert.ok((await readFile(join(directory, 'b-valued.csv'), 'utf8')).includes(`,${formatPrice(mean as Price)},`))
  })

  it('does not convert USDC at dollar exchange rates, and shows no URL in the suggested command', async (t) => {
    const { run, directory, provider } = await prepare(t)
    await writeFile(join(directory, 'a.csv'), 'date,ETH\n2025-03-02,1\n')
    await writeFile(join(directory, 'rates.csv'), 'Date,USD,CHF\n2025-02-28,1.04,0.93\n')
    const close = ['value', 'a.csv', '--rule', 'close', '--timezone', 'UTC', '--currency']
    for (const args of [['EUR', '--rates', 'rates.csv'], ['USD', '--rates', 'rates.csv'], ['USD']]) {
      const { exitCode, stderr } = await run(...close, ...args)
      assert.deepEqual([exitCode, /a USDC was worth 0\.88 dollars/.test(stderr)], [1, true], stderr)
    }
    const { stderr } = await runProcess(['value', 'a.csv', '--rpc', provider.url], {
      directory,
      env: { GP_HTTPADDR: '' },
    })
    assert.match(stderr, /gossip-price value a\.csv --rpc URL --/)
  })
})

describe('commands with a misbehaving RPC endpoint', () => {
  const PRICES = ['prices', '--json', '--at', '2025-03-01T04:05Z']

  for (const withoutState of ['later-state', 'empty'] as const) {
    it(`fail instead of using a wrong price or blaming a correct row: ${withoutState}`, async (t) => {
      const { run, provider, directory } = await prepare(t, [72, 24])
      provider.states = 2
      provider.withoutState = withoutState
      await writeFile(join(directory, 'a.csv'), 'time,ETH\n2025-03-01T04:05:00Z,2\n')
      const results = [await run(...PRICES), await run('value', 'a.csv'), await run('verify')]
      for (const { stdout, stderr } of results) {
        assert.equal(stdout, '')
        assert.match(stderr, /it is not an archive node/)
      }
      assert.deepEqual(
        results.map(({ exitCode }) => exitCode),
        [1, 1, 2],
      )
    })
  }

  it("retry when a server behind a load balancer doesn't have the block yet", async (t) => {
    const { run, provider, getPriceAt } = await prepare(t)
    const errors = [{ code: -32_000, message: 'header for hash not found' }]
    provider.errorFor = (method) => (method === 'eth_call' ? errors.pop() : undefined)
    assert.deepEqual(parseJsonFields(await run(...PRICES), 'price'), [[getPriceAt(4)]])
    assert.deepEqual(errors, [])
  })

  it('report a rate limit as such, and show an error that is a string', async (t) => {
    const { run, provider } = await prepare(t)
    const message =
      'Your app has exceeded its compute units per second capacity. If you have retries enabled, ignore this.'
    provider.errorFor = (method) => (method === 'eth_call' ? { code: 429, message } : undefined)
    const limited = await run(...PRICES)
    assert.match(limited.stderr, /its rate limit was exceeded/)
    assert.doesNotMatch(limited.stderr, /archive/)

    provider.errorFor = () => 'message: API key is not allowed to access blockchain'
    assert.match(
      (await run(...PRICES)).stderr,
      /eth_chainId with "message: API key is not allowed to access blockchain"/,
    )
  })
})
