import assert from 'node:assert/strict'
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { validateEquivocation } from '../../../src/core/consensus/equivocation.ts'
import {
  getEvidenceDirectory,
  listEvidenceFiles,
  parseEvidence,
  readEvidenceFile,
} from '../../../src/db/disk/evidence.ts'
import { type Clock, systemClock } from '../../../src/lib/clock.ts'
import { chooseLongRoundLength } from '../../helpers/cluster/round-length.ts'
import { NodeNetwork, type ObservedNode } from '../../helpers/cluster/running-node.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { testCurve } from '../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

function countProposals({ counters }: ObservedNode): number {
  return counters.count('gp_statements_proposed_total', { pair: 'ETH-USD' })
}

describe('a node that must not sign', { concurrency: true }, () => {
  it('stops if it is the later copy of a single node, and saves the evidence', async (t) => {
    const { url: databaseUrl } = await createTestDatabase(t)
    const [originalDir, copyDir] = [await temporaryDirectory(t), await temporaryDirectory(t)]
    const env = { GP_MINIMUMSIGNERCOUNT: '1', GP_QUIETPERIOD: '0.1', GP_FETCHPRICEINTERVAL: '3' }
    const network = await NodeNetwork.open(t, { databaseUrl, signers: 0, env })
    const original = await network.startNode('original', { GP_DATADIR: originalDir })
    await network.waitForCommits([original], 1)

    for (const file of ['signing-key.json', 'signing-key.password'])
      await cp(join(originalDir, file), join(copyDir, file))
    const otherSource = await network.addPriceServer()
    otherSource.setPrice('ETH-USD', '3022')
    const copy = await network.startNode('copy', { GP_DATADIR: copyDir, GP_PRICEURL: otherSource.url })
    for (const node of [original, copy]) network.expectErrors(node)

    const directory = getEvidenceDirectory(copyDir)
    const name = await network.until(
      async () => (await listEvidenceFiles(directory))[0] ?? false,
      'there is evidence',
      180_000,
    )
    const proof = parseEvidence(readEvidenceFile(join(directory, name)) ?? '')
    assert.equal(validateEquivocation(testCurve, proof), undefined)
    // The first shared round may begin too soon after the copy's start to prove that the original is still running.
    await network.until(() => /another process/.test(copy.readiness().join()), 'the copy has stopped', 180_000)

    await network.waitForCommits([original], original.committed() + 1)
    const proposalCount = countProposals(copy)
    await network.waitForCommits([original], original.committed() + 2)
    assert.equal(countProposals(copy), proposalCount)
    assert.deepEqual(original.readiness(), [])
    t.diagnostic(`the copy signed ${proposalCount} rounds`)
  })

  for (const isFinal of [true, false]) {
    it(`${isFinal ? 'adds no price to a final' : 'still proposes in an open'} round after its key was replaced`, async (t) => {
      const database = await createTestDatabase(t)
      const seconds = chooseLongRoundLength()
      const env = { GP_MINIMUMSIGNERCOUNT: '1', GP_QUIETPERIOD: '0.1', GP_FETCHPRICEINTERVAL: `${seconds}` }
      const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 2, env })
      const lost = await network.startNode('node1', { GP_SIGNERS: network.getSigner('node1') })
      await network.waitForCommits([lost], 1)
      await lost.stop()
      // The node itself would take more than two minutes to make the round final.
      const endOfRound = `(SELECT to_timestamp((max(round) + 1) * ${seconds}) FROM prices)`
      if (isFinal) await database.query(`UPDATE signer_quiet_periods SET final_until = ${endOfRound}`)

      const node = await network.startNode('node2', {
        GP_SIGNERS: network.getSigner('node2'),
        GP_HTTPADDR: '127.0.0.1:0',
      })
      network.expectErrors(node)
      await network.until(async () => (await fetch(`${node.httpUrl}/readyz/signing`)).ok, 'it has fetched a price')
      assert.equal(countProposals(node), isFinal ? 0 : 1)
    })
  }

  it('proposes nothing if it restarts with its clock ahead', async (t) => {
    const { url: databaseUrl } = await createTestDatabase(t)
    let aheadMs = 0
    const clock: Clock = { ...systemClock, now: () => ({ ...systemClock.now(), wallMs: Date.now() + aheadMs }) }
    const clocks = new Map([['node3', clock]])
    const network = await NodeNetwork.open(t, { databaseUrl, signers: 3, clocks, env: { GP_FETCHPRICEINTERVAL: '10' } })
    await network.startBootstrap()
    await network.startNodes('node1', 'node2')
    const firstRun = await network.startNode('node3')
    await network.waitForCommits([firstRun], 4)
    await firstRun.stop()

    aheadMs = 300_000
    const node = await network.startNode('node3')
    await network.until(() => node.line('info', /^not proposed/) ?? countProposals(node) > 0, 'it has fetched a price')
    assert.equal(countProposals(node), 0)
    assert.equal(node.counters.count('gp_clock_warnings_total'), 1)
  })
})
