import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Machine } from '../../../../simulation/machine/machine.ts'
import { getSimulatedKeys } from '../../../../simulation/scenario.ts'
import { MAX_CLOCK_SKEW_MS } from '../../../../src/core/consensus/timing.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { HOUR_MS } from '../../../../src/lib/time.ts'
import type { NodeBackends } from '../../../../src/node/pipeline/wiring.ts'
import { CursorNetwork } from '../../../helpers/core/cursor-network.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'

const ONE_PAIR = { pairs: ['ETH-USD'] }

/** Makes a machine start like a node whose data directory is new, but whose key is not. */
function useNewDisk(machine: Machine, backends: Partial<NodeBackends> = {}): void {
  machine.replaceBackends = ({ signingHistory }) => {
    const startedAtMs = machine.process?.clock.now().wallMs ?? assert.fail()
    return { signingHistory: { ...signingHistory, completeFromMs: startedAtMs + MAX_CLOCK_SKEW_MS }, ...backends }
  }
}

function startCopyOfFirstNode(network: CursorNetwork, index: number): void {
  useNewDisk(network.getMachine(index), { key: createLocalSigner(network.world.curve, network.getMachine(0).key) })
  network.start(index)
}

describe('a signer with a new disk', () => {
  it('signs nothing until a peer has reported what its key has signed', async () => {
    const network = new CursorNetwork({ settings: ONE_PAIR })
    const { faults } = network.world.network
    useNewDisk(network.getMachine(0))
    faults.getRequestDelayUs = () => Infinity
    network.start(0, 1, 2)
    await network.runUntil(0, 300)
    faults.getRequestDelayUs = () => 0
    assert.deepEqual(network.listSignedRounds(0), [])
    await network.runUntil(1, 10)
    assert.ok(network.listSignedRounds(0).includes(1))
  })

  it('signs the next round without a peer if it is a quorum by itself', async () => {
    const network = new CursorNetwork({ nodes: 1, quorum: 1, settings: ONE_PAIR })
    useNewDisk(network.getMachine(0))
    network.start(0)
    await network.runUntil(0, 10)
    assert.deepEqual(network.listSignedRounds(0), [0])
  })

  it('stops if a status shows that another process has its key', async () => {
    const network = new CursorNetwork({ settings: ONE_PAIR })
    network.start(0, 1, 2)
    await network.runUntil(0, -100)
    // The original signs nothing more, so only its statuses show that it is still running.
    network.getMachine(0).sourceState.isDown = true
    startCopyOfFirstNode(network, 3)
    await network.runUntil(1, 30)
    assert.deepEqual(network.listSignedRounds(3), [])
  })
})

it('a signer that is restored from an old backup makes no second proposal in the current round', async () => {
  const network = new CursorNetwork({ settings: ONE_PAIR })
  const { disk } = network.getMachine(0)
  network.start(0, 1, 2, 3)
  await network.runUntil(0, 5)
  network.kill(0)
  disk.eraseSigningHistory()
  disk.image.outbox.clear()
  // The peers' clocks arrive after two seconds, and their pending statements later.
  network.world.network.faults.getRequestDelayUs = () => 1_000_000
  network.start(0)
  await network.runUntil(0, 60)
  assert.deepEqual(network.listSignedRounds(0), [])
})

it('a signer that starts with its clock ahead signs nothing', async () => {
  const network = new CursorNetwork({ settings: ONE_PAIR })
  network.start(1, 2, 3)
  await network.runUntil(0, -100)
  network.getMachine(0).clock.jump(HOUR_MS)
  network.start(0)
  await network.runUntil(0, -40)
  assert.deepEqual(network.listSignedRounds(0), [])
})

it('of two single nodes with the same key and database, only the earlier one keeps signing', async () => {
  const settings = { ...ONE_PAIR, signers: createSettings(getSimulatedKeys(1)).signers }
  const network = new CursorNetwork({ nodes: 2, quorum: 1, tables: 'shared', settings })
  network.world.network.faults.isPartitioned = () => true
  network.start(0)
  await network.runUntil(0, 300)
  startCopyOfFirstNode(network, 1)
  await network.runUntil(4, 10)
  assert.deepEqual([network.listSignedRounds(0), network.listSignedRounds(1)], [[-1, 0, 1, 2, 3, 4], [1]])
})
