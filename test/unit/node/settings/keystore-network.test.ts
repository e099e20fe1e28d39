import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { createConfiguredNetwork } from '../../../../src/agreements/members/saved-network.ts'
import { ConfigError } from '../../../../src/config/problem.ts'
import {
  requireNoNetwork,
  requireSameNetwork,
  saveNetworkInKeystore,
} from '../../../../src/node/settings/keystore-network.ts'
import { createConfiguredVersion, getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

test("a key is bound to a static network by its operator's approval, but not by another signer's", async (t) => {
  const keystore = join(await temporaryDirectory(t), 'signing-key.json')
  await writeFile(keystore, '{}')
  const network = createConfiguredNetwork(SETTINGS, undefined)
  const save = (decisions: object) =>
    saveNetworkInKeystore(new RecordingLogger(), keystore, {
      ...network,
      decisions: { ...network.decisions, ...decisions },
    })

  await save({ seenNumbers: { [`0x${'1'.repeat(40)}`]: 5 } })
  assert.doesNotThrow(() => requireNoNetwork(keystore))

  await save({ change: getVersionChange(createConfiguredVersion(SETTINGS)) })
  assert.throws(() => requireNoNetwork(keystore), ConfigError)
})

test("a key that records only a network's name is bound to that network's founder at the next start", async (t) => {
  const dataDir = await temporaryDirectory(t)
  const keystore = join(dataDir, 'signing-key.json')
  await writeFile(keystore, JSON.stringify({ 'x-gossip-price': { network: 'test-network' } }))
  const invited = { ...createSavedNetwork(firstVersion([[alice, '']])), chain: [] }
  const foundedByAlice = { ...invited, root: { kind: 'founder', founder: alice.address } } as const
  const foundedByBob = { ...invited, root: { kind: 'founder', founder: bob.address } } as const
  await saveNetworkInKeystore(new RecordingLogger(), keystore, foundedByAlice)

  await requireSameNetwork(keystore, foundedByAlice, dataDir)
  await assert.rejects(requireSameNetwork(keystore, foundedByBob, dataDir), ConfigError)
})
