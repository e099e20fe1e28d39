import assert from 'node:assert/strict'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { NO_DECISIONS } from '../../../../src/agreements/members/local-decisions.ts'
import {
  type EntryOptions,
  findNetwork,
  forgetInvitation,
  readNetwork,
  writeNetwork,
} from '../../../../src/agreements/members/saved-network.ts'
import { requireConfig } from '../../../../src/config/config.ts'
import type { Environment } from '../../../../src/config/variables.ts'
import { formatInvitation } from '../../../../src/protocol/members/invitation.ts'
import { getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { TEST_CHAIN, createApproval } from '../../../helpers/agreements/members/version-chains.ts'
import { alice, bob, carol, dave, testCurve } from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const [FIRST = assert.fail()] = TEST_CHAIN
const REAL = { GP_NETWORK: 'test-network', GP_SIGNERS: [alice, bob, carol].map(({ address }) => address).join(',') }
const SIMULATED = {
  ...REAL,
  GP_NETWORK: 'test-network-simulated',
  GP_SOURCE: 'simulated',
  GP_PRICEURL: 'http://127.0.0.1:9',
}

async function find(dataDir: string, env: Environment, entry?: EntryOptions) {
  const config = requireConfig({ ...env, GP_DATADIR: dataDir })
  return (await findNetwork({ config, curve: testCurve, localSigner: alice.address, entry })) ?? assert.fail()
}

test('decisions count only in their own network, and bind the node again when it returns', async (t) => {
  const dataDir = await temporaryDirectory(t)
  const change = getVersionChange(FIRST.version)
  const real = await find(dataDir, REAL)
  await writeNetwork(dataDir, { ...real, decisions: { ...NO_DECISIONS, change, signed: FIRST.version } })

  const simulated = await find(dataDir, SIMULATED)
  assert.deepEqual(simulated.decisions, NO_DECISIONS)
  await writeNetwork(dataDir, { ...simulated, decisions: { ...NO_DECISIONS, change: { ...change, minimum: 1 } } })

  const resumed = await find(dataDir, REAL)
  assert.deepEqual(resumed.decisions, { change, signed: FIRST.version })
  await writeNetwork(dataDir, resumed)
  assert.equal((await find(dataDir, SIMULATED)).decisions.change?.minimum, 1)
})

test('a signed version that release 1.12 carried into a simulation still binds the node in its own network', async (t) => {
  const dataDir = await temporaryDirectory(t)
  const decisions = { ...NO_DECISIONS, change: getVersionChange(FIRST.version), signed: FIRST.version }
  await writeNetwork(dataDir, { ...(await find(dataDir, SIMULATED)), decisions })
  assert.deepEqual((await find(dataDir, REAL)).decisions, { ...NO_DECISIONS, signed: FIRST.version })
})

test('a founder that joins its earlier network stops creating a new one', async (t) => {
  const dataDir = await temporaryDirectory(t)
  await writeNetwork(dataDir, await find(dataDir, REAL, { name: '', createsNetwork: true }))
  assert.notEqual((await find(dataDir, {})).draft, undefined)

  const pin = { kind: 'version', id: FIRST.id } as const
  const addresses = ['/ip4/127.0.0.1/tcp/9']
  const GP_JOIN = formatInvitation({ network: 'test-network', pin, addresses, networkKey: undefined })
  const joining = { name: '', createsNetwork: false }
  assert.equal((await find(dataDir, { GP_JOIN }, joining)).draft, undefined)

  // Without the draft, the founder would adopt any network that its key has created.
  const restarted = await find(dataDir, { GP_JOIN })
  assert.notEqual(restarted.draft, undefined, 'a leftover GP_JOIN is not a request to join')
  await writeNetwork(dataDir, { ...restarted, chain: TEST_CHAIN })
  assert.notEqual((await find(dataDir, { GP_JOIN }, joining)).draft, undefined, 'the network has been created')
})

test('only a statically configured simulation gives up its signed changes for the variables of a real network', async (t) => {
  const dataDir = await temporaryDirectory(t)
  const real = await find(dataDir, REAL)
  const simulated = await find(dataDir, SIMULATED)
  const invited = { ...simulated, root: createSavedNetwork(FIRST).root }
  const otherReal = { ...REAL, GP_NETWORK: 'other' }

  for (const [name, saved, env, keepsChanges] of [
    ['a simulation', simulated, otherReal, false],
    ['a real network', real, otherReal, true],
    ['a simulation that the node has joined', invited, otherReal, true],
    ['another simulation', simulated, { ...SIMULATED, GP_NETWORK: 'other-simulated' }, true],
    ['an open network', simulated, { GP_NETWORK: 'other' }, true],
  ] as const) {
    await writeNetwork(dataDir, { ...saved, chain: TEST_CHAIN })
    assert.equal((await find(dataDir, env)).chain.length > 0, keepsChanges, name)
  }
})

test("a node's decisions in another network survive a return to a network with versions, and an edit", async (t) => {
  const dataDir = await temporaryDirectory(t)
  const real = await find(dataDir, REAL)
  const simulated = await find(dataDir, SIMULATED)
  const locked = { ...real, decisions: { ...NO_DECISIONS, signed: FIRST.version } }
  const approving = { ...simulated, decisions: { ...NO_DECISIONS, change: getVersionChange(FIRST.version) } }

  for (const other of [{ ...simulated, chain: TEST_CHAIN }, approving]) {
    await writeNetwork(dataDir, { ...locked, inactive: [other] })
    const { inactive = [] } = await find(dataDir, { ...SIMULATED, GP_MAXDEVIATION: '2' })
    assert.deepEqual(
      inactive.map(({ decisions }) => decisions.signed),
      [FIRST.version],
    )
  }
})

test("an edit of the variables ends an operator's approval, whether or not the node has signed it yet", async (t) => {
  const dataDir = await temporaryDirectory(t)
  const real = await find(dataDir, REAL)
  const change = getVersionChange(FIRST.version)
  const { approval } = createApproval(alice, { parent: FIRST, change })
  for (const decided of [{ change }, { approval }]) {
    await writeNetwork(dataDir, { ...real, decisions: { ...NO_DECISIONS, ...decided } })
    const { decisions } = await find(dataDir, { ...REAL, GP_MAXDEVIATION: '2' })
    assert.equal(decisions.change, undefined)
    assert.notEqual(decisions.approval?.change, approval.change)
  }
})

test('a directory with versions is not used to create or join another network with the same name', async (t) => {
  const dataDir = await temporaryDirectory(t)
  const isRefused = { code: 'bad-configuration' }
  const saved = { ...createSavedNetwork(FIRST), chain: TEST_CHAIN }
  await writeNetwork(dataDir, { ...saved, root: { kind: 'founder', founder: bob.address } })
  await assert.rejects(find(dataDir, REAL, { name: '', createsNetwork: true }), isRefused)

  await writeNetwork(dataDir, saved)
  const pin = { kind: 'founder', founder: dave.address } as const
  const addresses = ['/ip4/127.0.0.1/tcp/9']
  const GP_JOIN = formatInvitation({ network: 'test-network', pin, addresses, networkKey: undefined })
  await assert.rejects(find(dataDir, { GP_JOIN }), isRefused)
})

test('network.json is private, keeps the network key, and is not deleted once it has a version', async (t) => {
  const dataDir = await temporaryDirectory(t)
  const networkKey = new Uint8Array(32).fill(1)
  await writeNetwork(dataDir, { ...createSavedNetwork(FIRST), networkKey })
  await forgetInvitation(dataDir)
  assert.deepEqual((await readNetwork(testCurve, dataDir))?.networkKey, networkKey)
  assert.equal(statSync(join(dataDir, 'network.json')).mode & 0o777, 0o600)
})
