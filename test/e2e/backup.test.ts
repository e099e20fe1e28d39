import assert from 'node:assert/strict'
import { rename, rm } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { type TestContext, it } from 'node:test'
import { runProcess } from '../helpers/cli/run-cli.ts'
import {
  INTERVAL_MS,
  PATIENCE,
  change,
  expectPricesFromAll,
  join,
  verifyTables,
} from '../helpers/cluster/member-steps.ts'
import { MemberMachine } from '../helpers/cluster/mixed-network.ts'
import { THIS_VERSION } from '../helpers/cluster/release.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { defer } from '../helpers/defer.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

const TIMING = { GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`, GP_QUIETPERIOD: '1' }

async function createMachines(t: TestContext, ...names: string[]) {
  const coinbase = await startCoinbaseMock()
  defer(t, () => coinbase.close())
  const machines = []
  for (const name of names) {
    machines.push(await MemberMachine.create(t, { name, program: THIS_VERSION, priceUrl: coinbase.url }))
  }
  return machines
}

const readIds = async (machine: MemberMachine) =>
  (await machine.query<{ id: string }>('SELECT id FROM prices')).map(({ id }) => id)

it('a member that is restored from its backup signs again without an invitation', { timeout: 900_000 }, async (t) => {
  const machines = await createMachines(t, 'lagos', 'oslo', 'lima')
  const [lagos = assert.fail(), oslo = assert.fail(), lima = assert.fail()] = machines
  await lagos.start(['network', 'create', 'acme', '--name', 'lagos'], TIMING).printed(/^gp1/)
  await join(lagos, [oslo, lima])
  await change(['members', 'add', 'oslo', 'lima'], [lagos], machines)
  await expectPricesFromAll(machines)
  await oslo.run(['members', 'rename', 'lima', 'quito'])
  const before = await oslo.getMembership()
  const savedIds = await readIds(oslo)

  const directory = await temporaryDirectory(t)
  await oslo.run(['backup', joinPath(directory, 'node.tar')])
  // The original signs more rounds, of which its backup knows nothing.
  await expectPricesFromAll(machines)
  await oslo.stop()
  await rm(oslo.dataDir, { recursive: true })

  const restored = await runProcess(['restore', 'node.tar', '--data-dir', oslo.dataDir], { directory })
  assert.equal(restored.exitCode, 0, restored.stderr)
  assert.match(restored.stderr, /fingerprint/)
  await oslo.start(['node']).printed(/committed /)
  await expectPricesFromAll(machines)

  const after = await oslo.getMembership()
  assert.deepEqual([after.own, after.version?.id], [before.own, before.version?.id])
  const isApproved = ({ pending }: typeof before) => pending.some(({ approvedBy }) => approvedBy.includes(before.own))
  assert.deepEqual([isApproved(before), isApproved(after)], [true, false])
  const ids = await readIds(oslo)
  assert.deepEqual(
    savedIds.filter((id) => !ids.includes(id)),
    [],
  )
  await verifyTables(machines, [THIS_VERSION])
})

it('a network that is created with the name of one that has prices', { timeout: 900_000 }, async (t) => {
  const [single = assert.fail(), oslo = assert.fail()] = await createMachines(t, 'single', 'oslo')
  const [signer = ''] = (await single.run(['keys', 'provision', single.dataDir])).split(' ')
  const env = { ...TIMING, GP_NETWORK: 'acme', GP_SIGNERS: signer, GP_MINIMUMSIGNERCOUNT: '1' }
  const section = /If a network name was reused/
  await single.start(['node'], env).printed(/committed /)
  await single.stop()

  await t.test('is reported at the start, and can be given up without a trace', async () => {
    const founder = single.start(['network', 'create', 'acme'], TIMING)
    await founder.printed(section)
    await founder.printed(/^gp1/)
    await single.stop()
    await rename(joinPath(single.dataDir, 'network.json'), joinPath(single.dataDir, 'network.json.old'))
    // An open network is the strictest test, because it refuses a key that belongs to any other network.
    await single.start(['node'], { ...env, GP_SIGNERS: '' }).printed(/committed /)
    await single.stop()
  })

  await t.test('is reported again by members add, and then by health', async () => {
    await single.start(['network', 'create', 'acme'], { ...TIMING, GP_MINIMUMSIGNERCOUNT: '2' }).printed(/^gp1/)
    await join(single, [oslo])
    assert.match(await single.run(['members', 'add', 'oslo']), section)

    const options = { directory: single.dataDir }
    const readHealth = async () => (await runProcess(['health', '--data-dir', '.'], options)).stdout
    await until(async () => section.test(await readHealth()), 'health names the cause', PATIENCE)
    assert.doesNotMatch(await single.run(['members']), section)
  })
})
