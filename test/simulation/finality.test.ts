import assert from 'node:assert/strict'
import process from 'node:process'
import { describe, it } from 'node:test'
import { scheduleFaults } from '../../simulation/fault-plan.ts'
import { Liar } from '../../simulation/liar/liar.ts'
import { getSimulatedKey } from '../../simulation/scenario.ts'
import { createSignerSet } from '../../src/protocol/signer-set.ts'
import { CursorNetwork } from '../helpers/core/cursor-network.ts'

const SEEDS = Number(process.env['FINALITY_SEEDS'] ?? 6)
const FAULTS = ['crash', 'restart', 'table', 'partition', 'pause', 'skew', 'market', 'loss'] as const
const INTERVALS_MS = [30_000, 120_000, 300_000]
const FAULTY_ROUNDS = 12
const ROUNDS_PER_WEEK = 1_008

for (const tables of ['shared', 'own'] as const) {
  describe(`the cursor of final rounds, with ${tables} tables,`, () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      it(`skips no row in random outages, and recovers (seed ${seed})`, async () => {
        const intervalMs = INTERVALS_MS[seed % INTERVALS_MS.length] ?? assert.fail()
        const network = new CursorNetwork({ seed, tables, intervalMs, faults: FAULTS })
        network.start(0, 1, 2, 3)
        scheduleFaults(network, { fromUs: 20_000_000, untilUs: FAULTY_ROUNDS * intervalMs * 1_000 })
        await network.runUntil({ round: FAULTY_ROUNDS + 2, seconds: 300 })

        assert.deepEqual(network.avoidableLateRows, [])
        for (const { index } of network.machines) {
          assert.ok(network.getCursor({ node: index }) > FAULTY_ROUNDS)
          for (let round = 0; round <= FAULTY_ROUNDS; round++) {
            assert.equal(network.countRows({ node: index, round }), network.countRows({ node: 0, round }))
          }
        }
      })
    }

    it('passes a round within 100 s of its start if a signer has just stopped', async () => {
      const network = new CursorNetwork({ tables })
      network.start(0, 1, 2, 3)
      await network.runUntil({ round: 2, seconds: -1 })
      network.kill(3)
      await network.runUntil({ round: 2, seconds: 29 })
      assert.equal(network.getCursor({ node: 0 }), 2)
      await network.runUntil({ round: 2, seconds: 100 })
      assert.equal(network.getCursor({ node: 0 }), 3)
    })

    it('waits for a quorum after a week without nodes, and then recovers', async () => {
      const network = new CursorNetwork({ tables })
      network.start(0, 1, 2)
      await network.runUntil({ round: 2, seconds: 10 })
      network.kill(0, 1, 2)
      await network.runUntil({ round: ROUNDS_PER_WEEK - 1 })
      network.start(0, 3)
      await network.runUntil({ round: ROUNDS_PER_WEEK, seconds: -60 })
      assert.equal(network.getCursor({ node: 0 }), 2)

      network.start(1)
      await network.runUntil({ round: ROUNDS_PER_WEEK + 1, seconds: 180 })
      assert.equal(network.getCursor({ node: 3 }), ROUNDS_PER_WEEK + 2)
      assert.deepEqual(network.lateRows, [])
    })

    it("waits for rows that are only on the other nodes' disks after a database outage", async () => {
      const network = new CursorNetwork({ tables })
      network.start(0, 1, 2)
      await network.runUntil({ round: 1, seconds: -1 })
      for (const database of network.databases) database.isUp = false
      await network.runUntil({ round: 4, seconds: 300 })
      network.kill(0, 1, 2)
      for (const database of network.databases) database.isUp = true
      network.start(0, 1, 2, 3)
      await network.runUntil({ round: 5, seconds: 180 })
      assert.ok(network.getCursor({ node: 3 }) >= 4 && network.countRows({ node: 3, round: 1 }) > 0)
      assert.deepEqual(network.lateRows, [])
    })

    it('gets no late row from a signer that returns while the others restart', async () => {
      const network = new CursorNetwork({ tables })
      network.start(0, 1, 2)
      await network.runUntil({ round: 2, seconds: 200 })
      assert.equal(network.getCursor({ node: 0 }), 3)
      network.kill(0, 1, 2)
      network.start(1, 2, 3)
      await network.runUntil({ round: 3 })
      assert.deepEqual(network.lateRows, [])
    })

    it('is not held up by a liar', async () => {
      const network = new CursorNetwork({ tables, intervalMs: 60_000, faults: ['dishonest'] })
      network.start(0, 1, 2)
      new Liar(network.world, { index: 3, key: network.getMachine(3).key, untilUs: 3_600_000_000 }).start()
      await network.runUntil({ round: 10 })
      for (const index of [0, 1, 2]) assert.ok(network.getCursor({ node: index }) >= 5)
    })
  })
}

it('restarted signers add no row to a final round, even if they have kept none of its rows', async () => {
  for (let seed = 1; seed <= 4; seed++) {
    const network = new CursorNetwork({ seed, tables: 'own' })
    network.start(0, 1, 2)
    await network.runUntil({ round: 2, seconds: 200 })
    const rowCount = network.countRows({ node: 0, round: 2 })
    network.kill(0, 1, 2)
    for (const index of [1, 2]) network.getMachine(index).disk.write(({ written }) => written.clear())
    network.start(1, 2)
    await network.runUntil({ round: 2, seconds: 230 })
    network.start(3)
    await network.runUntil({ round: 3 })
    assert.deepEqual([network.countRows({ node: 1, round: 2 }), network.lateRows], [rowCount, []], `seed ${seed}`)
  }
})

it('a single node passes a round at the short deadline, and waits for its own rows after an outage', async () => {
  const network = new CursorNetwork({ nodes: 1, quorum: 1 })
  network.start(0)
  await network.runUntil({ round: 2, seconds: 160 })
  assert.equal(network.getCursor({ node: 0 }), 3)
  await network.runUntil({ round: 3, seconds: 10 })
  network.kill(0)
  await network.runUntil({ round: 9 })
  network.start(0)
  await network.runUntil({ round: 10, seconds: 160 })
  assert.deepEqual([network.getCursor({ node: 0 }), network.lateRows], [11, []])
})

it("a single node's first price is final at its short deadline, also after an outage", async () => {
  const network = new CursorNetwork({ nodes: 1, quorum: 1 })
  for (const round of [1, 5]) {
    await network.runUntil({ round })
    network.start(0)
    assert.equal(await network.runUntilFinal({ round }), 156)
    network.kill(0)
  }
  assert.deepEqual(network.lateRows, [])
})

it('an observer that has missed a round waits for its price, after the sole signer has lost its data directory', async () => {
  const [signer, observer] = [0, 1]
  const signers = createSignerSet([
    { address: getSimulatedKey(signer).address, fromRound: undefined, toRound: undefined },
  ])
  const network = new CursorNetwork({ nodes: 2, quorum: 1, tables: 'own', settings: { pairs: ['ETH-USD'], signers } })
  network.start(signer, observer)
  await network.runUntil({ round: 1, seconds: -10 })
  network.kill(observer)
  await network.runUntil({ round: 1, seconds: 300 })
  network.kill(signer)
  const { disk } = network.getMachine(signer)
  disk.eraseSigningHistory()
  disk.image.written.clear()

  await network.runUntil({ round: 2, seconds: 10 })
  network.start(signer, observer)
  await network.runUntil({ round: 3, seconds: 300 })
  assert.deepEqual(
    [network.countRows({ node: observer, round: 1 }), network.getCursor({ node: observer }), network.lateRows],
    [1, 4, []],
  )
})
