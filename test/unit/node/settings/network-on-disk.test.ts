// These tests check that `enterNetwork` connects the agreement on versions to network.json, the keystore and the node's
// settings. They run alice's node in a statically configured network, in which she can complete a change alone.

import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { readNetwork, writeNetwork } from '../../../../src/agreements/members/saved-network.ts'
import { requireConfig } from '../../../../src/config/config.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { getErrorCode } from '../../../../src/lib/errors.ts'
import { noopMetrics } from '../../../../src/lib/measurements.ts'
import { loadCurve } from '../../../../src/node/runtime/components.ts'
import { Shutdown } from '../../../../src/node/runtime/shutdown.ts'
import { enterNetwork } from '../../../../src/node/settings/enter-network.ts'
import {
  requireNewNetwork,
  requireNoNetwork,
  saveNetworkInKeystore,
} from '../../../../src/node/settings/keystore-network.ts'
import { requireNodesMaySimulate } from '../../../../src/node/settings/simulation-guard.ts'
import { MAX_ROUND } from '../../../../src/protocol/days/day-record.ts'
import { createConfiguredVersion, getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const ENV = { GP_NETWORK: 'test-network', GP_SIGNERS: alice.address, GP_MINIMUMSIGNERCOUNT: '1' }
const REPLACE_ALICE_WITH_BOB = {
  ...getVersionChange(createConfiguredVersion(requireConfig(ENV).settings)),
  members: [{ signer: bob.address, name: '' }],
}
/** A network with the same name that bob has created. */
const BOBS_NETWORK = createSavedNetwork(firstVersion([[bob, '']], { minimum: 1 }))
const IS_REFUSED = { code: 'bad-configuration' }

async function setUp(t: TestContext) {
  const dataDir = await temporaryDirectory(t)
  const keystore = join(dataDir, 'signing-key.json')
  await writeFile(keystore, '{}')
  const logger = new RecordingLogger()
  const fatalErrors: Error[] = []
  const onFatal = (error: Error): void => void fatalErrors.push(error)

  async function enter() {
    const components = { ...noopMetrics, clock: new ManualClock(), random: () => 0, logger, onFatal }
    const shutdown = new Shutdown()
    defer(t, () => shutdown.run({ logger }))
    const config = requireConfig({ ...ENV, GP_DATADIR: dataDir })
    const { settings, agreementDriver = assert.fail() } = await enterNetwork(
      { ...components, ...loadCurve(components), config, shutdown },
      { key: createLocalSigner(testCurve, alice), managedKeystore: keystore },
    )
    return { settings, agreementDriver }
  }
  const bindKeyToBobsNetwork = () => saveNetworkInKeystore(logger, keystore, BOBS_NETWORK)
  return { dataDir, keystore, fatalErrors, enter, bindKeyToBobsNetwork }
}

describe('a change that a node completes', () => {
  it('is in network.json when the approval returns, binds the key, and applies without a restart', async (t) => {
    const { dataDir, keystore, enter } = await setUp(t)
    const { settings, agreementDriver } = await enter()
    await agreementDriver.approve(REPLACE_ALICE_WITH_BOB)

    assert.equal((await readNetwork(testCurve, dataDir))?.chain.length, 1)
    assert.throws(() => requireNoNetwork(keystore), IS_REFUSED)
    assert.deepEqual(settings.at(MAX_ROUND).signers.getSignersAt(MAX_ROUND), [bob.address])
  })

  it("is not signed if network.json can't be written", async (t) => {
    const { dataDir, fatalErrors, enter } = await setUp(t)
    const { agreementDriver } = await enter()
    await mkdir(join(dataDir, 'network.json'))
    await assert.rejects(agreementDriver.approve(REPLACE_ALICE_WITH_BOB))
    assert.deepEqual([agreementDriver.chain, fatalErrors], [[], []])
  })
})

describe('a key that belongs to another network with the same name', () => {
  it("doesn't start with this network's versions", async (t) => {
    const { dataDir, enter, bindKeyToBobsNetwork } = await setUp(t)
    await bindKeyToBobsNetwork()
    await writeNetwork(dataDir, createSavedNetwork(firstVersion([[alice, '']], { minimum: 1 })))
    await assert.rejects(enter(), IS_REFUSED)
  })

  it('stops the node as soon as this network has a version', async (t) => {
    const { dataDir, fatalErrors, enter, bindKeyToBobsNetwork } = await setUp(t)
    await bindKeyToBobsNetwork()
    const { agreementDriver } = await enter()
    await agreementDriver.approve(REPLACE_ALICE_WITH_BOB)
    assert.equal(getErrorCode(fatalErrors[0]), IS_REFUSED.code)
    assert.equal(await readNetwork(testCurve, dataDir), undefined)
  })

  it('creates a network only with a different name', async (t) => {
    const { dataDir, keystore, bindKeyToBobsNetwork } = await setUp(t)
    await bindKeyToBobsNetwork()
    assert.throws(() => requireNewNetwork(keystore, 'test-network', dataDir), IS_REFUSED)
    assert.doesNotThrow(() => requireNewNetwork(keystore, 'other', dataDir))
  })
})

it("a cluster refuses a simulation if a node's directory belongs to a real network", async (t) => {
  const { dataDir } = await setUp(t)
  await requireNodesMaySimulate([dataDir], 'advice')
  await writeNetwork(dataDir, BOBS_NETWORK)
  await assert.rejects(requireNodesMaySimulate([dataDir], 'advice'), IS_REFUSED)
})
