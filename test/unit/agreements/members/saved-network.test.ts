import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_DECISIONS } from '../../../../src/agreements/members/local-decisions.ts'
import { type EntryOptions, findNetwork, writeNetwork } from '../../../../src/agreements/members/saved-network.ts'
import { requireConfig } from '../../../../src/config/config.ts'
import type { Environment } from '../../../../src/config/variables.ts'
import { formatInvitation } from '../../../../src/protocol/members/invitation.ts'
import { getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { TEST_CHAIN } from '../../../helpers/agreements/members/version-chains.ts'
import { alice, bob, carol, testCurve } from '../../../helpers/protocol/statements.ts'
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
  assert.equal((await find(dataDir, { GP_JOIN }, { name: '', createsNetwork: false })).draft, undefined)
})
