import assert from 'node:assert/strict'
import { readFile, rename } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { it } from 'node:test'
import { REUSED_NAME_SECTION } from '../../src/lib/manual-links.ts'
import { runProcess } from '../helpers/cli/run-cli.ts'
import { INTERVAL_MS, PATIENCE, join, step } from '../helpers/cluster/member-steps.ts'
import { MemberMachine } from '../helpers/cluster/mixed-network.ts'
import { THIS_VERSION } from '../helpers/cluster/release.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { defer } from '../helpers/defer.ts'
import { Document } from '../helpers/documents.ts'
import { until } from '../helpers/until.ts'

const TIMING = { GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`, GP_QUIETPERIOD: '1' }
const FIND_FIRST_PRICE = new Document('docs/audit-database.md').getBlock('## If a network name was reused')

it('a network that is created with the name of one that has prices', { timeout: 900_000 }, async (t) => {
  const coinbase = await startCoinbaseMock()
  defer(t, () => coinbase.close())
  const options = { program: THIS_VERSION, priceUrl: coinbase.url, databaseUrl: (await createTestDatabase(t)).url }
  const single = await MemberMachine.create(t, { ...options, name: 'single' })
  const oslo = await MemberMachine.create(t, { ...options, name: 'oslo' })
  const [signer = ''] = (await single.run(['keys', 'provision', single.dataDir])).split(' ')
  const variables = { ...TIMING, GP_NETWORK: 'acme', GP_SIGNERS: signer, GP_MINIMUMSIGNERCOUNT: '1' }
  await single.start(['node'], variables).printed(/stored /)
  await single.stop()
  const createdAtMs = Date.now()
  async function createNetwork(): Promise<void> {
    const founder = single.start(['network', 'create', 'acme'], { ...TIMING, GP_MINIMUMSIGNERCOUNT: '2' })
    await founder.printed(/Before you add any, see .{1,2}If a network name was reused/)
    await founder.printed(/^gp1/)
  }

  await step(t, 'is reported at the start, and can be given up without binding the key', async () => {
    await createNetwork()
    await single.stop()
    await rename(joinPath(single.dataDir, 'network.json'), joinPath(single.dataDir, 'network.json.old'))
    assert.doesNotMatch(await readFile(joinPath(single.dataDir, 'signing-key.json'), 'utf8'), /x-gossip-price/)
    await single.start(['node'], variables).printed(/stored /)
    await single.stop()
  })

  await step(t, 'is reported again by members add', async () => {
    await createNetwork()
    await join(single, [oslo])
    assert.ok((await single.run(['members', 'add', 'oslo'])).includes(REUSED_NAME_SECTION))
    await single.process.printed(/stored /)
    assert.deepEqual((await single.getMembership()).warnings, [])
    assert.match(await readFile(joinPath(single.dataDir, 'signing-key.json'), 'utf8'), /x-gossip-price/)
  })

  await step(t, 'is named by the health of a new directory with the old database, and shown by the query', async () => {
    const readHealth = async () => (await runProcess(['health', '--data-dir', '.'], { directory: oslo.dataDir })).stdout
    await until(async () => (await readHealth()).includes(REUSED_NAME_SECTION), 'health names the cause', PATIENCE)
    const [row] = await oslo.query<{ first_price: Date }>(FIND_FIRST_PRICE)
    assert.ok(row !== undefined && row.first_price.getTime() < createdAtMs)
  })
})
