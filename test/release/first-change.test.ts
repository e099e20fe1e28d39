import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { readPinnedVersions } from '../../src/cli/connect/pinned-versions.ts'
import { toHex } from '../../src/protocol/hex.ts'
import { createTrust } from '../../src/protocol/trust/trust.ts'
import { INTERVAL_MS, PATIENCE, expectPricesFromAll } from '../helpers/cluster/member-steps.ts'
import { MemberMachine } from '../helpers/cluster/mixed-network.ts'
import { THIS_VERSION, buildRelease } from '../helpers/cluster/release.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { defer } from '../helpers/defer.ts'
import { round, testSigner, testSigners } from '../helpers/protocol/statements.ts'
import { until } from '../helpers/until.ts'

const KEYS = testSigners(4)
/** This raises the quorum from 3 to 4. */
const ADD_FIFTH = ['members', 'add', testSigner(9).address]

/** Starts four statically configured signers. The last one runs a release that doesn't sign the current settings first. */
async function startNetwork(t: TestContext): Promise<readonly MemberMachine[]> {
  const release = await buildRelease('2.0.0')
  const source = await startCoinbaseMock()
  defer(t, () => source.close())
  const machines: MemberMachine[] = []
  const addresses: string[] = []
  for (const [index, { privateKey }] of KEYS.entries()) {
    const program = index === KEYS.length - 1 ? release : THIS_VERSION
    const { url: databaseUrl } = await createTestDatabase(t, { migrated: false })
    const machine = await MemberMachine.create(t, { name: `node${index}`, program, databaseUrl, priceUrl: source.url })
    const node = machine.start(['node'], {
      GP_PRIVATEKEY: toHex(privateKey.reveal()),
      GP_NETWORK: 'acme',
      GP_SIGNERS: KEYS.map(({ address }) => address).join(),
      GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`,
      GP_QUIETPERIOD: '1',
      GP_BOOTSTRAPADDR: addresses.join(),
    })
    const [listening] = await node.printed(/listening on (\S+\/p2p\/\w+)/)
    addresses.push(listening?.[1] ?? assert.fail())
    machines.push(machine)
  }
  await expectPricesFromAll(machines)
  return machines
}

/** Runs the command on one machine after the other, as soon as all nodes have heard of the last approval. */
async function addFifth(operators: readonly MemberMachine[], machines: readonly MemberMachine[]) {
  async function haveSameView(): Promise<boolean> {
    const views = new Set<string>()
    for (const machine of machines) {
      const { version, pending } = await machine.getMembership()
      views.add(JSON.stringify([version, pending.map(({ id, approvedBy }) => [id, approvedBy].join()).toSorted()]))
    }
    return views.size === 1
  }

  const exitCodes: (number | null)[] = []
  for (const machine of operators) {
    exitCodes.push((await machine.tryToRun(ADD_FIFTH)).exitCode)
    await until(haveSameView, 'all nodes know the same approvals', PATIENCE)
  }
  return exitCodes
}

/** Waits for the change, and returns the quorum that verifiers then require before the first version. */
async function readEarlierQuorum(machine: MemberMachine): Promise<number> {
  async function findStoredChange() {
    const { current, version } = await machine.getMembership()
    const stored = await machine.query('SELECT FROM network_versions WHERE id = $1', [version?.id])
    return current?.minimum === 4 && stored.length > 0 ? version?.id : undefined
  }
  const pin = await until(findStoredChange, `${machine.name} has stored the change`, PATIENCE)
  const versions = await readPinnedVersions(pin, { database: await machine.getDatabaseUrl() })
  return createTrust(versions).at(round(1)).minimumSigners
}

describe("a static network's first change of the quorum, with one operator on 2.0.0", { timeout: 3_600_000 }, () => {
  it('keeps the earlier quorum if that operator approves after the others have signed the settings', async (t) => {
    const machines = await startNetwork(t)
    const [oslo = assert.fail(), lima = assert.fail(), pune = assert.fail(), released = assert.fail()] = machines
    assert.deepEqual(await addFifth([oslo, lima, pune, released, oslo], machines), [1, 1, 0, 0, 0])
    for (const machine of machines) assert.equal(await readEarlierQuorum(machine), 3)
    await expectPricesFromAll(machines)
  })

  it('completes if that operator proposes it while the others are signing the settings', async (t) => {
    const machines = await startNetwork(t)
    const [oslo = assert.fail(), lima = assert.fail(), , released = assert.fail()] = machines
    assert.deepEqual(await addFifth([oslo, lima, released, oslo, lima], machines), [1, 1, 0, 0, 0])
    for (const machine of machines) assert.equal(await readEarlierQuorum(machine), 4)
    await expectPricesFromAll(machines)
  })
})
