// Outages that overlap the start of a default round, during which signers hold their proposals.

import assert from 'node:assert/strict'
import process from 'node:process'
import { it } from 'node:test'
import { createRandomStreams, drawOne } from '../../simulation/runtime/random-streams.ts'
import { CursorNetwork } from '../helpers/core/cursor-network.ts'

const SEEDS = Number(process.env['OUTAGE_SEEDS'] ?? 40)
const [MIN_OUTAGE, MAX_OUTAGE, LATEST_END] = [20, 540, 480]

const cutAll = () => true
const splitInHalves = (from: number, to: number) => from % 2 !== to % 2

async function startNetwork(options: ConstructorParameters<typeof CursorNetwork>[0]) {
  const network = new CursorNetwork({ ...options, settings: { pairs: ['ETH-USD'] } })
  for (const machine of network.machines) machine.start()
  await network.runUntil({ round: 0, seconds: 50 })
  return network
}

/** The times are in seconds after the start of round 1. */
async function runOutage(network: CursorNetwork, isCut: typeof splitInHalves, [from, until]: [number, number]) {
  await network.runUntil({ round: 1, seconds: from })
  const endOutage = network.world.network.startOutage(isCut)
  await network.runUntil({ round: 1, seconds: until })
  endOutage()
}

it('random outages that leave two minutes of a round cost at most a tenth of those rounds', async (t) => {
  const lost: string[] = []
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = createRandomStreams(seed)('outage')
    const duration = MIN_OUTAGE * (MAX_OUTAGE / MIN_OUTAGE) ** random()
    const until = random() * Math.min(duration, LATEST_END)
    const network = await startNetwork({ seed })
    await runOutage(network, drawOne(random, [cutAll, splitInHalves]), [until - duration, until])
    await network.runUntil({ round: 2, seconds: 100 })
    if (network.countRows({ node: 0, round: 1 }) === 0)
      lost.push(`${Math.round(until - duration)} to ${Math.round(until)} s`)
    assert.deepEqual([network.getCursor({ node: 0 }), network.lateRows], [3, []], `seed ${seed}`)
  }
  t.diagnostic(`${lost.length} of ${SEEDS} lost: ${lost.join(', ')}`)
  assert.ok(lost.length <= SEEDS / 10)
})

it('a price is written within 40 seconds of the end of an outage', async () => {
  for (const isCut of [cutAll, splitInHalves]) {
    for (const until of [5, 30, 42, 44, 50, 70, 300, 530, 560]) {
      const network = await startNetwork({ seed: until })
      await runOutage(network, isCut, [-60, until])
      const seconds = await network.runUntilPriced({ round: 1 })
      assert.ok(seconds <= until + 40, `${isCut.name} until ${until} s: written after ${seconds} s`)
    }
  }
})

it('a cluster whose machine wakes up signs a price in that round', async () => {
  const lostSeeds: number[] = []
  for (let seed = 1; seed <= SEEDS / 4; seed++) {
    const random = createRandomStreams(seed)('sleep')
    const [sleepsAt, wakesAt, round] = [60 + 500 * random(), LATEST_END * random(), drawOne(random, [1, 2, 50])]
    const network = await startNetwork({ seed })
    await network.runUntil({ round: 0, seconds: sleepsAt })
    // The monotonic clock stands still during sleep, so the nodes only see the wall clock jump.
    for (const { clock } of network.machines) clock.jump((round * 600 + wakesAt - sleepsAt) * 1_000)
    await network.runUntil({ round: 0, seconds: sleepsAt + 120 })
    if (network.countRows({ node: 0, round }) === 0) lostSeeds.push(seed)
  }
  assert.deepEqual(lostSeeds, [])
})

for (const [quorum, nodes] of [
  [2, 4],
  [3, 6],
  [3, 4],
  [3, 5],
] as const) {
  it(`signers that return add no row to a final round, with a quorum of ${quorum} of ${nodes}`, async () => {
    const network = await startNetwork({ nodes, quorum, tables: 'shared' })
    const isAway = (index: number) => index >= quorum
    for (const { index, database } of network.machines) if (isAway(index)) database.cutOffWriters.add(index)
    await runOutage(network, (from, to) => isAway(from) || isAway(to), [-100, 300])
    // The round waits if the absent signers could have a quorum of their own.
    assert.equal(network.getCursor({ node: 0 }), nodes - quorum >= quorum ? 1 : 2)

    // They reach each other first.
    network.getMachine(0).database.cutOffWriters.clear()
    await runOutage(network, (from, to) => isAway(from) !== isAway(to), [300, 360])
    await network.runUntil({ round: 2, seconds: 100 })
    assert.deepEqual(network.lateRows, [])
  })
}

it('one dishonest signer of five adds no row to a final round with two signers that return', async () => {
  const network = await startNetwork({ nodes: 5, quorum: 3, tables: 'own' })
  // Only the proposal of signer 2 gets a quorum, so it co-signs nothing.
  network.getMachine(0).sourceState.priceFactor = 0.996
  network.getMachine(1).sourceState.priceFactor = 1.004
  await runOutage(network, (from, to) => from > 2 || to > 2, [-100, 300])
  assert.deepEqual([network.getCursor({ node: 0 }), network.countRows({ node: 0, round: 1 })], [2, 1])

  // It breaks its promise to sign nothing more, and is the first to meet the other two.
  network.kill(2)
  network.getMachine(2).disk.image.closedRounds.clear()
  network.start(2)
  await runOutage(network, (from, to) => from < 2 || to < 2, [300, 400])
  await network.runUntil({ round: 1, seconds: 500 })
  assert.deepEqual(network.lateRows, [])
})
