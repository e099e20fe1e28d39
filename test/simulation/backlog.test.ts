// Database outages that are so long that most rows wait only on the nodes' disks.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { NodeProcess } from '../../simulation/machine/node-process.ts'
import { MAX_SCHEDULED_ROWS } from '../../src/core/write/backlog.ts'
import { CursorNetwork } from '../helpers/core/cursor-network.ts'

const PAIRS = ['USD', 'EUR', 'GBP', 'JPY', 'CHF', 'CAD', 'AUD', 'BRL'].map((quote) => `ETH-${quote}`)
const ROWS_PER_ROUND = 4 * PAIRS.length
const OUTAGE_ROUNDS = 70

for (const [tables, restarted] of [
  ['shared', []],
  ['shared', [0, 1, 2, 3]],
  ['own', [0, 1]],
] as const) {
  it(`no round is final before its rows are written, with ${tables} tables and ${restarted.length} restarts`, async () => {
    const network = new CursorNetwork({ tables, intervalMs: 60_000, settings: { pairs: PAIRS } })
    const processes = new Map<number, NodeProcess>()
    network.onJoined = (process) => processes.set(process.machine.index, process)
    network.start(0, 1, 2, 3)
    await network.runUntil({ round: 1, seconds: 50 })

    for (const database of network.databases) database.isUp = false
    await network.runUntil({ round: OUTAGE_ROUNDS, seconds: 50 })
    network.kill(...restarted)
    network.start(...restarted)
    await network.runUntil({ round: OUTAGE_ROUNDS + 1, seconds: 10 })
    const waitingIds = [...network.getMachine(0).disk.image.outbox.keys()]
    assert.ok(waitingIds.length > 2 * MAX_SCHEDULED_ROWS, `only ${waitingIds.length} rows are waiting`)
    for (const { engine } of processes.values()) {
      const pooledIds = [...(engine ?? assert.fail()).pool.getIds()]
      assert.ok(pooledIds.length <= MAX_SCHEDULED_ROWS + 3 * ROWS_PER_ROUND, `${pooledIds.length} statements`)
    }

    // Slow writes give the nodes many opportunities to report a round too early.
    for (const database of network.databases) Object.assign(database, { isUp: true, maxExtraLatencyMs: 3_000 })
    await network.runUntil({ round: OUTAGE_ROUNDS + 10, seconds: 55 })
    assert.deepEqual(network.lateRows, [])
    for (const { index, database } of network.machines) {
      assert.ok(waitingIds.every((id) => database.contains(id)))
      assert.ok(network.countRows({ node: index, round: OUTAGE_ROUNDS + 2 }) > 0)
      assert.ok(network.getCursor({ node: index }) > OUTAGE_ROUNDS + 5)
    }
  })
}
