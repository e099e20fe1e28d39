import assert from 'node:assert/strict'
import { it } from 'node:test'
import { CursorNetwork } from '../../../helpers/core/cursor-network.ts'

async function startWithOutage(isCut: (from: number, to: number) => boolean) {
  const network = new CursorNetwork({ settings: { pairs: ['ETH-USD'] } })
  network.start(0, 1, 2, 3)
  await network.runUntil({ round: 0, seconds: -30 })
  return { network, endOutage: network.world.network.startOutage(isCut) }
}

it('signers that are split at the start of a round hold their proposals, and sign a price when they reconnect', async () => {
  const { network, endOutage } = await startWithOutage((from, to) => from % 2 !== to % 2)
  await network.runUntil({ round: 0, seconds: 100 })
  assert.equal(network.trace.filter((line) => line.includes('is held')).length, 4)
  endOutage()
  assert.ok((await network.runUntilPriced({ round: 0 })) <= 140)
})

it('signers that reach each other only through one of them hold nothing', async () => {
  const { network } = await startWithOutage((from, to) => from !== 0 && to !== 0)
  await network.runUntil({ round: 1, seconds: 31 })
  assert.equal(network.countRows({ node: 0, round: 1 }), 4)
})

it('a signer follows the recent proposal of its only peer', async () => {
  const { network, endOutage } = await startWithOutage((from, to) => from === 0 || to === 0)
  const hasProposed = () => network.trace.some((line) => / n0 .*: proposed /.test(line))
  network.trace.length = 0
  await network.runUntil({ round: 0, seconds: 5 })
  network.kill(2, 3)
  await network.runUntil({ round: 0, seconds: 30 })
  assert.equal(hasProposed(), false)
  endOutage()
  await network.runUntil({ round: 0, seconds: 55 })
  assert.equal(hasProposed(), true)
})
