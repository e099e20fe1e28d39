import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  acceptInvitation,
  createConfiguredNetwork,
  writeNetwork,
} from '../../../../src/agreements/members/saved-network.ts'
import { choosePrices } from '../../../../src/cli/cluster/cluster-prices.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { responders, startCoinbaseMock } from '../../../helpers/core/sources/coinbase-mock.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { alice } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

test('a cluster simulates prices only on request, and not once it is bound to a real network', async (t) => {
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

  async function saveVersion(network: string, source: string): Promise<void> {
    const pin = { kind: 'founder', founder: alice.address } as const
    const invited = acceptInvitation({ network, pin, addresses: [], networkKey: undefined }, '')
    const chain = [firstVersion([[alice, 'oslo']], { network, source, minimum: 1 })]
    await writeNetwork(directory, { ...invited, chain })
  }

  assert.equal(await isSimulated(), false)
  await mkdir(directory)
  await saveVersion('test-network-simulated', 'simulated')
  assert.equal(await isSimulated(), false)
  await writeNetwork(directory, createConfiguredNetwork(createSettings([alice]), undefined))
  assert.equal(await isSimulated(true), true)

  await saveVersion('test-network', 'coinbase')
  assert.equal(await isSimulated(), false)
  await assert.rejects(isSimulated(true), { code: 'bad-configuration' })
})

test('a misspelled pair is named as the cause', async (t) => {
  const components = { clock: systemClock, logger: new RecordingLogger() }
  const options = { nodes: 1, dataDir: await temporaryDirectory(t) }
  const exchange = await startCoinbaseMock()
  t.after(() => exchange.close())
  exchange.always(responders.ok())

  for (const pairs of ['ETH-UDS,ETH-USD', 'ETH-UDS']) {
    const choice = await choosePrices(components, options, { GP_PRICEURL: exchange.url, GP_PAIRS: pairs })
    assert.match(choice.sourceWarning ?? '', /^[^:]*ETH-UDS:/)
    assert.equal(choice.isSimulated, false)
  }
})
