// The campaigns check progress after all faults have ended. These tests check it while one node of a shared database stays faulty.

import assert from 'node:assert/strict'
import process from 'node:process'
import { describe, it } from 'node:test'
import type { Machine } from '../../simulation/machine/machine.ts'
import { getSimulatedKeys } from '../../simulation/scenario.ts'
import { HOUR_MS, MINUTE_MS } from '../../src/lib/time.ts'
import { createSignerSet } from '../../src/protocol/signer-set.ts'
import { signDays } from '../helpers/core/cursor-network-days.ts'
import { CursorNetwork } from '../helpers/core/cursor-network.ts'

const SEEDS = Number(process.env['FINALITY_SEEDS'] ?? 1)
const [SIGNER, OBSERVER, BOOTSTRAP] = [3, 4, 5]
/** In seconds after the start of a default round, plus a comparison whose request to the sick node times out. */
const LONG_DEADLINE = 1_290 + 15

type Fault = (network: CursorNetwork, machine: Machine) => unknown

const cutLinks =
  (isCut: (from: number, to: number, sick: number) => boolean): Fault =>
  ({ world }, { index }) => {
    world.network.faults.isPartitioned = (from, to) => isCut(from, to, index)
  }

const shiftClock =
  (ms: number): Fault =>
  (_, { clock }) =>
    clock.jump(ms)

const restartEvery = (seconds: number): Fault =>
  function restart(network, machine) {
    machine.kill()
    machine.start()
    network.world.scheduler.after(seconds * 1_000_000, () => restart(network, machine))
  }

const neverAgree: Fault = (network, machine) => {
  machine.kill()
  machine.database.reportFinality(machine.key.address, undefined)
  network.world.scheduler.after(60_000_000, () => neverAgree(network, machine))
}

/** Its reports are then passive. */
const restartWithoutSource: Fault = (_, machine) => {
  machine.sourceState.isDown = true
  machine.kill()
  machine.start()
}

const isolate = cutLinks((from, to, sick) => from === sick || to === sick)

/** Each fault, with the seconds within which the round in which it begins is final, and then each later round. */
const FAULTS: Record<string, readonly [Fault, first: number, later: number]> = {
  'is dead': [(_, machine) => machine.kill(), 100, 40],
  'has no peers': [isolate, 100, 45],
  'can only send': [cutLinks((_, to, sick) => to === sick), 100, 45],
  'can only receive': [cutLinks((from, _, sick) => from === sick), 100, 45],
  'reaches only the bootstrap node': [
    cutLinks((from, to, sick) => [from, to].includes(sick) && ![from, to].includes(BOOTSTRAP)),
    100,
    45,
  ],
  // Its late signatures still count, and restart the quiet period.
  'is 30 seconds behind': [shiftClock(-30_000), 100, 70],
  'is 2 minutes behind': [shiftClock(-2 * MINUTE_MS), 100, 45],
  'is 2 minutes ahead': [shiftClock(2 * MINUTE_MS), 100, 45],
  'is 2 hours behind': [shiftClock(-2 * HOUR_MS), 100, 45],
  'is 2 hours ahead': [shiftClock(2 * HOUR_MS), 100, 45],
  'has no database': [(_, { database, index }) => database.cutOffWriters.add(index), 100, 40],
  'has no source': [(_, { sourceState }) => (sourceState.isDown = true), 100, 40],
  'has restarted without a source': [restartWithoutSource, 100, 40],
  'has a wrong price': [(_, { sourceState }) => (sourceState.priceFactor = 1.1), 40, 40],
  'has a full disk': [(_, machine) => (machine.isDiskFull = true), 100, 40],
  'has a failing key': [(_, machine) => (machine.isRemoteKeyDown = true), 100, 40],
  'restarts every 70 seconds': [restartEvery(70), 100, 100],
  'reports, but never agrees, as in a crash loop': [neverAgree, LONG_DEADLINE, LONG_DEADLINE],
}

/** Starts four signers, an observer and a bootstrap node. A day ends as round 1 begins. */
async function startNetwork(seed = 1) {
  const entries = getSimulatedKeys(4).map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
  const settings = { pairs: ['ETH-USD'], signers: createSignerSet(entries) }
  const network = new CursorNetwork({ seed, nodes: 6, bootstrapIndex: BOOTSTRAP, tables: 'shared', settings })
  const days = signDays(network)
  for (const machine of network.machines) {
    machine.remoteKeyLatencyMs = 10
    machine.start()
  }
  await network.runUntil({ round: 1, seconds: -5 })
  return { network, days }
}

for (const [role, index] of Object.entries({ 'a signer': SIGNER, 'an observer': OBSERVER })) {
  describe(`rounds become final in time, and the day is signed, while ${role}`, () => {
    for (const [name, [begin, firstBound, laterBound]] of Object.entries(FAULTS)) {
      it(name, async (t) => {
        for (let seed = 1; seed <= SEEDS; seed++) {
          const { network, days } = await startNetwork(seed)
          begin(network, network.getMachine(index))

          const times: number[] = []
          for (const round of [1, 2, 3]) {
            times.push(await network.runUntilFinal({ round }))
            assert.ok(network.countRows({ node: 0, round }) > 0)
          }
          const [first = Infinity, ...later] = times
          const summary = `seed ${seed}: final after ${times.join(', ')} s`
          t.diagnostic(summary)
          assert.ok(first <= firstBound && Math.max(...later) <= laterBound, summary)

          for (let minutes = 0; days.getRecordedDays().length === 0 && minutes < 40; minutes++) {
            await network.runUntil({ round: 3, seconds: (times.at(-1) ?? 0) + minutes * 60 })
          }
          assert.equal(days.getRecordedDays().length, 1)
          assert.deepEqual(network.lateRows, [])
        }
      })
    }
  })
}

it('a signer that is 2 hours ahead does not hold up a round in which proposals are left out', async () => {
  const { network } = await startNetwork()
  network.getMachine(1).sourceState.priceFactor = 1.003
  network.getMachine(2).sourceState.priceFactor = 1.006
  network.getMachine(SIGNER).clock.jump(2 * HOUR_MS)
  await network.runUntil({ round: 1, seconds: 45 })
  assert.deepEqual([network.countRows({ node: 0, round: 1 }), network.getCursor({ node: 0 })], [1, 2])
})

it('two nodes without peers hold up the cursor until the long deadline', async () => {
  const { network } = await startNetwork()
  network.world.network.faults.isPartitioned = (...link) => link.includes(SIGNER) || link.includes(OBSERVER)
  const seconds = await network.runUntilFinal({ round: 1 })
  assert.ok(seconds <= LONG_DEADLINE, `final after ${seconds} s`)
})

it('nothing becomes final while no node has peers', async () => {
  const { network } = await startNetwork()
  isolate(network, network.getMachine(SIGNER))
  await network.runUntil({ round: 1, seconds: 60 })
  network.world.network.faults.isPartitioned = () => true
  await network.runUntil({ round: 6 })
  assert.equal(network.getCursor({ node: 0 }), 2)
})

describe('while a change is incomplete', () => {
  it('prices and days continue without one paused signer, which signs no price', async () => {
    const { network, days } = await startNetwork()
    const paused = network.getMachine(SIGNER)
    paused.incompleteChangeStart = network.firstRound + 1
    await network.runUntil({ round: 3, seconds: 100 })

    const signedRounds = Array.from(paused.disk.image.signed.values(), ({ statement }) => statement.round)
    assert.equal(Math.max(...signedRounds), network.firstRound)
    assert.deepEqual(
      [
        network.countRows({ node: 0, round: 1 }),
        network.countRows({ node: 0, round: 2 }),
        days.getRecordedDays().length,
      ],
      [3, 3, 1],
    )
  })

  it('two paused signers cost rounds and delay the day, until the change is complete', async () => {
    const { network, days } = await startNetwork()
    const paused = [network.getMachine(0), network.getMachine(1)]
    for (const machine of paused) machine.incompleteChangeStart = network.firstRound + 1
    await network.runUntil({ round: 4, seconds: -5 })
    assert.deepEqual(
      [
        network.countRows({ node: 0, round: 1 }),
        network.countRows({ node: 0, round: 2 }),
        days.getRecordedDays().length,
      ],
      [0, 0, 0],
    )

    for (const machine of paused) machine.incompleteChangeStart = Infinity
    await network.runUntil({ round: 5 })
    assert.deepEqual(
      [network.countRows({ node: 0, round: 4 }), days.getRecordedDays().length, network.lateRows],
      [4, 1, []],
    )
  })
})
