// One of three honest signers starts with its clock ahead, while the liar holds the fourth key.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SimulatedDatabase } from '../../simulation/database/database.ts'
import { Liar } from '../../simulation/liar/liar.ts'
import { Machine } from '../../simulation/machine/machine.ts'
import type { ProcessObserver } from '../../simulation/machine/node-process.ts'
import { createScenario, getSimulatedKey } from '../../simulation/scenario.ts'
import { createWorld } from '../../simulation/world.ts'

const SEEDS = [1, 2, 3]
const LIAR_INDEX = 3

interface Start {
  readonly aheadMs: number
  /** After a restart, the node knows the other signers' peer ids. */
  readonly isRestart: boolean
}

/** Returns whether the node has proposed while its clock was ahead, and after the clock was corrected. */
async function simulateStart(seed: number, { aheadMs, isRestart }: Start) {
  const drawn = createScenario({ seed, nodes: 4, quorum: 3, maximumSigners: 16, rounds: 4, faults: ['dishonest'] })
  const world = createWorld({ ...drawn, settings: { ...drawn.settings, pairs: ['ETH-USD'], intervalMs: 30_000 } })
  let proposalCount = 0
  const observer: ProcessObserver = {
    onEvent(_process, event) {
      if (event.kind !== 'signed' || event.signer !== victim.key.address) return
      if (event.statement.proposer === event.signer) proposalCount += 1
    },
    onInternalError: (_process, message, cause) => assert.fail(new Error(message, { cause })),
    onPublish() {},
    onStored() {},
    onWrite() {},
    onStatus() {},
    onDisconnect() {},
    onExit() {},
  }
  const database = new SimulatedDatabase(() => undefined)

  function createMachine(index: number): Machine {
    const hardware = { aheadMs: 0, rate: 1, syncsWrites: true, losesSigningHistory: false }
    return new Machine({ world, observer }, { ...hardware, index, key: getSimulatedKey(index), database })
  }

  async function proposesWithin(durationMs: number): Promise<boolean> {
    proposalCount = 0
    await world.scheduler.run(world.scheduler.nowUs + durationMs * 1_000)
    return proposalCount > 0
  }

  const victim = createMachine(0)
  for (const index of [1, 2]) createMachine(index).start()
  new Liar(world, { index: LIAR_INDEX, key: getSimulatedKey(LIAR_INDEX), untilUs: Infinity }).start()
  if (isRestart) victim.start()
  await world.scheduler.run(20_000_000)

  victim.kill()
  victim.clock.jump(aheadMs)
  victim.start()
  const whileAhead = await proposesWithin(35_000)
  victim.clock.jump(-aheadMs)
  return { whileAhead, afterCorrection: await proposesWithin(35_000) }
}

describe('a signer whose clock is ahead', () => {
  for (const isRestart of [true, false]) {
    for (const aheadMs of [120_000, 3_600_000]) {
      it(`proposes nothing after a ${isRestart ? 'restart' : 'first start'} with an offset of ${aheadMs} ms`, async () => {
        for (const seed of SEEDS) {
          const proposals = await simulateStart(seed, { aheadMs, isRestart })
          assert.deepEqual(proposals, { whileAhead: false, afterCorrection: true }, `seed ${seed}`)
        }
      })
    }
  }
})
