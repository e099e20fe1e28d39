import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { createControlClient } from '../../src/agreements/members/control-socket.ts'
import { removeMembers } from '../../src/cli/commands/manage/propose-change.ts'
import { toHex } from '../../src/protocol/hex.ts'
import { INTERVAL_MS, PATIENCE, expectPricesFromAll } from '../helpers/cluster/member-steps.ts'
import { MemberMachine } from '../helpers/cluster/mixed-network.ts'
import { THIS_VERSION, buildRelease } from '../helpers/cluster/release.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { defer } from '../helpers/defer.ts'
import { testSigner, testSigners } from '../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

/** Starts two statically configured signers. The second runs the last release. */
async function startNetwork(t: TestContext): Promise<readonly MemberMachine[]> {
  const keys = testSigners(2)
  const release = await buildRelease()
  const source = await startCoinbaseMock()
  defer(t, () => source.close())
  const machines: MemberMachine[] = []
  const addresses: string[] = []
  for (const [index, { privateKey }] of keys.entries()) {
    const program = index === keys.length - 1 ? release : THIS_VERSION
    const { url: databaseUrl } = await createTestDatabase(t, { migrated: false })
    const machine = await MemberMachine.create(t, { name: `node${index}`, program, databaseUrl, priceUrl: source.url })
    const node = machine.start(['node'], {
      GP_PRIVATEKEY: toHex(privateKey.reveal()),
      GP_NETWORK: 'acme',
      GP_SIGNERS: keys.map(({ address }) => address).join(),
      GP_MINIMUMSIGNERCOUNT: '2',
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

/** Runs a command on one machine after the other, as soon as all nodes have heard of the last approval. */
async function runInTurn(
  args: readonly string[],
  operators: readonly MemberMachine[],
  machines: readonly MemberMachine[],
) {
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
    exitCodes.push((await machine.tryToRun(args)).exitCode)
    await until(haveSameView, 'all nodes know the same approvals', PATIENCE)
  }
  return exitCodes
}

/** Waits for a change to this quorum, and returns its fingerprint. */
function waitForQuorum(machine: MemberMachine, quorum: number) {
  async function findStoredChange() {
    const { current, version } = await machine.getMembership()
    const stored = await machine.query('SELECT FROM network_versions WHERE id = $1', [version?.id])
    return current?.minimum === quorum && stored.length > 0 ? version?.id : undefined
  }
  return until(findStoredChange, `${machine.name} has stored the change`, PATIENCE)
}

describe('two static signers with a quorum of 2, of which one leaves', { timeout: 3_600_000 }, () => {
  it("doesn't let the removed key sign earlier prices alone, even if it proposes the removal itself", async (t) => {
    const machines = await startNetwork(t)
    const [stayer = assert.fail(), leaver = assert.fail()] = machines
    const leavingKey = testSigner(2).address
    const removal = ['members', 'remove', leavingKey, '--minimum', '1']
    const response = await fetch(`${stayer.url}/v1/prices?proof=true&proposer=${leavingKey}`)
    const { prices } = (await response.json()) as { prices: { proof: { signatures: { signer: string }[] } }[] }
    const genuine = prices.at(-1)?.proof ?? assert.fail()
    const signatures = genuine.signatures.filter(({ signer }) => signer.toLowerCase() === leavingKey)
    assert.equal(signatures.length, 1)
    const forged = { ...genuine, signatures }

    // The command would sign the current settings first, so the leaver approves through its control socket.
    const control = createControlClient(leaver.dataDir)
    await control.approve(removeMembers(await control.getMembership(), [leavingKey]).change)
    const hasProposal = async () => (await stayer.getMembership()).pending.length > 0
    await until(hasProposal, 'the other node has the proposal', PATIENCE)

    assert.deepEqual(await runInTurn(removal, [stayer], machines), [1])
    assert.deepEqual(await runInTurn(['network', 'create', 'acme', '--adopt'], [leaver], machines), [0])
    const haveAdopted = async () =>
      (await stayer.getMembership()).state === 'agreed' && (await leaver.getMembership()).state === 'agreed'
    await until(haveAdopted, 'the current settings are signed', PATIENCE)
    assert.deepEqual(await runInTurn(removal, [stayer, leaver], machines), [0, 0])

    const pin = await waitForQuorum(stayer, 1)
    const file = join(await temporaryDirectory(t), 'proof.json')
    async function verify(proof: object): Promise<number | null> {
      await writeFile(file, JSON.stringify(proof))
      return (await stayer.tryToRun(['verify', file, '--pin', pin])).exitCode
    }
    assert.deepEqual([await verify(genuine), await verify(forged)], [0, 1])
  })
})
