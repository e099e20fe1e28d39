import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { SignedStatus } from '../../../../src/protocol/status.ts'
import { openDatabase } from '../../../helpers/core/finality-database.ts'
import { type TestSigner, alice, bob, carol, round, testSigner } from '../../../helpers/protocol/statements.ts'

/** Alice has found round 98 complete. Bob has no peers, and she is waiting for him. */
async function start(t: TestContext) {
  const setup = await openDatabase(t)
  async function startWithoutPeers(signer: TestSigner) {
    const node = await setup.startNode(signer)
    node.state.areSettingsConfirmed = false
    return node
  }
  const [healthy, sick] = [await setup.startNode(alice), await startWithoutPeers(bob)]
  await setup.write(98)
  for (const node of [healthy, sick]) await node.report()

  /** Gives the nodes plenty of time to abstain, and returns the cursor. */
  async function waitForAbstention(nodes = [sick]): Promise<number> {
    for (let step = 0; step < 3; step++) for (const node of nodes) await node.advance(60_000)
    return setup.readFirstOpenRound()
  }
  const expireReport = (time: string) =>
    setup.database.query(`UPDATE signer_quiet_periods SET reported_time = ${time} WHERE signer = $1`, [alice.address])
  return { ...setup, healthy, sick, startWithoutPeers, waitForAbstention, expireReport }
}

describe('a node that shares a database, and has no peers,', () => {
  it('lets a round become final that the others have reported, and no later one', async (t) => {
    const { write, readFirstOpenRound, waitForAbstention } = await start(t)
    await write(99)
    assert.deepEqual([await readFirstOpenRound(), await waitForAbstention()], [98, 99])
  })

  it('abstains before it has begun to write, unless a row on its disk is missing from the table', async (t) => {
    const { sick, createRow, waitForAbstention } = await start(t)
    sick.state.firstUnwrittenRound = 0
    const cursors = []
    for (const proposer of [testSigner(5), alice]) {
      sick.state.unrestoredRows = [{ id: createRow(98, proposer).attestation.id, round: round(98) }]
      cursors.push(await waitForAbstention())
    }
    assert.deepEqual(cursors, [98, 99])
  })

  it('holds up the cursor if it has seen other settings, until its own have been confirmed', async (t) => {
    const { healthy, sick, write, waitForAbstention } = await start(t)
    sick.state.hasOtherSettings = true
    sick.reporter.handle({ kind: 'status', listed: true, signed: {} as SignedStatus })
    sick.state.hasOtherSettings = false
    assert.equal(await waitForAbstention([sick, healthy]), 98)
    assert.deepEqual(
      healthy.logger.lines.map(({ facts }) => facts['nodes']),
      [bob.address],
    )

    sick.state.areSettingsConfirmed = true
    await sick.report()
    sick.state.areSettingsConfirmed = false
    await write(99)
    await healthy.report()
    assert.equal(await waitForAbstention(), 100)
  })

  it('finds an unexpected row in a round that is in the future on its clock', async (t) => {
    const { database, intervalMs, healthy, startNode, write, waitForAbstention } = await start(t)
    await database.query('DELETE FROM signer_quiet_periods WHERE signer = $1', [bob.address])
    const observer = await startNode(testSigner(6))
    observer.state.areSettingsConfirmed = false
    observer.clock.jumpWall(-3 * intervalMs)
    await write(99)
    await healthy.report()
    await write(99, [testSigner(5)])
    await observer.report()
    assert.equal(await waitForAbstention([observer]), 99)
  })

  it("doesn't keep a withdrawn report alive together with another such node", async (t) => {
    const { healthy, sick, startWithoutPeers, waitForAbstention, expireReport } = await start(t)
    const other = await startWithoutPeers(carol)
    await other.report()
    healthy.state.areSettingsConfirmed = false
    await healthy.report()
    assert.equal(await waitForAbstention([sick, other, healthy]), 98)
    await expireReport("now() - interval '1 hour'")
    assert.equal(await waitForAbstention([sick, other]), 98)
  })

  it("relies neither on a stopped node nor on the database's clock", async (t) => {
    const { stopAt, waitForAbstention, expireReport } = await start(t)
    for (const time of ['NULL', "now() - interval '1 hour'"]) {
      await expireReport(time)
      assert.equal(await waitForAbstention(), 98)
    }
    await stopAt(90)
    await expireReport('NULL')
    assert.equal(await waitForAbstention(), 90)
  })

  it("doesn't abstain on another server than the one that it has checked", async (t) => {
    const { sick, waitForAbstention } = await start(t)
    sick.state.server = '0x01'
    assert.equal(await waitForAbstention(), 98)
  })
})

it('a node that has found a round complete overrules another at the long deadline', async (t) => {
  const { write, startNode, stopAt, readFirstOpenRound } = await openDatabase(t)
  const [healthy, objector] = [await startNode(alice), await startNode(bob, {}, [round(97)])]
  await stopAt(97)
  for (const number of [97, 98, 99]) await write(number)
  const comparison = { startedAtMs: 0, historyBefore: round(98), pendingFrom: round(98) }
  healthy.state.compare = async () => [comparison, comparison]
  for (const node of [objector, healthy, healthy]) await node.report()
  assert.equal(await readFirstOpenRound(), 98)
})
