import assert from 'node:assert/strict'
import { readFile, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { type Price, formatPrice, computeMeanPrice } from '../../../../../src/protocol/price.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { INTERVAL_MS } from '../../../../helpers/protocol/statements.ts'
import { COMPUTED, HOUR, START, parseJsonFields, prepare } from '../../../../helpers/chain/uniswap-commands.ts'

describe('gossip-price verify --rpc', () => {
  it('recomputes each row, and prints both prices where they differ', async (t) => {
    const { run, rows, getPriceAt } = await prepare(t, [72, 24], [24])
    const right = await run('verify', '--from', '2025-03-03')
    assert.equal(right.exitCode, 0, right.stderr)
    assert.match(right.stdout, /all are valid\n1 row recomputed from the chain\n/)

    const { id, statement } = rows[1]?.attestation ?? assert.fail()
    const { exitCode, stdout } = await run('verify')
    assert.equal(exitCode, 1)
    assert.match(stdout, new RegExp(`${id} .* has ${formatPrice(statement.price)} .* the chain has ${getPriceAt(24)} `))
    assert.match(stdout, /: 1 finding above\n2 rows recomputed/)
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
})
