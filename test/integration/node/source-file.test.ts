import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { NodeNetwork } from '../../helpers/cluster/running-node.ts'
import { VENDOR_KEYS, startVendorMock } from '../../helpers/core/sources/file/vendor-mock.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

/** The mock shares this process with the nodes. In shorter rounds on a busy machine, they connect faster than it can accept. */
const INTERVAL_MS = 15_000
const MANTLE = { source: 'coinbase', symbols: { MNT: 'MANTLE' } }
const VENDORS_BY_NODE = { node1: 'coingecko', node2: 'coinmarketcap', node3: 'coinbase', node4: 'coinbase' }

it('four nodes with different vendors sign the same pairs, also while a source fails', async (t) => {
  const mock = await startVendorMock(t)
  const database = await createTestDatabase(t)
  const directory = await temporaryDirectory(t)
  const pairs = ['ETH-BRL', 'MNT-USD', 'SOL-USD']
  const settings = { GP_SOURCE: 'acme', GP_PAIRS: pairs.join(), GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}` }
  const env = { ...VENDOR_KEYS, ...settings, GP_PRICEURL: '' }
  const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 4, env })
  await network.startBootstrap()

  const nodes = []
  for (const [name, vendor] of Object.entries(VENDORS_BY_NODE)) {
    const file = join(directory, `${name}.yaml`)
    const filePairs = {
      'ETH-BRL': [vendor],
      'MNT-USD': [MANTLE, 'coingecko', 'coinmarketcap'],
      'SOL-USD': [{ source: 'kraken', multiplyBy: 'USDT-USD' }],
      'USDT-USD': ['coinbase', 'kraken'],
    }
    await writeFile(file, mock.createFile(filePairs))
    nodes.push(await network.startNode(name, { GP_SOURCEFILE: file }))
  }

  async function waitForRow(pair: string, price: string): Promise<void> {
    const select = "SELECT FROM prices WHERE source = 'acme' AND pair = $1 AND price = $2 AND signer_count = 4"
    await network.until(
      async () => (await database.query(select, [pair, price])).length > 0,
      `all sign ${price} for ${pair}`,
    )
  }
  await waitForRow('ETH-BRL', '16501.123456789012345678')
  await waitForRow('MNT-USD', '0.515')
  await waitForRow('SOL-USD', '149.85')

  mock.overrides.set('coinmarketcap', (_, response) => response.writeHead(500).end())
  await waitForRow('MNT-USD', '0.5145')
  assert.match((await nodes[0]?.metrics.text()) ?? '', /^gp_source_frozen\{source="kraken",pair="SOL-USD"\} 0$/m)
})
