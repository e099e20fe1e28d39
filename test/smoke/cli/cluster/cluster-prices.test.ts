import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { acceptInvitation, writeNetwork } from '../../../../src/agreements/members/saved-network.ts'
import { choosePrices } from '../../../../src/cli/cluster/cluster-prices.ts'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import { addQuorumChange } from '../../../../src/db/disk/sqlite-quorums.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { TEST_CHAIN } from '../../../helpers/agreements/members/version-chains.ts'
import { responders, startCoinbaseMock } from '../../../helpers/core/sources/coinbase-mock.ts'
import { alice } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

test('a cluster falls back to simulated prices until it has run a real network, and refuses them once it is bound', async (t) => {
  const components = { clock: systemClock, logger: new RecordingLogger() }
  const dataDir = await temporaryDirectory(t)
  const directory = join(dataDir, 'node2')
  const exchange = await startCoinbaseMock()
  t.after(() => exchange.close())
  exchange.always(responders.status(503))

  async function isSimulated(simulate = false): Promise<boolean> {
    const choice = await choosePrices(components, { nodes: 1, dataDir, simulate }, { GP_PRICEURL: exchange.url })
    assert.equal(choice.sourceWarning === undefined, simulate)
    return choice.isSimulated
  }

  function recordRun(network: string): void {
    const disk = new NodeDisk(components, { directory })
    disk.quorums.replace(network, addQuorumChange([], { minimumSigners: 3, nowMs: 0, intervalMs: 10_000 }))
    disk.close()
  }

  assert.equal(await isSimulated(), true)
  await mkdir(directory)
  recordRun('test-network-simulated')
  assert.equal(await isSimulated(), true)
  recordRun('test-network')
  assert.equal(await isSimulated(), false)
  assert.equal(await isSimulated(true), true)

  const pin = { kind: 'founder', founder: alice.address } as const
  const invited = acceptInvitation({ network: 'test-network', pin, addresses: [], networkKey: undefined }, '')
  await writeNetwork(directory, { ...invited, chain: TEST_CHAIN })
  assert.equal(await isSimulated(), false)
  await assert.rejects(isSimulated(true), { code: 'bad-configuration' })
})
