import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CursorNetwork } from '../../../helpers/core/cursor-network.ts'

const ONE_PAIR = { pairs: ['ETH-USD'] }

describe('six signers with a quorum of three', () => {
  it('make no round final while they are split into two sites', async () => {
    const network = new CursorNetwork({ nodes: 6, quorum: 3, tables: 'own', settings: ONE_PAIR })
    network.start(0, 1, 2, 3, 4, 5)
    await network.runUntil({ round: 0, seconds: -5 })
    const { faults } = network.world.network
    faults.isPartitioned = (sender, receiver) => sender < 3 !== receiver < 3
    await network.runUntil({ round: 0, seconds: 295 })
    assert.ok(network.countRows({ node: 0, round: 0 }) > 0 && network.countRows({ node: 5, round: 0 }) > 0)
    assert.ok(network.getCursor({ node: 0 }) <= 0 && network.getCursor({ node: 5 }) <= 0)

    faults.isPartitioned = () => false
    assert.ok((await network.runUntilFinal({ round: 0 })) < 600)
    await network.runUntil({ round: 0, seconds: 599 })
    assert.deepEqual(network.lateRows, [])
  })
})

function createSoleSigner() {
  const network = new CursorNetwork({ nodes: 1, quorum: 1, settings: ONE_PAIR })
  const machine = network.getMachine(0)
  return { network, machine }
}

describe('a sole signer adds no row to a final round', () => {
  it('if it is frozen while it signs', async () => {
    const { network, machine } = createSoleSigner()
    machine.remoteKeyLatencyMs = 3_000
    network.start(0)
    await network.runUntil({ round: 0, seconds: 2 })
    machine.pause(800_000_000)
    await network.runUntil({ round: 1, seconds: 400 })
    assert.deepEqual(network.lateRows, [])
    assert.ok(network.getCursor({ node: 0 }) > 0)
  })

  it('if its clock steps back into a round without a price', async () => {
    const { network, machine } = createSoleSigner()
    network.start(0)
    await network.runUntil({ round: 0, seconds: -1 })
    machine.sourceState.isDown = true
    await network.runUntilFinal({ round: 0 })
    machine.sourceState.isDown = false
    machine.clock.jump(-240_000)

    await network.runUntil({ round: 1, seconds: 500 })
    assert.deepEqual(network.lateRows, [])
    assert.equal(network.countRows({ node: 0, round: 1 }), 1)
  })
})
