import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { measureStatements } from '../../../../src/node/monitoring/metrics/node-metrics.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { type Attestation, getRoundAt } from '../../../../src/protocol/statement.ts'
import { createMetrics } from '../../../../src/node/monitoring/metrics/metrics.ts'
import { attest, createSettings, createDriver } from '../../../helpers/core/test-driver.ts'
import { createSignedRefusal } from '../../../helpers/core/test-engine.ts'
import {
  OBSERVED_AT,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  price,
  statement,
} from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

/** With rounds this short, a proposal can be co-signed until its collect window ends. */
const INTERVAL_MS = 10_000
const COLLECT_WINDOW_MS = 2 * INTERVAL_MS
const SIGNERS = { alice, bob, carol, dave }
const SETTINGS = { ...createSettings(Object.values(SIGNERS)), intervalMs: INTERVAL_MS }

/** Alice's node at the start of a round. Her source returns 3000, and dave is the dishonest signer. */
function createNode() {
  const node = createDriver(SETTINGS)
  node.setLocalPrice('3000')
  const options = { ...createMetrics({ logger: new RecordingLogger() }), clock: node.clock, counters: node.counters }
  measureStatements(
    { events: node.events, localSigner: alice.address },
    { ...options, settings: createFixedSettings(SETTINGS) },
  )
  return {
    ...node,
    /** Writes the row of a statement, which makes the node count its signatures. */
    commit: ({ id }: Attestation) => node.driver.handle({ kind: 'outcome', id, outcome: { kind: 'written' } }),
    getQuorumWarnings: () => node.logger.at('warn').filter((line) => line.startsWith('no quorum')),
    getNamesCountedAsMissing: () =>
      Object.entries(SIGNERS)
        .filter(([, { address }]) => node.counters.count('gp_signatures_missing_total', { signer: address }) > 0)
        .map(([name]) => name),
  }
}

function propose(amount: string, proposer: TestSigner, ...coSigners: TestSigner[]) {
  const round = getRoundAt(OBSERVED_AT, INTERVAL_MS)
  return attest(statement({ proposer: proposer.address, price: price(amount), round }), proposer, ...coSigners)
}

async function createPricedRound() {
  const node = createNode()
  const row = propose('3000', bob, alice, carol, dave)
  await node.receive(row)
  node.commit(row)
  return node
}

describe('two proposals that a dishonest signer shows to one node', () => {
  for (const [when, delayMs] of [
    ['at the start of the round', 0],
    ['at the last moment', COLLECT_WINDOW_MS - 1_000],
  ] as const) {
    async function showProposals(node: ReturnType<typeof createNode>) {
      await node.clock.advance(delayMs)
      await node.receive(propose('2000', dave))
      await node.receive(propose('2001', dave))
      await node.clock.advance(COLLECT_WINDOW_MS)
    }

    it(`count against nobody in a round that has a price, ${when}`, async () => {
      const node = await createPricedRound()
      await showProposals(node)
      assert.deepEqual([node.getQuorumWarnings(), node.getNamesCountedAsMissing()], [[], []])
    })

    it(`don't get the others reported in a round without a price, ${when}`, async () => {
      const node = createNode()
      await showProposals(node)
      const [warning = assert.fail('the round has no price')] = node.getQuorumWarnings()
      for (const { address } of [bob, carol]) assert.ok(!warning.includes(address.slice(0, 10)), warning)
      assert.deepEqual(node.getNamesCountedAsMissing(), [])
    })
  }
})

async function coSignAfter(delayMs: number) {
  const node = createNode()
  await node.clock.advance(delayMs)
  node.driver.handle({ kind: 'received', attestation: propose('3000', dave), reemit: false })
  await node.receive(propose('3000', bob))
  await node.clock.advance(COLLECT_WINDOW_MS)
  assert.equal(node.counters.count('gp_statements_co_signed_total', { pair: 'ETH-USD' }), 2)
  return node
}

describe('a proposal that this node has co-signed and published', () => {
  it('gets a signer reported that had time to respond', async () => {
    const node = await coSignAfter(0)
    assert.equal(node.getQuorumWarnings()[0]?.includes(carol.address.slice(0, 10)), true)
    assert.ok(node.getNamesCountedAsMissing().includes('carol'))
  })

  it('causes no report if that happened at the last moment', async () => {
    const node = await coSignAfter(COLLECT_WINDOW_MS - 1_000)
    assert.equal(node.getQuorumWarnings()[0]?.includes(carol.address.slice(0, 10)), false)
    assert.deepEqual(node.getNamesCountedAsMissing(), [])
  })
})

describe('a round that has a price', () => {
  it('causes no warning about a quorum if the market has moved away from an honest proposal', async () => {
    const node = await createPricedRound()
    await node.receive(propose('2955', carol, dave))
    await node.clock.advance(COLLECT_WINDOW_MS)
    assert.deepEqual([node.getQuorumWarnings(), node.getNamesCountedAsMissing()], [[], []])
  })

  for (const reason of ['slot-contested', 'outside-window', undefined] as const) {
    it(`doesn't count a row against a signer that signed another one: ${reason ?? 'no refusal'}`, async () => {
      const node = await createPricedRound()
      const row = propose('3000', dave, alice, bob)
      await node.receive(row)
      if (reason)
        node.driver.handle({ kind: 'refused', refusal: createSignedRefusal(row.id, { signer: carol, reason }) })
      node.commit(row)
      assert.deepEqual(node.getNamesCountedAsMissing(), [])
    })
  }

  it('counts against a signer that signed none of its rows', async () => {
    const node = createNode()
    const row = propose('3000', dave, alice, bob)
    await node.receive(row)
    node.commit(row)
    assert.deepEqual(node.getNamesCountedAsMissing(), ['carol'])
  })
})
