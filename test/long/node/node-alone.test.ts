import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { toSentence } from '../../../src/lib/text.ts'
import { chooseLongRoundLength } from '../../helpers/cluster/round-length.ts'
import type { ObservedNode } from '../../helpers/cluster/running-node.ts'
import { openSmallDisk } from '../../helpers/cluster/small-disk.ts'
import { alice } from '../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'
import { countProposals, getHealthCodes, openAlone } from '../../helpers/node/single-node.ts'

async function isSigning({ httpUrl }: ObservedNode): Promise<boolean> {
  return (await fetch(`${httpUrl}/readyz/signing`)).ok
}

// They wait for timers most of the time, so they run at the same time.
describe('a node whose own signature is a quorum', { timeout: 480_000, concurrency: true }, () => {
  it('passes the signing check in the same round after a restart, unless it has lost its signing history', async (t) => {
    const env = { GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}`, GP_HTTPADDR: '127.0.0.1:0' }
    const { network } = await openAlone(t, env)
    const dataDir = await temporaryDirectory(t)
    const start = () => network.startNode('node1', { GP_DATADIR: dataDir })
    for (const run of ['first', 'second']) {
      const node = await start()
      await network.until(() => isSigning(node), `the node signs in its ${run} run`)
      await node.stop()
    }

    await rm(join(dataDir, 'node.sqlite'))
    const node = await start()
    await network.until(() => node.readiness().length === 0, 'the node is ready')
    assert.equal(await isSigning(node), false)
  })

  it('signs nothing while its disk is full, and does not start with a new data directory there', async (t) => {
    const disk = await openSmallDisk(t)
    if (disk === undefined) return
    const { directory } = disk
    const { network } = await openAlone(t, { GP_FETCHPRICEINTERVAL: '1' })
    const dataDir = join(directory, 'node1')
    const node = await network.startNode('node1', { GP_DATADIR: dataDir })
    network.expectErrors(node)
    const countLogged = (level: 'info' | 'error', beginning: string): number =>
      node.logger.at(level).filter((line) => line.startsWith(beginning)).length
    await network.waitForCommits([node], 1)
    assert.deepEqual(node.readiness(), [])

    disk.fill()
    const full = `the disk at ${directory} is full: free some space on it, because it contains GP_DATADIR (${dataDir})`
    await network.until(() => node.readiness().includes(toSentence(full)), 'the node is not ready')
    const skipped = 'not proposed: failed to write to GP_DATADIR'
    await network.until(() => countLogged('info', skipped) >= 2, 'two rounds are skipped')
    assert.equal(countLogged('error', 'cannot sign: failed to write to GP_DATADIR; '), 1)
    assert.equal(countLogged('error', full), 1)
    await assert.rejects(network.startNode('node2', { GP_DATADIR: join(directory, 'new') }), {
      name: 'NodeDiskError',
      code: 'full',
    })

    const before = node.committed()
    disk.free()
    await network.until(() => node.readiness().length === 0, 'the node is ready again')
    await network.waitForCommits([node], before + 1)
    assert.equal(countLogged('info', 'signing has resumed: '), 1)
  })

  it('is unhealthy after it has been removed from the signers, unlike an observer', async (t) => {
    const { network } = await openAlone(t, { GP_HTTPADDR: '127.0.0.1:0' })
    const signer = await network.startNode('node1')
    await network.until(() => countProposals(signer) > 0, 'it proposes')
    await signer.stop()

    const otherSigners = { GP_SIGNERS: alice.address }
    assert.deepEqual(await getHealthCodes(await network.startNode('node1', otherSigners)), ['removed'])
    assert.deepEqual(await getHealthCodes(await network.startNode('observer', otherSigners)), [])
  })

  it('logs a wrong database password immediately, and retries', async (t) => {
    const { database, network } = await openAlone(t, {})
    const url = new URL(database.url)
    url.password = 'not-the-password'
    const node = await network.startNode('node1', { GP_DATABASEURL: url.href })
    const expected = /Cannot log in to Postgres at .+: .+\. Check the user and password in GP_DATABASEURL/
    await network.until(() => node.line('warn', expected) ?? false, 'the node logs the reason')
    const countRetries = (): number => node.counters.count('gp_table_failures_total', { code: 'wrong-password' })
    await network.until(() => countRetries() >= 2, 'the node retries')
    assert.ok(!node.logger.lines.some(({ message }) => message.includes('not-the-password')))
  })
})
