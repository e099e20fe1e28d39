import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvariantChecker } from '../../simulation/checks/invariant-checker.ts'
import { SimulatedDatabase } from '../../simulation/database/database.ts'
import { Machine } from '../../simulation/machine/machine.ts'
import { SIMULATION_START_MS } from '../../simulation/runtime/process-clock.ts'
import { createScenario } from '../../simulation/scenario.ts'
import { createWorld } from '../../simulation/world.ts'
import { getRoundAt } from '../../src/protocol/statement.ts'

const INTERVAL_MS = 120_000
const ROUNDS = 12
/** With this seed, one node sees a sharp move before the others in several rounds. */
const SEED = 4

describe('three of four signers whose caches show a sharp move at different times', () => {
  it('sign a price in every round, and log no missed quorum', async () => {
    const drawn = createScenario({ seed: SEED, nodes: 4, quorum: 3, rounds: ROUNDS, faults: ['cache'] })
    const settings = { ...drawn.settings, pairs: ['ETH-USD'], intervalMs: INTERVAL_MS }
    const lines: string[] = []
    const world = createWorld({ ...drawn, settings }, { write: (line) => lines.push(line) })
    const checker = new InvariantChecker(world)
    const database = new SimulatedDatabase((row, table, writer) => checker.onRow(row, table, writer))
    for (const [index, key] of drawn.keys.slice(0, 3).entries()) {
      const options = { index, key, database, aheadMs: 0, rate: 1, syncsWrites: true, losesSigningHistory: false }
      new Machine({ world, observer: checker }, options).start()
    }
    await world.scheduler.run((ROUNDS + 1) * INTERVAL_MS * 1_000)

    const firstRound = getRoundAt(SIMULATION_START_MS, INTERVAL_MS)
    const pricedRounds = new Set<number>()
    for (const { attestation } of database.rows.values()) pricedRounds.add(attestation.statement.round - firstRound)
    const lostRounds = Array.from({ length: ROUNDS }, (_, round) => round).filter((round) => !pricedRounds.has(round))
    assert.deepEqual(lostRounds, [])
    assert.equal(checker.violation, undefined)
    assert.ok(
      lines.some((line) => line.includes('not co-signed')),
      'the nodes disagreed at least once',
    )
    assert.ok(!lines.some((line) => line.includes('no quorum')))
  })
})
