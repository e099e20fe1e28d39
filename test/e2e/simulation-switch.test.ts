import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { connectionFile } from '../../src/db/connection/connection-file.ts'
import { startCommand } from '../helpers/cli/child-process.ts'
import { runCli } from '../helpers/cli/run-cli.ts'
import { responders, startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { query } from '../helpers/db/postgres-server.ts'
import { freePorts } from '../helpers/ports.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

const REAL = "network = 'gossip-price-5s'"
const NODE_DIR = '.gossip-price/node1'

test("a cluster's real network gets only real prices, through a simulation, changes and an outage", async (t) => {
  const directory = await temporaryDirectory(t)
  const exchange = await startCoinbaseMock()
  t.after(() => exchange.close())
  exchange.always(responders.ok('1234'))
  const env = { GP_PRICEURL: exchange.url, GP_HTTPADDR: '', GP_MINIMUMSIGNERCOUNT: '1' }
  const args = ['cluster', '--nodes', '1', '--interval', '5', '--port-base', `${await freePorts(3)}`]

  async function start(...flags: readonly string[]) {
    const cluster = startCommand(t, [...args, ...flags], { directory, env })
    await cluster.printed(/Ctrl-C/)
    const [{ url } = assert.fail()] = await connectionFile.find([join(directory, '.gossip-price')])
    const select = (condition: string) => query(url, `SELECT price FROM prices WHERE ${condition}`)
    return {
      cluster,
      select,
      waitFor: (condition: string) => until(async () => (await select(condition)).length > 0, condition),
      async stop() {
        cluster.send('SIGTERM')
        assert.equal(await cluster.ended, 0)
      },
    }
  }

  async function addPair(pair: string): Promise<void> {
    const { exitCode, stderr } = await runCli(['network', 'change', '--add-pair', pair, '--data-dir', NODE_DIR], {
      directory,
    })
    assert.equal(exitCode, 0, stderr)
  }

  const simulated = await start('--simulate')
  await addPair('SOL-USD')
  await simulated.waitFor("pair = 'SOL-USD'")
  await simulated.stop()

  const real = await start()
  await addPair('BTC-USD')
  await real.waitFor(`${REAL} AND pair = 'BTC-USD'`)
  await real.stop()

  assert.equal(await startCommand(t, [...args, '--simulate'], { directory, env }).ended, 78)
  const provision = startCommand(t, ['keys', 'provision', NODE_DIR], { directory, env: { GP_SOURCE: 'simulated' } })
  assert.equal(await provision.ended, 78)

  exchange.always(responders.status(503))
  const restarted = await start()
  await restarted.cluster.printed(/COINBASE CANNOT BE REACHED/)
  exchange.always(responders.ok('1235'))
  await restarted.waitFor(`${REAL} AND price = 1235`)
  assert.deepEqual(await restarted.select(`(${REAL}) <> (price IN (1234, 1235))`), [])
  assert.deepEqual(await restarted.select(`${REAL} AND pair = 'SOL-USD'`), [])
  assert.notDeepEqual(await restarted.select("source = 'simulated'"), [])
  await restarted.stop()
})
