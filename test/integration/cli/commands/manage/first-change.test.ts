import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { createControlClient } from '../../../../../src/agreements/members/control-socket.ts'
import { readPinnedVersions } from '../../../../../src/cli/connect/pinned-versions.ts'
import { createTrust } from '../../../../../src/protocol/trust/trust.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { NodeNetwork } from '../../../../helpers/cluster/running-node.ts'
import { createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { round, testSigner } from '../../../../helpers/protocol/statements.ts'

/** Starts a statically configured network, and waits until its nodes see each other. */
async function startNetwork(t: TestContext, quorum: number, signers: number) {
  const database = await createTestDatabase(t)
  const env = { GP_MINIMUMSIGNERCOUNT: String(quorum), GP_HTTPADDR: '127.0.0.1:0' }
  const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers, env })
  await network.startBootstrap()
  const names = network.signers.map((_, index) => `node${index + 1}`)
  const [firstNode] = await network.startNodes(...names)
  const url = firstNode?.httpUrl ?? assert.fail('the node has no HTTP API')

  const getMembership = (name: string) => createControlClient(network.getDirectory(name)).getMembership()
  for (const name of names) {
    await network.until(async () => (await getMembership(name)).online.length === signers - 1, `${name} sees all`)
  }

  /** Runs a command on one node after the other, as soon as each has heard of the last approval. */
  async function runOn(operators: readonly string[], ...args: string[]): Promise<readonly (number | null)[]> {
    const exitCodes: (number | null)[] = []
    for (const name of operators) {
      const directory = network.getDirectory(name)
      exitCodes.push((await runCli([...args, '--data-dir', directory], { directory })).exitCode)
      await network.until(async () => {
        const memberships = await Promise.all(names.map(getMembership))
        const views = memberships.map(({ version, pending }) => JSON.stringify([version, pending]))
        return new Set(views).size === 1
      }, 'all nodes know the same')
    }
    return exitCodes
  }

  /** Returns the quorum that verifiers require before the first version, once the network has changed to `newQuorum`. */
  async function readEarlierQuorum(newQuorum: number): Promise<number> {
    const pin = await network.until(async () => {
      const { current, version } = await getMembership('node1')
      return current?.minimum === newQuorum && (version?.id ?? false)
    }, 'the change is signed')
    return createTrust(await readPinnedVersions(pin, { url })).at(round(1)).minimumSigners
  }
  return { network, runOn, readEarlierQuorum }
}

describe("a static network's first change leaves earlier prices their quorum", () => {
  it('when four signers add a fifth', async (t) => {
    const { runOn, readEarlierQuorum } = await startNetwork(t, 3, 4)
    const exitCodes = await runOn(
      ['node1', 'node2', 'node3', 'node1', 'node2'],
      'members',
      'add',
      testSigner(9).address,
    )
    assert.deepEqual(exitCodes, [1, 1, 0, 0, 0])
    assert.equal(await readEarlierQuorum(4), 3)
  })

  it('when one of two signers is removed, whose key alone must not be enough for them', async (t) => {
    const { network, runOn, readEarlierQuorum } = await startNetwork(t, 2, 2)
    const exitCodes = await runOn(['node1', 'node2', 'node1'], 'members', 'remove', network.getSigner('node2'))
    assert.deepEqual(exitCodes, [1, 0, 0])
    assert.equal(await readEarlierQuorum(1), 2)
  })

  it('when a single node grows, with one command', async (t) => {
    const { runOn, readEarlierQuorum } = await startNetwork(t, 1, 1)
    assert.deepEqual(await runOn(['node1'], 'members', 'add', testSigner(9).address, '--force'), [0])
    assert.equal(await readEarlierQuorum(2), 1)
  })
})
