import assert from 'node:assert/strict'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { acceptInvitation, writeNetwork } from '../../../../../src/agreements/members/saved-network.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { alice } from '../../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

describe('gossip-price keys provision', () => {
  it("refuses Compose's simulation on a node of a real network, and changes nothing", async (t) => {
    const directory = await temporaryDirectory(t)
    const pin = { kind: 'founder', founder: alice.address } as const
    await writeNetwork(directory, acceptInvitation({ network: 'acme', pin, addresses: [], networkKey: undefined }, ''))
    const { exitCode } = await runCli(['keys', 'provision', directory], { directory, env: { GP_SOURCE: 'simulated' } })
    assert.deepEqual([exitCode, await readdir(directory)], [78, ['network.json']])
  })

  it('names members replace if a key is replaced on a node that ignores the list', async (t) => {
    const directory = await temporaryDirectory(t)
    const pin = { kind: 'founder', founder: alice.address } as const
    await writeNetwork(directory, acceptInvitation({ network: 'acme', pin, addresses: [], networkKey: undefined }, ''))
    const signers = join(directory, 'signers.txt')
    await writeFile(signers, alice.address)
    const { stderr } = await runCli(['keys', 'provision', '--signers', signers, directory], { directory })
    assert.match(stderr, /members replace/)
  })

  it('works while .env is unfinished', async (t) => {
    const directory = await temporaryDirectory(t)
    await writeFile(join(directory, '.env'), 'GP_SIGNERS: to do\n')
    assert.equal((await runCli(['keys', 'provision', 'node1'], { directory })).exitCode, 0)
  })
})
