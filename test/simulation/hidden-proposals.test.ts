// Three honest signers whose gossip doesn't arrive, and a fourth that proposes a price just inside the allowed deviation.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SimulatedDatabase } from '../../simulation/database/database.ts'
import { Machine, getSimulatedPeerId } from '../../simulation/machine/machine.ts'
import type { ProcessObserver } from '../../simulation/machine/node-process.ts'
import { SIMULATION_START_MS } from '../../simulation/runtime/process-clock.ts'
import { createScenario, getSimulatedKey } from '../../simulation/scenario.ts'
import { createWorld } from '../../simulation/world.ts'
import { encodeAttestations } from '../../src/core/gossip/price-message.ts'
import { getTopicNames } from '../../src/core/gossip/topics.ts'
import { ignore } from '../../src/core/gossip/validation-result.ts'
import { decodeSyncRequest } from '../../src/p2p/sync/sync-messages.ts'
import { fromHex } from '../../src/protocol/hex.ts'
import { type Round, getRoundAt } from '../../src/protocol/statement.ts'
import { computeStatementId } from '../../src/protocol/typed-data.ts'
import { price } from '../helpers/protocol/statements.ts'

const INTERVAL_MS = 120_000
const PAIR = 'ETH-USD'
const LIAR_INDEX = 3
const STRANGERS = 20

/** Returns by how many milliseconds a node's gossip on a topic is delayed. Infinity drops it. */
type Interference = (topic: 'prices' | 'status', nodeIndex: number) => number

async function startNetwork() {
  const drawn = createScenario({ seed: 1, nodes: 4, quorum: 3, maximumSigners: 16, rounds: 10, faults: [] })
  const world = createWorld({ ...drawn, settings: { ...drawn.settings, pairs: [PAIR], intervalMs: INTERVAL_MS } })
  const { settings } = world
  const liarKey = getSimulatedKey(LIAR_INDEX)
  const state = { interference: (() => 0) as Interference, liesSigned: 0, warnings: [] as string[] }

  const observer: ProcessObserver = {
    onJoined(process, { topics }) {
      for (const label of ['prices', 'status'] as const) {
        const start = topics[label].start.bind(topics[label])
        topics[label].start = (validate) =>
          start(async (data, from) => {
            const delayMs = from === liar.peerId ? 0 : state.interference(label, process.machine.index)
            if (delayMs === Infinity) return ignore('known')
            if (delayMs > 0) await process.clock.sleep(delayMs)
            return validate(data, from)
          })
      }
    },
    onEvent(_process, event) {
      if (event.kind === 'signed' && event.statement.proposer === liarKey.address) state.liesSigned += 1
    },
    onWarning: (_process, message) => void state.warnings.push(message),
    onInternalError: (_process, message, cause) => assert.fail(new Error(message, { cause })),
    onPublish() {},
    onStored() {},
    onWrite() {},
    onStatus() {},
    onDisconnect() {},
    onExit() {},
  }
  const database = new SimulatedDatabase(() => undefined)
  const machines = [0, 1, 2].map((index) => {
    const hardware = { aheadMs: 0, rate: 1, syncsWrites: true, losesSigningHistory: false }
    return new Machine({ world, observer }, { ...hardware, index, key: getSimulatedKey(index), database })
  })
  const honestPeerIds = machines.map(({ peerId }) => peerId)

  /** Adds a peer that accepts sync requests and never responds. */
  function joinSilently(index: number) {
    const peer = world.network.join({
      peerId: getSimulatedPeerId(index),
      index,
      access: { isBanned: () => false },
      receivesFrom: () => false,
      getPeerGoal: () => ({ targetPeers: 0, requiredPeers: honestPeerIds }),
    })
    world.router.serve(peer, () => new Promise(() => undefined))
    return peer
  }
  const liar = joinSilently(LIAR_INDEX)
  const strangers = Array.from({ length: STRANGERS }, (_, count) => joinSilently(LIAR_INDEX + 1 + count))

  const getNowMs = (): number => SIMULATION_START_MS + world.scheduler.nowUs / 1_000
  const runUntil = (wallMs: number) => world.scheduler.run((wallMs - SIMULATION_START_MS) * 1_000)
  const getNextRoundStartMs = (): number => (getRoundAt(getNowMs(), INTERVAL_MS) + 1) * INTERVAL_MS

  function lie(): void {
    const observedAt = Math.floor(getNowMs())
    const round = getRoundAt(observedAt, INTERVAL_MS)
    const { network, source } = settings.at(round)
    const falsePrice = price(((0.991 * world.market.getCents(PAIR)) / 100).toFixed(2))
    const statement = { network, pair: PAIR, price: falsePrice, round, observedAt, source, proposer: liarKey.address }
    const id = computeStatementId(statement)
    const signatures = new Map([[liarKey.address, world.curve.sign(fromHex(id), liarKey.privateKey.reveal())]])
    for (const data of encodeAttestations([{ id, statement, signatures }], settings)) {
      liar.publishTo(honestPeerIds, getTopicNames(network).prices, data)
    }
  }

  /** Runs to the end of the next round, in which the liar proposes after `lieAtMs`. */
  async function runRound({ lieAtMs = 200, onStart = () => {} } = {}): Promise<Round> {
    const startMs = getNextRoundStartMs()
    await runUntil(startMs - 1)
    onStart()
    await runUntil(startMs + lieAtMs)
    lie()
    await runUntil(startMs + INTERVAL_MS - 1_000)
    return getRoundAt(startMs, INTERVAL_MS)
  }

  for (const machine of machines) machine.start()
  await runUntil(getNowMs() + 30_000)
  for (const peer of [liar, ...strangers]) peer.start()
  await runUntil(getNowMs() + 10_000)

  const countRows = (round: Round): number =>
    [...database.rows.values()].filter(({ attestation }) => attestation.statement.round === round).length
  return { world, machines, state, runRound, countRows }
}

const dropEverything: Interference = () => Infinity

describe('a signer that controls gossip', () => {
  it("can't get its price signed by hiding the honest proposals and statuses", async () => {
    const { state, runRound, countRows } = await startNetwork()
    state.interference = dropEverything
    for (let count = 0; count < 2; count++) await runRound()
    assert.equal(state.liesSigned, 0)

    state.interference = () => 0
    assert.ok(countRows(await runRound()) > 0)
  })

  it("can't get its price signed when the honest signers propose late", async () => {
    const { world, machines, state, runRound } = await startNetwork()
    state.interference = dropEverything
    const sources = machines.slice(1).map(({ sourceState }) => sourceState)
    function interruptSources(): void {
      for (const source of sources) source.isDown = true
      world.scheduler.after(10_500_000, () => {
        for (const source of sources) source.isDown = false
      })
    }
    await runRound({ onStart: interruptSources })
    assert.equal(state.liesSigned, 0)
  })

  it("can't get its price signed by nodes that have restarted and received no status since", async () => {
    const { world, machines, state, runRound } = await startNetwork()
    state.interference = dropEverything
    for (const machine of machines) {
      machine.kill()
      world.scheduler.after(1_000_000, () => machine.start())
    }
    await runRound()
    assert.equal(state.liesSigned, 0)
  })

  for (const victims of [[0], [0, 1, 2]]) {
    it(`can't make ${victims.length} of the nodes stop proposing by delaying statuses`, async () => {
      const { state, runRound, countRows } = await startNetwork()
      state.interference = (topic, index) => (topic === 'status' && victims.includes(index) ? 20_000 : 0)
      await runRound()
      assert.equal(countRows(await runRound({ lieAtMs: 35_000 })), 3)
      assert.equal(state.liesSigned, 0)
      assert.deepEqual(
        state.warnings.filter((warning) => warning.includes('NTP')),
        [],
      )
    })
  }
})

describe('a round in which gossip works', () => {
  it('needs no request for proposals, although one signer has proposed a price that is left out', async (t) => {
    const { world, machines, runRound } = await startNetwork()
    const findHandler = world.router.findHandler.bind(world.router)
    const requests: unknown[] = []
    t.mock.method(world.router, 'findHandler', (peer: Parameters<typeof findHandler>[0]) => {
      const handler = findHandler(peer)
      if (handler === undefined) return undefined
      return (data: Uint8Array, from: string) => {
        const request = decodeSyncRequest(data, world.settings)
        if (typeof request !== 'string' && request.kind === 'pending' && request.ownProposals) requests.push(from)
        return handler(data, from)
      }
    })
    await runRound()
    assert.deepEqual(requests, [])

    // The same check does see the requests of a round that can't reach a quorum.
    machines[0]?.kill()
    await runRound({ lieAtMs: 60_000, onStart: () => Object.assign(machines[1]?.sourceState ?? {}, { isDown: true }) })
    assert.ok(requests.length > 0)
  })
})
