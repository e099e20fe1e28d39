import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BATCH_PAUSE_MS } from '../../../../src/core/consensus/statement-batcher.ts'
import { STRAGGLER_MS } from '../../../../src/core/consensus/honest-range.ts'
import { LocalPrices } from '../../../../src/core/fetch/local-prices.ts'
import { PAIR_INTERVAL_MS } from '../../../../src/core/fetch/recheck-scheduler.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { type Attestation, getRoundAt } from '../../../../src/protocol/statement.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { ScriptedFeed, failWith, returnPrices } from '../../../helpers/core/sources/scripted-feed.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  bob,
  carol,
  dave,
  price,
  statement,
} from '../../../helpers/protocol/statements.ts'
import { attest, createSettings, createDriver, observe } from '../../../helpers/core/test-driver.ts'

const PATIENCE_MS = 20_000
const ABSENT_AFTER_MS = 40_000
const DEADLINE_MS = 57_000

/** Alice's node in a network of four, at the start of a round. Her source returns 3000. */
function createNode(settings = createSettings([alice, bob, carol, dave])) {
  const clock = new ManualClock()
  const feed = new ScriptedFeed(clock)
  feed.always = returnPrices({ price: '3000' })
  const components = { priceSource: feed, clock, logger: new RecordingLogger(), random: () => 0 }
  const prices = new LocalPrices(components, createFixedSettings(settings))
  const node = createDriver(settings, { clock, observations: prices })
  const propose = async (amount = '3000') => {
    void node.driver.propose(observe(amount, clock), undefined)
    await clock.advance(0)
  }
  const getDecision = ({ id }: Attestation) => {
    const held = node.engine.pool.get(id)
    if (held?.signatures.has(alice.address)) return 'signed'
    return held?.refusals.get(alice.address)?.refusal.reason ?? 'undecided'
  }
  return { ...node, feed, prices, propose, getDecision }
}

function createProposal(proposer: typeof bob, amount: string, delayMs = 0): Attestation {
  const fields = { proposer: proposer.address, price: price(amount), observedAt: OBSERVED_AT + delayMs }
  return attest(statement(fields), proposer)
}

/** A node whose round has the price 3000, from proposals of alice, bob and carol. */
async function createPricedRound() {
  const node = createNode()
  await node.propose()
  await node.receive(createProposal(carol, '3000'))
  await node.receive(attest(createProposal(bob, '3000').statement, bob, carol))
  return node
}

describe('co-signing in a calm market', () => {
  it('signs every proposal as soon as it arrives, with one request to the source', async () => {
    const node = createNode()
    await node.propose()
    for (const other of [createProposal(bob, '2997'), createProposal(carol, '3003'), createProposal(dave, '3001')]) {
      await node.receive(other)
      assert.equal(node.getDecision(other), 'signed')
    }
    await node.clock.advance(INTERVAL_MS)
    assert.equal(node.feed.calls.length, 1)
  })
})

describe('a proposal outside the range of the others', () => {
  for (const amount of ['2996.999999999999999999', '3003.000000000000000001']) {
    it(`is refused just beyond the tolerance, at ${amount}`, async () => {
      const node = await createPricedRound()
      const outlier = createProposal(dave, amount)
      await node.receive(outlier)
      await node.clock.advance(STRAGGLER_MS - 1)
      assert.equal(node.getDecision(outlier), 'undecided')
      await node.clock.advance(1)
      assert.equal(node.getDecision(outlier), 'deviation')
    })
  }

  it('is signed as soon as another proposal puts it within the range', async () => {
    const node = createNode()
    await node.propose()
    const low = createProposal(bob, '2985')
    await node.receive(low)
    await node.clock.advance(7_001)
    assert.equal(node.getDecision(low), 'undecided')
    node.driver.handle({ kind: 'received', attestation: createProposal(carol, '2980'), reemit: false })
    await node.clock.advance(0)
    assert.equal(node.getDecision(low), 'signed')
  })

  it('is not supported by a second proposal from the same signer', async () => {
    const node = createNode()
    await node.propose()
    const [first, second] = [createProposal(dave, '2985'), createProposal(dave, '2980')]
    await node.receive(first)
    await node.receive(second)
    assert.deepEqual([node.getDecision(first), node.getDecision(second)], ['slot-contested', 'slot-contested'])
  })

  it('is not signed in a calm market while a quorum of signers has proposed, even if the round gets no price', async () => {
    const node = createNode()
    await node.propose()
    await node.receive(createProposal(bob, '3000'))
    const outlier = createProposal(dave, '2973')
    await node.receive(outlier)
    await node.clock.advance(DEADLINE_MS)
    assert.equal(node.getDecision(outlier), 'deviation')
  })

  it('causes no warning in a round that has a price, when it is refused or when it expires', async () => {
    const node = await createPricedRound()
    await node.receive(attest(createProposal(carol, '3000').statement, carol, bob))
    await node.receive(attest(createProposal(alice, '3000').statement, alice, bob, carol))
    await node.receive(createProposal(dave, '2973'))
    await node.clock.advance(2 * INTERVAL_MS)
    assert.deepEqual(node.logger.at('warn'), [])
    assert.ok(node.logger.at('debug').some((line) => line.startsWith('left out of a round that has a price')))
  })

  it("is refused with a warning if it is far from the round's price", async () => {
    const node = await createPricedRound()
    await node.receive(createProposal(dave, '1'))
    await node.clock.advance(2 * INTERVAL_MS)
    const warnings = node.logger.at('warn').join('\n')
    assert.match(warnings, /^not co-signed: proposed 1, observed here 3000/m)
    assert.doesNotMatch(warnings, /no quorum/)
    assert.match(node.logger.at('info').join('\n'), /^left out of a round that has a price: ETH-USD 1 by/m)
  })
})

describe('a lone proposal', () => {
  it('is signed after 20 s if it agrees with the local price, so that a round survives the restart of a needed signer', async () => {
    const node = createNode()
    const lone = createProposal(bob, '2997')
    await node.receive(lone)
    await node.clock.advance(PATIENCE_MS - 1)
    assert.equal(node.getDecision(lone), 'undecided')
    await node.clock.advance(1)
    assert.deepEqual([node.getDecision(lone), node.feed.calls.length], ['signed', 1])
  })

  it('is not signed any sooner if it arrives before its round', async () => {
    const node = createNode()
    node.clock.jumpWall(-9_000)
    const early = createProposal(bob, '3000')
    await node.receive(early)
    await node.clock.advance(9_000 - BATCH_PAUSE_MS + PATIENCE_MS - 1)
    assert.equal(node.getDecision(early), 'undecided')
    await node.clock.advance(1)
    assert.equal(node.getDecision(early), 'signed')
  })

  it('is not signed any sooner if the process stands still', async () => {
    const node = createNode()
    const lone = createProposal(bob, '3000')
    await node.receive(lone)
    await node.clock.advance(1_000)
    node.clock.compute(30_000)
    await node.clock.advance(PATIENCE_MS - 2_000)
    assert.equal(node.getDecision(lone), 'undecided')
    assert.ok(node.requestTimesMs.length > 0, 'the missing proposals were requested after the pause')
    await node.clock.advance(1_000)
    assert.equal(node.getDecision(lone), 'signed')
  })

  it('is not signed after the node stops', async () => {
    const node = createNode()
    await node.receive(createProposal(bob, '2973'))
    await node.driver.stop()
    await node.clock.advance(PATIENCE_MS)
    assert.deepEqual([node.memory.writes, node.logger.at('error'), node.feed.calls.length], [[], [], 1])
  })
})

describe('the evidence for a price', () => {
  for (const amount of ['2973', '2996.999999999999999999', '3003.000000000000000001']) {
    it(`is missing at ${amount} if the source stays at 3000, however long the node waits`, async () => {
      const node = createNode()
      await node.propose()
      const lie = createProposal(dave, amount)
      await node.receive(lie)
      await node.clock.advance(INTERVAL_MS)
      assert.deepEqual([node.getDecision(lie), node.refusals[0]?.refusal.ownPrice], ['deviation', price('3000')])
    })
  }

  it('can be a lower price and a higher one, both fetched by this node', async () => {
    const node = createNode()
    const lone = createProposal(bob, '2985')
    await node.receive(lone)
    node.feed.next(returnPrices({ price: '2970' }))
    await node.clock.advance(PATIENCE_MS)
    assert.deepEqual([node.getDecision(lone), node.feed.calls.length], ['signed', 2])
  })

  it("can be this node's proposal, even from more than a minute earlier", async () => {
    const node = createNode()
    await node.propose('2970')
    await node.clock.advance(120_000)
    const late = createProposal(bob, '2985', 120_000)
    await node.receive(late)
    await node.clock.advance(PATIENCE_MS)
    assert.equal(node.getDecision(late), 'signed')
  })

  it('can be a proposal that arrives while the node is waiting for a price', async () => {
    const node = createNode()
    const lone = createProposal(bob, '2985')
    await node.receive(lone)
    await node.clock.advance(PATIENCE_MS + 1_000)
    await node.receive(createProposal(carol, '2970'))
    assert.equal(node.getDecision(lone), 'signed')
  })

  it('is no longer enough if a quorum of proposals arrives while the node is waiting for a price', async () => {
    const node = createNode()
    await node.propose()
    const outlier = createProposal(dave, '2973')
    await node.receive(outlier)
    await node.clock.advance(PATIENCE_MS + 1_000)
    await node.receive(createProposal(bob, '3000'))
    await node.receive(createProposal(carol, '3000'))
    node.feed.always = returnPrices({ price: '2973' })
    await node.clock.advance(DEADLINE_MS)
    assert.equal(node.getDecision(outlier), 'deviation')
  })

  for (const [laterPrices, step, expected] of [
    ['are higher', returnPrices({ price: '3000' }), 'deviation'],
    ['fail', failWith(), 'feed-down'],
  ] as const) {
    it(`can't be a price from before the round, if later requests ${laterPrices}: ${expected}`, async () => {
      const node = createNode()
      node.clock.jumpWall(-9_000)
      node.feed.next(returnPrices({ price: '2973' }))
      node.feed.always = step
      const early = createProposal(dave, '2973')
      await node.receive(early)
      await node.clock.advance(9_000 + DEADLINE_MS)
      assert.equal(node.getDecision(early), expected)
    })
  }

  it("can't be a price that was fetched more than a minute before the statement", async () => {
    const node = createNode()
    node.feed.next(returnPrices({ price: '2973' }))
    await node.prices.getNearest('ETH-USD', { observedAtMs: OBSERVED_AT, withinMs: 0, untilMs: OBSERVED_AT + 1 })
    await node.clock.advance(60_001)
    const lie = createProposal(dave, '2973', 60_001)
    await node.receive(lie)
    await node.clock.advance(DEADLINE_MS)
    assert.equal(node.getDecision(lie), 'deviation')
  })

  it("is only the round's price with uniswap-v3", async () => {
    const source = 'uniswap-v3'
    const node = createNode({ ...createSettings([alice, bob, carol, dave]), source, intervalMs: 30_000 })
    const propose = (delayMs: number) => {
      const { statement: proposed } = createProposal(dave, '2973', delayMs)
      return attest({ ...proposed, source, round: getRoundAt(proposed.observedAt, 30_000) }, dave)
    }
    // The node fetches the first round's price, 3000, and within a minute the second round's, which is 2973.
    node.feed.next(returnPrices({ price: '3000' }), returnPrices({ price: '2973' }))
    const [first, second] = [propose(20_000), propose(30_000)]
    await node.clock.advance(20_000)
    await node.receive(first)
    await node.clock.advance(10_000)
    await node.receive(second)
    await node.clock.advance(28_000)
    assert.deepEqual([node.getDecision(first), node.getDecision(second)], ['deviation', 'signed'])
    assert.equal(node.feed.calls.length, 2)
  })
})

describe('a quorum without a spare signer', () => {
  const THREE_OF_THREE = createSettings([alice, bob, carol])

  it('signs a price that agrees with the local price immediately', async () => {
    const node = createNode(THREE_OF_THREE)
    const lone = createProposal(bob, '2997')
    await node.receive(lone)
    assert.equal(node.getDecision(lone), 'signed')
  })

  it('signs the median of three different prices, and not the one beyond it', async () => {
    const node = createNode(THREE_OF_THREE)
    await node.propose()
    const [median, lowest] = [createProposal(bob, '2985'), createProposal(carol, '2973')]
    await node.receive(median)
    assert.equal(node.getDecision(median), 'undecided')
    await node.receive(lowest)
    await node.clock.advance(DEADLINE_MS)
    assert.deepEqual([node.getDecision(median), node.getDecision(lowest)], ['signed', 'deviation'])
  })
})

describe('a quorum of two', () => {
  it('signs any price within the allowed deviation immediately', async () => {
    const node = createNode({ ...createSettings([alice, bob, carol]), minimumSigners: 2 })
    const lone = createProposal(bob, '2973')
    await node.receive(lone)
    assert.equal(node.getDecision(lone), 'signed')
  })
})

describe('a late proposal in a round that has a price', () => {
  for (const [delayMs, expected] of [
    [STRAGGLER_MS, 'signed'],
    [STRAGGLER_MS + 1, 'outside-window'],
    [590_000, 'outside-window'],
  ] as const) {
    it(`after ${delayMs} ms: ${expected}, without a request to the source`, async () => {
      const node = await createPricedRound()
      await node.clock.advance(delayMs)
      const late = createProposal(dave, '3000', delayMs)
      await node.receive(late)
      assert.deepEqual([node.getDecision(late), node.feed.calls.length], [expected, 1])
    })
  }
})

async function receiveFallenPrices() {
  const node = createNode()
  await node.propose()
  const middle = createProposal(bob, '2955')
  await node.receive(middle)
  await node.receive(createProposal(carol, '2940'))
  return { node, middle }
}

describe('a supported proposal that is far from the local price', () => {
  it('is signed once the source confirms it', async () => {
    const { node, middle } = await receiveFallenPrices()
    await node.clock.advance(PAIR_INTERVAL_MS)
    assert.equal(node.getDecision(middle), 'undecided')
    node.feed.always = returnPrices({ price: '2950' })
    await node.clock.advance(PAIR_INTERVAL_MS)
    assert.equal(node.getDecision(middle), 'signed')
    await node.receive(attest(middle.statement, bob, carol))
    await node.clock.advance(INTERVAL_MS)
    assert.equal(node.feed.calls.length, 3)
  })

  it('is refused with a warning if the source never confirms it', async () => {
    const { node, middle } = await receiveFallenPrices()
    await node.clock.advance(DEADLINE_MS)
    assert.equal(node.getDecision(middle), 'deviation')
    assert.match(node.logger.at('warn').join('\n'), /proposed 2955, observed here 3000: 1\.5% apart/)
    await node.clock.advance(INTERVAL_MS)
    assert.equal(node.feed.calls.length, 12)
  })

  it('causes no further request once the round has a price', async () => {
    const { node, middle } = await receiveFallenPrices()
    await node.receive(attest(middle.statement, bob, carol, dave))
    assert.equal(node.getDecision(middle), 'deviation')
    await node.clock.advance(INTERVAL_MS)
    assert.equal(node.feed.calls.length, 1)
  })
})

/** Only carol has seen a fall of 1.5% when the round starts. Alice's source catches up later, and dave hasn't proposed. */
async function receiveFreshPrice(laterLocalPrice = '2955') {
  const node = createNode()
  await node.propose()
  await node.receive(createProposal(bob, '3000'))
  const fresh = createProposal(carol, '2955')
  await node.receive(fresh)
  node.feed.always = returnPrices({ price: laterLocalPrice })
  return { node, fresh }
}

describe('the only proposal from after a sharp move', () => {
  it('is signed once the fourth signer counts as absent', async () => {
    const { node, fresh } = await receiveFreshPrice()
    await node.clock.advance(ABSENT_AFTER_MS - 1)
    assert.equal(node.getDecision(fresh), 'undecided')
    await node.clock.advance(1)
    assert.equal(node.getDecision(fresh), 'signed')
  })

  it('is signed if the local source confirmed it during the wait, and has moved on since', async () => {
    const { node, fresh } = await receiveFreshPrice()
    await node.clock.advance(PAIR_INTERVAL_MS)
    node.feed.always = returnPrices({ price: '2900' })
    await node.clock.advance(ABSENT_AFTER_MS)
    assert.equal(node.getDecision(fresh), 'signed')
  })

  for (const [laterLocalPrice, expected] of [
    ['2957.95', 'signed'],
    ['2957.96', 'deviation'],
    ['2900', 'deviation'],
  ]) {
    it(`needs a local price that is close to it, and is evidence for it: ${laterLocalPrice}`, async () => {
      const { node, fresh } = await receiveFreshPrice(laterLocalPrice)
      await node.clock.advance(DEADLINE_MS)
      assert.equal(node.getDecision(fresh), expected)
    })
  }

  it('is refused if the fourth signer was only slow, because its proposer may then be dishonest', async () => {
    const { node, fresh } = await receiveFreshPrice()
    await node.clock.advance(ABSENT_AFTER_MS - 1_000)
    await node.receive(createProposal(dave, '3000'))
    await node.clock.advance(DEADLINE_MS)
    assert.equal(node.getDecision(fresh), 'deviation')
  })

  it('is refused if the round gets a price in the meantime', async () => {
    const { node, fresh } = await receiveFreshPrice()
    await node.clock.advance(PATIENCE_MS)
    await node.receive(attest(createProposal(bob, '3000').statement, bob, carol))
    await node.clock.advance(DEADLINE_MS)
    assert.equal(node.getDecision(fresh), 'deviation')
  })
})

describe('requests for missing proposals', () => {
  it("are repeated in the second half of the patience, and don't delay the signature if nothing arrives", async () => {
    const node = createNode()
    const lone = createProposal(dave, '3000')
    await node.receive(lone)
    const startMs = node.clock.now().monoMs
    await node.clock.advance(PATIENCE_MS)
    assert.deepEqual(
      node.requestTimesMs.map((atMs) => Math.round((atMs - startMs) / 100) / 10),
      [10, 12.5, 15, 17.5],
    )
    assert.equal(node.getDecision(lone), 'signed')
  })

  it('continue until a signer counts as absent', async () => {
    const node = createNode()
    await node.propose()
    await node.receive(createProposal(bob, '3000'))
    await node.receive(createProposal(dave, '2973'))
    await node.clock.advance(ABSENT_AFTER_MS - 1)
    assert.ok(node.clock.now().monoMs - (node.requestTimesMs.at(-1) ?? 0) <= 2_500)
  })

  it('are not sent in a round that has a price', async () => {
    const node = createNode({ ...createSettings([alice, bob, carol, dave]), intervalMs: 10_000 })
    await node.propose()
    const round = getRoundAt(OBSERVED_AT, 10_000)
    await node.receive(attest({ ...createProposal(bob, '3000').statement, round }, bob, carol))
    const outlier = attest({ ...createProposal(dave, '2973').statement, round }, dave)
    await node.receive(outlier)
    await node.clock.advance(STRAGGLER_MS)
    assert.deepEqual([node.getDecision(outlier), node.requestTimesMs], ['deviation', []])
  })
})
