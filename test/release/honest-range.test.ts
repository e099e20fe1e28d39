import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { latestPrice } from '../../src/client/index.ts'
import { encryptKeystore } from '../../src/core/keys/keystore.ts'
import { SecretValue } from '../../src/lib/secrets/secret-value.ts'
import { formatPrice } from '../../src/protocol/price.ts'
import { FeedContract } from '../../src/addons/push/feed-contract.ts'
import { startCommand } from '../helpers/cli/child-process.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { defer } from '../helpers/defer.ts'
import { startDevChain } from '../helpers/chain/dev-chain.ts'
import { freePorts } from '../helpers/ports.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { createProcessCluster } from '../helpers/cluster/process-cluster.ts'
import { runProcess } from '../helpers/cli/run-cli.ts'
import { testSigner } from '../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

const HONEST_PRICE = '3000'
const LOW_PRICE = '2973'
const CLOCK_AHEAD = '--import=data:text/javascript,{const{now}=Date;Date.now=()=>now()+9000}'
const SKEWED_NODE = 3

describe('four nodes, one with a clock 9 s ahead and a source 0.9% too low', { timeout: 900_000 }, () => {
  it('deliver the honest price to current_price, the client and a feed', async (t) => {
    const database = await createTestDatabase(t)
    const lowSource = await startCoinbaseMock()
    defer(t, () => lowSource.close())
    lowSource.setPrice('ETH-USD', LOW_PRICE)
    const port = await freePorts(1)
    const url = `http://127.0.0.1:${port}`
    const cluster = await createProcessCluster(t, {
      nodes: 4,
      interval: 20,
      late: 1,
      getDatabaseUrl: () => database.url,
      getNodeEnv: (number) => ({
        ...(number === 0 && { GP_HTTPADDR: `127.0.0.1:${port}` }),
        ...(number === SKEWED_NODE && { GP_PRICEURL: lowSource.url, NODE_OPTIONS: CLOCK_AHEAD }),
      }),
    })
    cluster.coinbase.setPrice('ETH-USD', HONEST_PRICE)
    // While honest nodes are still starting, too many signers are down for the guarantee to apply.
    await cluster.start()
    cluster.nodes[SKEWED_NODE]?.start()
    const countLowProposals = () => cluster.log.findRecords(`node${SKEWED_NODE}`, /^proposed ETH-USD 2973 /).length
    await cluster.log.until(() => countLowProposals() >= 2, 'the skewed node has proposed before a round began')

    const directory = await temporaryDirectory(t)
    const chain = await startDevChain(t)
    const { address, privateKey } = testSigner(10)
    const password = new SecretValue('of the test')
    await writeFile(join(directory, 'key.json'), await encryptKeystore(privateKey, { password, cost: 'light' }))
    await writeFile(join(directory, 'password'), password.reveal())
    await chain.call('anvil_setBalance', address, '0xde0b6b3a7640000')
    const common = ['--rpc', chain.url, '--node', url, '--key-file', 'key.json', '--password-file', 'password']
    const deployed = await runProcess(
      ['deploy', ...common, '--owner', address, '--signers', cluster.signers.join(), '--json'],
      {
        directory,
      },
    )
    assert.equal(deployed.exitCode, 0, deployed.stderr)
    const { feed } = JSON.parse(deployed.stdout)
    const push = startCommand(t, ['push', ...common, '--feed', feed, '--listen', '127.0.0.1:0'], { directory })
    const contract = new FeedContract(chain, feed)
    await until(() => contract.readLatestPrice('latest'), 'the feed has a price')
    await cluster.log.waitForRounds(3)

    assert.ok(countLowProposals() >= 4)
    const selectPrices = (from: string) =>
      database.query(`SELECT DISTINCT trim_scale(price)::text AS price FROM ${from}`)
    assert.deepEqual(await selectPrices('prices'), [{ price: HONEST_PRICE }])
    assert.deepEqual(await selectPrices('current_price'), [{ price: HONEST_PRICE }])
    assert.equal((await latestPrice('ETH-USD', { nodes: [url], signers: cluster.signers })).price, HONEST_PRICE)
    const stored = (await contract.readLatestPrice('latest')) ?? assert.fail()
    assert.equal(formatPrice(stored.price), HONEST_PRICE)
    assert.doesNotMatch(push.lines.join('\n'), new RegExp(`ETH-USD ${LOW_PRICE}`))

    const aboutLowPrice = cluster.log.records.filter(({ msg }) => msg.includes(` ${LOW_PRICE}`))
    assert.deepEqual(
      aboutLowPrice.filter(({ level }) => level === 'warn' || level === 'error'),
      [],
    )
    const { round } = cluster.log.findRecords(`node${SKEWED_NODE}`, /^proposed /).at(-3) ?? assert.fail()
    const why = await runProcess(['why', String(round), '--url', url], { directory })
    t.diagnostic(why.stdout)
    assert.match(why.stdout, /2973 .* left out \(edge\)/)
  })
})
