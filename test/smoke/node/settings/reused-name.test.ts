import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { createControlClient } from '../../../../src/agreements/members/control-socket.ts'
import { requireConfig } from '../../../../src/config/config.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { noopMetrics } from '../../../../src/lib/measurements.ts'
import { loadCurve } from '../../../../src/node/runtime/components.ts'
import { Shutdown } from '../../../../src/node/runtime/shutdown.ts'
import { enterNetwork } from '../../../../src/node/settings/enter-network.ts'
import { requireNoNetwork } from '../../../../src/node/settings/keystore-network.ts'
import { createConfiguredVersion, getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

it("a founder who reuses a network's name has her key bound to the new network once she approves members", async (t) => {
  const dataDir = await temporaryDirectory(t)
  const keystore = join(dataDir, 'signing-key.json')
  await writeFile(keystore, '{}')
  const config = requireConfig({
    GP_NETWORK: 'test-network',
    GP_MINIMUMSIGNERCOUNT: '2',
    GP_DATADIR: dataDir,
    GP_CONNECTIONADDR: '/ip4/127.0.0.1/tcp/0',
    GP_HTTPADDR: '',
  })
  const logger = new RecordingLogger()
  const components = { ...noopMetrics, clock: new ManualClock(), random: () => 0, logger }
  const shutdown = new Shutdown()
  const invitation = Promise.withResolvers<string>()

  // This doesn't return until the network has members, or the node is stopped.
  const entering = enterNetwork(
    { ...components, ...loadCurve(components), config, shutdown, onFatal: assert.fail },
    {
      key: createLocalSigner(testCurve, alice),
      managedKeystore: keystore,
      entry: { name: '', createsNetwork: true, onInvitation: invitation.resolve },
      hasPrices: () => true,
    },
  )
  defer(t, () => Promise.allSettled([shutdown.run({ logger }), entering]))
  await Promise.race([invitation.promise, entering])
  assert.doesNotThrow(() => requireNoNetwork(keystore), 'she can still return to the earlier network')

  // Bob never signs, so the network gets no version.
  const members = [alice.address, bob.address].toSorted().map((signer) => ({ signer, name: '' }))
  await createControlClient(dataDir).approve({ ...getVersionChange(createConfiguredVersion(config.settings)), members })
  assert.throws(() => requireNoNetwork(keystore), { code: 'bad-configuration' })
})
