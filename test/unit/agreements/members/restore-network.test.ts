import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { NO_DECISIONS } from '../../../../src/agreements/members/local-decisions.ts'
import { restoreNetworks } from '../../../../src/agreements/members/restore-network.ts'
import { type SavedNetwork, readNetwork, writeNetwork } from '../../../../src/agreements/members/saved-network.ts'
import { getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { TEST_CHAIN } from '../../../helpers/agreements/members/version-chains.ts'
import { testCurve } from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const { version } = TEST_CHAIN[0] ?? assert.fail()
const APPROVING: SavedNetwork = {
  network: version.network,
  name: '',
  root: { kind: 'configured', version },
  draft: undefined,
  addresses: [],
  networkKey: undefined,
  chain: TEST_CHAIN,
  decisions: { change: getVersionChange(version), approval: undefined, signed: version },
}

/** Writes a network.json into each of the given folders, and returns the one that `node` has after the restore. */
async function restore(
  t: TestContext,
  node: string,
  files: Readonly<Record<string, SavedNetwork>>,
): Promise<SavedNetwork> {
  const root = await temporaryDirectory(t)
  for (const folder of [node, ...Object.keys(files)]) await mkdir(join(root, folder), { recursive: true })
  for (const [folder, saved] of Object.entries(files)) await writeNetwork(join(root, folder), saved)
  await restoreNetworks(testCurve, join(root, 'backup'), [join(root, node)])
  return (await readNetwork(testCurve, join(root, node))) ?? assert.fail('there is no network.json')
}

describe('restoring network.json', () => {
  it("withdraws the operator's approval in every network, and keeps what the node has signed", async (t) => {
    const restored = await restore(t, 'node1', { 'backup/node1': { ...APPROVING, inactive: [APPROVING] } })
    for (const saved of [restored, restored.inactive?.[0]]) {
      assert.deepEqual([saved?.chain.length, saved?.decisions.change, saved?.decisions.signed], [2, undefined, version])
    }
  })

  it('gives the bootstrap node the longest chain, and no decisions', async (t) => {
    const files = { 'backup/node1': { ...APPROVING, chain: [] }, 'backup/node2': APPROVING }
    const { chain, decisions } = await restore(t, 'bootstrap', files)
    assert.deepEqual([chain.length, decisions], [2, {}])
  })

  it("keeps a surviving file's newer decisions if the backup has no versions either", async (t) => {
    const surviving = { ...APPROVING, chain: [] }
    const backup = { ...surviving, decisions: NO_DECISIONS }
    const { decisions } = await restore(t, 'node1', { 'backup/node1': backup, node1: surviving })
    assert.deepEqual(decisions.signed, version)
  })

  it('keeps a surviving file, unless it has lost the versions of the same network', async (t) => {
    const isKept = async (fields: Partial<SavedNetwork>): Promise<boolean> => {
      const files = { 'backup/node1': APPROVING, node1: { ...APPROVING, ...fields, name: 'survivor' } }
      return (await restore(t, 'node1', files)).name === 'survivor'
    }
    assert.equal(await isKept({}), true)
    assert.equal(await isKept({ chain: [], network: 'other' }), true)
    assert.equal(await isKept({ chain: [] }), false)
  })
})
