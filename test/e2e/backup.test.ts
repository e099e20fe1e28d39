import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { type TestContext, it } from 'node:test'
import { PARTS } from '../../src/cli/backup/replace-part.ts'
import { runProcess } from '../helpers/cli/run-cli.ts'
import { INTERVAL_MS, change, expectPricesFromAll, join, step, verifyTables } from '../helpers/cluster/member-steps.ts'
import { MemberMachine } from '../helpers/cluster/mixed-network.ts'
import { THIS_VERSION } from '../helpers/cluster/release.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { defer } from '../helpers/defer.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'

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

async function findMissingIds(machine: MemberMachine, expectedIds: readonly string[]) {
  const ids = await readIds(machine)
  return expectedIds.filter((id) => !ids.includes(id))
}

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
  assert.deepEqual(await findMissingIds(oslo, savedIds), [])
  await verifyTables(machines, [THIS_VERSION])

  for (const part of PARTS) {
    await step(t, `and after --replace ${part}`, async () => {
      const args = ['restore', 'node.tar', '--replace', part, '--data-dir', oslo.dataDir]
      assert.equal((await runProcess(args, { directory })).exitCode, 1)
      await oslo.stop()
      if (part === 'key') await rm(joinPath(oslo.dataDir, 'signing-key.password'))

      const replaced = await runProcess(args, { directory })
      assert.equal(replaced.exitCode, 0, replaced.stderr)
      assert.equal(replaced.stderr.includes('fingerprint'), part === 'all')
      await oslo.start(['node']).printed(/committed /)
      await expectPricesFromAll(machines)
      assert.deepEqual(await findMissingIds(oslo, savedIds), [])
      await verifyTables(machines, [THIS_VERSION])
    })
  }
})
