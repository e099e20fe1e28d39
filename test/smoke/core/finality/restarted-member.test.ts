import assert from 'node:assert/strict'
import { it } from 'node:test'
import { HOUR_MS } from '../../../../src/lib/time.ts'
import { CursorNetwork } from '../../../helpers/core/cursor-network.ts'
import { round } from '../../../helpers/protocol/statements.ts'

const MEMBER = 3

/** The member co-signs in round 1 but can't deliver its signatures, and then restarts without peers. */
async function restartAfterCoSigning(priceFactors: readonly number[], aheadMs = 0) {
  const network = new CursorNetwork({ tables: 'shared', settings: { pairs: ['ETH-USD'] } })
  network.start(0, 1, 2, MEMBER)
  await network.runUntil({ round: 1, seconds: -5 })
  for (const [index, factor] of priceFactors.entries()) network.getMachine(index).sourceState.priceFactor = factor

  const member = network.getMachine(MEMBER)
  const { faults } = network.world.network
  const engine = member.process?.engine ?? assert.fail()
  const handle = engine.handle.bind(engine)
  let hasCoSigned = false
  engine.handle = (event, now) => {
    hasCoSigned ||= event.kind === 'signed' && event.signer !== event.statement.proposer
    return handle(event, now)
  }
  faults.isPartitioned = (from, to) => from === MEMBER || (to === MEMBER && hasCoSigned)
  await network.runUntil({ round: 1, seconds: 20 })

  const firstSync = Promise.withResolvers<void>()
  member.kill()
  member.clock.jump(aheadMs)
  member.waitForSettings = async ({ writer }) => {
    // A real node runs this query for its signed days, which triggers its first finality report.
    await writer.countMissing({ from: round(network.firstRound - 1), before: round(network.firstRound) })
    await firstSync.promise
  }
  member.start()

  function reconnect(): void {
    member.clock.jump(-aheadMs)
    faults.isPartitioned = () => false
    firstSync.resolve()
  }
  return { network, reconnect }
}

it('a member that restarts without peers abstains if its signatures are not needed', async () => {
  const { network } = await restartAfterCoSigning([1, 1, 1])
  await network.runUntil({ round: 2, seconds: 45 })
  assert.equal(network.getCursor({ node: 0 }), 3)
})

it('a member that restarts without peers keeps a round open while a row waits on its disk', async () => {
  const { network } = await restartAfterCoSigning([1, 1, 1])
  network.addWaitingRow({ node: MEMBER, round: 1 })
  await network.runUntil({ round: 1, seconds: 300 })
  assert.equal(network.getCursor({ node: 0 }), 1)
})

for (const [condition, aheadMs] of Object.entries({ 'without peers': 0, 'two hours ahead': 2 * HOUR_MS })) {
  it(`a member that restarts ${condition} keeps a round open while a signature on its disk can complete a row`, async () => {
    // The third signer's price is within the allowed deviation of only one other proposal.
    const { network, reconnect } = await restartAfterCoSigning([1.0008, 1, 1.0105], aheadMs)
    await network.runUntil({ round: 1, seconds: 300 })
    assert.deepEqual([network.countRows({ node: 0, round: 1 }), network.getCursor({ node: 0 })], [1, 1])

    reconnect()
    await network.runUntil({ round: 1, seconds: 450 })
    assert.deepEqual(
      [network.countRows({ node: 0, round: 1 }), network.getCursor({ node: 0 }), network.lateRows],
      [2, 2, []],
    )
  })
}
