import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Machine } from '../../../../simulation/machine/machine.ts'
import { getSimulatedKeys } from '../../../../simulation/scenario.ts'
import type { Equivocation } from '../../../../src/core/consensus/equivocation.ts'
import { MAX_CLOCK_SKEW_MS } from '../../../../src/core/consensus/timing.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { HOUR_MS } from '../../../../src/lib/time.ts'
import type { NodeBackends } from '../../../../src/node/pipeline/wiring.ts'
import { CursorNetwork } from '../../../helpers/core/cursor-network.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { decodeSyncRequest } from '../../../../src/p2p/sync/sync-messages.ts'

const ONE_PAIR = { pairs: ['ETH-USD'] }

/** Makes a machine start like a node whose data directory is new, but whose key is not. */
function useNewDisk(machine: Machine, backends: Partial<NodeBackends> = {}): void {
  machine.replaceBackends = ({ signingHistory }) => {
    const startedAtMs = machine.process?.clock.now().wallMs ?? assert.fail()
    return { signingHistory: { ...signingHistory, completeFromMs: startedAtMs + MAX_CLOCK_SKEW_MS }, ...backends }
  }
}

function startCopyOfFirstNode(
  network: CursorNetwork,
  { node }: { node: number },
  backends: Partial<NodeBackends> = {},
): void {
  const key = createLocalSigner(network.world.curve, network.getMachine(0).key)
  useNewDisk(network.getMachine(node), { key, ...backends })
  network.start(node)
}

describe('a signer with a new disk', () => {
  it('signs nothing until a peer has reported what its key has signed, and then proposes', async () => {
    const network = new CursorNetwork({ settings: ONE_PAIR })
    const { faults } = network.world.network
    useNewDisk(network.getMachine(0))
    faults.getRequestDelayUs = () => Infinity
    network.start(0, 1, 2)
    await network.runUntil({ round: 0, seconds: 5 })
    assert.deepEqual(network.listSignedRounds({ node: 0 }), [])
    faults.getRequestDelayUs = () => 0
    await network.runUntil({ round: 0, seconds: 60 })
    assert.ok(network.listSignedProposers({ node: 0, round: 0 }).includes(0))
  })

  it('signs the next round without a peer if it is a quorum by itself', async () => {
    const network = new CursorNetwork({ nodes: 1, quorum: 1, settings: ONE_PAIR })
    useNewDisk(network.getMachine(0))
    network.start(0)
    await network.runUntil({ round: 0, seconds: 10 })
    assert.deepEqual(network.listSignedRounds({ node: 0 }), [0])
  })

  it('stops if a status shows that another process has its key', async () => {
    const network = new CursorNetwork({ settings: ONE_PAIR })
    network.start(0, 1, 2)
    await network.runUntil({ elapsedSeconds: 20 })
    // The original signs nothing more, so only its statuses show that it is still running.
    network.getMachine(0).sourceState.isDown = true
    startCopyOfFirstNode(network, { node: 3 })
    await network.runUntil({ round: 1, seconds: 30 })
    assert.deepEqual(network.listSignedRounds({ node: 3 }), [])
  })
})

it('a signer that is restored from an old backup makes no second proposal in the current round', async () => {
  const network = new CursorNetwork({ settings: ONE_PAIR })
  const { disk } = network.getMachine(0)
  network.start(0, 1, 2, 3)
  await network.runUntil({ round: 0, seconds: 5 })
  network.kill(0)
  disk.eraseSigningHistory()
  disk.image.outbox.clear()
  // The peers' clocks arrive after two seconds, and their pending statements later.
  network.world.network.faults.getRequestDelayUs = () => 1_000_000
  network.start(0)
  await network.runUntil({ round: 0, seconds: 60 })
  assert.deepEqual(network.listSignedRounds({ node: 0 }), [])
})

describe('a signer whose clock is ahead signs nothing', () => {
  it('after its first start', async () => {
    const network = new CursorNetwork({ settings: ONE_PAIR })
    network.start(1, 2, 3)
    await network.runUntil({ elapsedSeconds: 20 })
    network.getMachine(0).clock.jump(HOUR_MS)
    network.start(0)
    await network.runUntil({ elapsedSeconds: 80 })
    assert.deepEqual(network.listSignedRounds({ node: 0 }), [])
  })

  it('after a restart, even if no status arrives', async () => {
    const network = new CursorNetwork({ settings: ONE_PAIR })
    network.start(0, 1, 2, 3)
    await network.runUntil({ elapsedSeconds: 20 })
    network.kill(0)
    network.world.network.faults.getGossipDelayUs = () => Infinity
    network.getMachine(0).clock.jump(HOUR_MS)
    network.start(0)
    await network.runUntil({ elapsedSeconds: 80 })
    assert.deepEqual(network.listSignedRounds({ node: 0 }), [-1])
  })
})

it("a signer doesn't mistake slow statuses for a clock that is ahead", async () => {
  const network = new CursorNetwork({ settings: ONE_PAIR })
  const { faults } = network.world.network
  network.start(0, 1, 2)
  await network.runUntil({ elapsedSeconds: 20 })
  faults.getGossipDelayUs = () => 20_000_000
  await network.runUntil({ round: 1, seconds: 10 })
  assert.deepEqual(network.listSignedRounds({ node: 0 }), [-1, 0, 1])
})

describe('a restarted signer', () => {
  it('signs nothing until it knows that its settings are up to date', async () => {
    const network = new CursorNetwork({ nodes: 1, quorum: 1, settings: ONE_PAIR })
    const settingsAreKnown = Promise.withResolvers<void>()
    network.getMachine(0).waitForSettings = () => settingsAreKnown.promise
    network.start(0)
    await network.runUntil({ round: 0, seconds: 10 })
    assert.deepEqual(network.listSignedRounds({ node: 0 }), [])
    settingsAreKnown.resolve()
    await network.runUntil({ round: 0, seconds: 20 })
    assert.deepEqual(network.listSignedRounds({ node: 0 }), [0])
  })

  it("exits with an error if it can't read its signing history, instead of never proposing", async () => {
    const network = new CursorNetwork({ nodes: 1, quorum: 1, settings: ONE_PAIR })
    const machine = network.getMachine(0)
    machine.replaceBackends = ({ signingHistory }) => {
      let isReadable = true
      const loadSince: typeof signingHistory.loadSince = (...query) => {
        if (!isReadable) throw new Error('the disk is unreadable')
        return signingHistory.loadSince(...query)
      }
      return { signingHistory: { ...signingHistory, loadSince }, ready: async () => void (isReadable = false) }
    }
    network.start(0)
    await assert.rejects(network.runUntil({ round: 0 }), /fatal error/)
  })

  it('connects to the peers that can tell it whether its settings are up to date', async () => {
    const network = new CursorNetwork({ settings: ONE_PAIR })
    network.getMachine(0).replaceBackends = ({ network: { peers } }) => ({
      ready: () => new Promise((resolve) => peers.syncStreams?.onPeer(() => resolve())),
    })
    network.start(0, 1, 2)
    await network.runUntil({ round: 0, seconds: 60 })
    assert.equal(network.countRows({ node: 0, round: 0 }), 3)
  })

  it('republishes a proposal that it could not deliver', async () => {
    const network = new CursorNetwork({ settings: ONE_PAIR })
    const { faults } = network.world.network
    network.start(0, 1, 2)
    await network.runUntil({ round: 0, seconds: -1 })
    faults.isPartitioned = (from, to) => from === 0 || to === 0
    await network.runUntil({ round: 0, seconds: 2 })
    network.kill(0)
    faults.isPartitioned = () => false
    network.start(0)
    await network.runUntil({ round: 0, seconds: 100 })
    assert.equal(network.countRows({ node: 0, round: 0 }), 3)
  })

  it('adds no row to a final round, even if it has kept none of its rows', async () => {
    const network = new CursorNetwork({ tables: 'own', settings: ONE_PAIR })
    network.start(0, 1, 2)
    await network.runUntil({ round: 0, seconds: 200 })
    network.kill(0, 1, 2)
    for (const index of [1, 2]) network.getMachine(index).disk.image.written.clear()
    network.start(1, 2, 3)
    await network.runUntil({ round: 0, seconds: 300 })
    assert.deepEqual([network.countRows({ node: 1, round: 0 }), network.lateRows], [3, []])
  })
})

it("a signer requests the proposals that gossip hasn't delivered before it co-signs an outlier", async () => {
  const network = new CursorNetwork({ settings: ONE_PAIR })
  const outlier = network.getMachine(3)
  network.start(0, 1, 2, 3)
  await network.runUntil({ round: 0, seconds: -1 })
  outlier.sourceState.priceFactor = 0.991
  network.world.network.faults.getGossipDelayUs = ({ from }) => (from === outlier.peerId ? 0 : Infinity)
  // The next periodic sync would deliver them too, but may come too late.
  await network.runUntil({ round: 0, seconds: 15 })
  const proposers = network.listSignedProposers({ node: 0, round: 0 })
  assert.ok(proposers.length > 1 && !proposers.includes(outlier.index))
})

it('signers request and co-sign the honest proposals that a liar hides from gossip and periodic syncs', async (t) => {
  const network = new CursorNetwork({ settings: ONE_PAIR })
  const { router, settings } = network.world
  const liar = network.getMachine(3)
  network.start(0, 1, 2, 3)
  await network.runUntil({ round: 0, seconds: -1 })
  liar.sourceState.priceFactor = 0.991
  network.world.network.faults.getGossipDelayUs = ({ from }) => (from === liar.peerId ? 0 : Infinity)

  // Only a co-signer's request for a peer's own proposals gets a response.
  const findHandler = router.findHandler.bind(router)
  t.mock.method(
    router,
    'findHandler',
    (peer: Parameters<typeof findHandler>[0]) => (data: Uint8Array, from: string) => {
      const request = decodeSyncRequest(data, settings)
      const isPeriodic = typeof request !== 'string' && request.kind === 'pending' && !request.ownProposals
      return isPeriodic ? new Promise(() => undefined) : findHandler(peer)?.(data, from)
    },
  )
  await network.runUntil({ round: 0, seconds: 90 })

  const honestNodes = [0, 1, 2]
  for (const node of honestNodes) assert.deepEqual(network.listSignedProposers({ node, round: 0 }), honestNodes)
})

it('a signer refuses a late proposal if only the shared table shows that the round has a price', async () => {
  const network = new CursorNetwork({ quorum: 2, tables: 'shared', settings: ONE_PAIR })
  const { database } = network.getMachine(0)
  network.start(0)
  await network.runUntil({ round: 0, seconds: 1 })
  const { engine, clock } = network.getMachine(0).process ?? assert.fail()
  for (const row of [network.createRow({ proposer: 1, round: 0 }), network.createRow({ proposer: 2, round: 0 })]) {
    const signatures = new Map([...row.signatures].filter(([signer]) => signer === row.statement.proposer))
    engine?.handle({ kind: 'received', attestation: { ...row, signatures }, reemit: false }, clock.now())
  }
  const writer = 1
  database.insert([{ attestation: network.createRow({ proposer: 1, round: 0 }), lastSignedAtMs: 0 }], writer)
  await network.runUntil({ round: 0, seconds: 70 })
  network.start(3)
  await network.runUntil({ round: 0, seconds: 150 })
  assert.ok(network.listSignedProposers({ node: 3, round: 0 }).includes(3))
  assert.equal(network.countRows({ node: 0, round: 0 }), 1)
})

it('of two single nodes with the same key and database, the later one stops, and saves the proof', async () => {
  const settings = { ...ONE_PAIR, signers: createSettings(getSimulatedKeys(1)).signers }
  const network = new CursorNetwork({ nodes: 2, quorum: 1, tables: 'shared', settings })
  network.world.network.faults.isPartitioned = () => true
  network.start(0)
  await network.runUntil({ round: 0, seconds: 300 })
  const conflictRounds: number[] = []
  const evidence = { save: ({ slot }: Equivocation) => void conflictRounds.push(slot.round - network.firstRound) }
  startCopyOfFirstNode(network, { node: 1 }, { evidence })
  await network.runUntil({ round: 4, seconds: 10 })
  assert.deepEqual(
    [network.listSignedRounds({ node: 0 }), network.listSignedRounds({ node: 1 })],
    [[-1, 0, 1, 2, 3, 4], [1]],
  )
  assert.deepEqual(conflictRounds, [1])
})

describe('with short rounds, the later of two single nodes with the same key stops before its regular poll', () => {
  for (const [writer, copyAheadMs] of Object.entries({ 'the original': -300, 'the copy': 300 })) {
    it(`if ${writer} writes its rows first`, async () => {
      const settings = { ...ONE_PAIR, quietPeriodMs: 2_000, signers: createSettings(getSimulatedKeys(1)).signers }
      const network = new CursorNetwork({ nodes: 2, quorum: 1, intervalMs: 10_000, tables: 'shared', settings })
      network.world.network.faults.isPartitioned = () => true
      network.start(0)
      await network.runUntil({ round: 2, seconds: 5 })
      network.getMachine(1).clock.jump(copyAheadMs)
      startCopyOfFirstNode(network, { node: 1 })
      await network.runUntil({ round: 12 })
      // It sits out round 5, and stops once the poll after its next row shows that the original is still signing.
      assert.deepEqual(network.listSignedRounds({ node: 1 }), [4, 6])
    })
  }
})
