import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Signer } from '../../../src/core/consensus/signer.ts'
import { BATCH_PAUSE_MS } from '../../../src/core/consensus/statement-batcher.ts'
import { REFUSAL_REASONS, type SignedRefusal } from '../../../src/protocol/refusal.ts'
import { attest, createSettings, createDriver, observe } from '../../helpers/core/test-driver.ts'
import { ENGINE_SETTINGS, createSignedRefusal } from '../../helpers/core/test-engine.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  bob,
  carol,
  dave,
  price,
  statement,
  testSigner,
} from '../../helpers/protocol/statements.ts'

describe('engine driver', () => {
  it('proposes one statement per slot when several prices are observed', async () => {
    const { driver, clock, memory, published, logger } = createDriver()
    const first = driver.propose(observe('3000', clock), undefined)
    await clock.advance(0)
    await first
    const logged = logger.lines.length
    const second = driver.propose(observe('3001', clock), undefined)
    await clock.advance(0)
    await second
    assert.equal(published.length, 1)
    assert.equal(memory.writes.length, 1)
    assert.equal(logger.lines.length, logged, 'as another process with the same key would cause')
  })

  it('logs that it proposes nothing when the signing history cannot be read', async () => {
    const { driver, clock, memory, published, logger } = createDriver()
    memory.findSignedInSlot = () => assert.fail('disk I/O error')
    await driver.propose(observe('3000', clock), undefined)
    assert.deepEqual([published, logger.at('error').length], [[], 1])
  })

  it('proposes in every round without a price after a clock that was ahead is corrected', async () => {
    const { driver, clock, memory } = createDriver()
    const firstRound = statement().round
    const proposeInRound = async (round: number): Promise<void> => {
      clock.jumpWall((firstRound + round) * INTERVAL_MS - clock.now().wallMs)
      const proposing = driver.propose(observe('3000', clock), undefined)
      await clock.advance(2_000)
      await proposing
    }
    for (const round of [0, 12, 13, 14, 15, 0, 1, 2, 12]) await proposeInRound(round)
    const signedRounds = memory.loadSince(statement().network, firstRound).map(({ statement: { round } }) => round)
    assert.deepEqual(
      signedRounds.map((round) => round - firstRound),
      [0, 12, 13, 14, 15, 1, 2],
    )
  })

  it('forgets what it signed more than 100 rounds ago', async () => {
    const { driver, clock, memory } = createDriver()
    const { network, round: first } = statement()
    const listRoundsAfter = async (round: number): Promise<readonly number[]> => {
      clock.jumpWall((first + round) * INTERVAL_MS - clock.now().wallMs)
      const proposing = driver.propose(observe('3000', clock), undefined)
      await clock.advance(2_000)
      await proposing
      return memory.loadSince(network, first).map((signed) => signed.statement.round - first)
    }
    assert.deepEqual(
      [await listRoundsAfter(0), await listRoundsAfter(100), await listRoundsAfter(101)],
      [[0], [0, 100], [100, 101]],
    )
  })

  it('proposes nothing as an observer', async () => {
    const { driver, clock, published } = createDriver(createSettings([bob, carol]))
    await driver.propose(observe('3000', clock), undefined)
    assert.deepEqual(published, [])
  })

  it('proposes nothing while the local clock is wrong, and logs the reason', async () => {
    const { driver, clock, memory, published, logger, clockWatch } = createDriver()
    clockWatch.problem = 'the clock is wrong'
    await driver.propose(observe('3000', clock), undefined)
    assert.deepEqual([published, memory.writes], [[], []])
    assert.match(logger.at('info').join('\n'), / the clock is wrong$/m)
    clockWatch.problem = undefined
    const right = driver.propose(observe('3000', clock), undefined)
    await clock.advance(0)
    await right
    assert.equal(published.length, 1)
  })

  it('republishes its signed statements after a restart, without signers that are no longer allowed', () => {
    const { memory, engine, published, republish } = createDriver(createSettings([alice, bob]))
    const signed = attest(statement({ proposer: alice.address }), alice, bob, carol)
    memory.record([signed])
    republish()
    assert.deepEqual(published, [signed.id])
    assert.deepEqual(
      [...(engine.pool.get(signed.id)?.signatures.keys() ?? [])].toSorted(),
      [alice.address, bob.address].toSorted(),
    )
  })

  it('does not republish a statement that a remote signer had not finished signing before the restart', () => {
    const { memory, published, republish } = createDriver()
    memory.record([attest(statement({ proposer: bob.address }), bob)])
    republish()
    assert.deepEqual(published, [])
  })

  it('does not republish statements whose pair or source is no longer configured', () => {
    for (const change of [{ source: 'elsewhere' }, { pairs: ['BTC-USD'] }]) {
      const { memory, published, republish } = createDriver({ ...createSettings([alice, bob, carol]), ...change })
      memory.record([attest(statement({ proposer: alice.address }), alice)])
      republish()
      assert.deepEqual(published, [])
    }
  })

  for (const [quorum, expected] of [
    [3, [false, true]],
    [2, [false, true]],
    [1, [true, true]],
  ] as const) {
    it(`proposes a pair that was added in a restart only in rounds that can't be final yet, with ${quorum} of 3`, async () => {
      const settings = { ...createSettings([alice, bob, carol]), pairs: ['BTC-USD', 'ETH-USD'], minimumSigners: quorum }
      const clock = new ManualClock({ wallMs: OBSERVED_AT + 60_000 })
      const { driver, memory, published } = createDriver(settings, { clock })
      memory.record([attest(statement({ proposer: alice.address, pair: 'BTC-USD' }), alice)])

      const propose = async (): Promise<boolean> => {
        const countBefore = published.length
        void driver.propose(observe('3000', clock), undefined)
        await clock.advance(0)
        return published.length > countBefore
      }
      const isProposedNow = await propose()
      assert.ok(driver.hasProposed)
      await clock.advance(ENGINE_SETTINGS.intervalMs)
      assert.deepEqual([isProposedNow, await propose()], expected)
    })
  }

  it('is ready although a change of the network has paused signing', async (t) => {
    const { driver, clock, published } = createDriver()
    t.mock.method(Signer.prototype, 'sign', async () => ({ objection: { code: 'paused', message: 'paused' } }))
    await driver.propose(observe('3000', clock), undefined)
    assert.deepEqual([published, driver.hasProposed], [[], true])
  })

  it('reports a proposal for a closed round as not proposed, and is still ready', async () => {
    const { driver, clock, events, logger, memory, published } = createDriver()
    const kinds: string[] = []
    events.subscribe(({ kind }) => kinds.push(kind))
    memory.closedRounds.add(statement().round)
    await driver.propose(observe('3000', clock), undefined)
    assert.deepEqual([published, kinds, driver.hasProposed], [[], ['observed', 'not-proposed'], true])
    assert.equal(logger.at('info').length, 1)
  })

  it('reports a proposal as not proposed if its round was final at startup, and is still ready', async () => {
    const { driver, clock, events, published } = createDriver(undefined, { finalRoundAtStartup: statement().round })
    const kinds: string[] = []
    events.subscribe(({ kind }) => kinds.push(kind))
    await driver.propose(observe('3000', clock), undefined)
    assert.deepEqual([published, kinds, driver.hasProposed], [[], ['observed', 'not-proposed'], true])
  })

  it('does not propose alone in an earlier final round, after a restart with a clock that was set back', async () => {
    const settings = { ...createSettings([alice]), minimumSigners: 1 }
    const { driver, clock, published } = createDriver(settings, { finalRoundAtStartup: statement().round + 1 })
    await driver.propose(observe('3000', clock), undefined)
    assert.deepEqual(published, [])
  })

  it('co-signs a received statement, and commits the row one quiet period after the last signature', async () => {
    const { driver, clock, rows, published } = createDriver()
    const received = attest(statement({ proposer: bob.address }), bob, carol)
    driver.handle({ kind: 'received', attestation: received, reemit: false })
    await clock.advance(BATCH_PAUSE_MS)
    assert.deepEqual(published, [received.id])
    await clock.advance(ENGINE_SETTINGS.quietPeriodMs - 1)
    assert.equal(rows.length, 0)
    await clock.advance(1)
    assert.deepEqual(
      rows.map(({ attestation }) => attestation.signatures.size),
      [3],
    )
  })

  it('co-signs statements that arrive within the batching delay with a single disk write', async () => {
    const { driver, clock, memory, published } = createDriver()
    for (const round of [0, 1]) {
      for (const proposer of [bob, carol]) {
        const own = statement({ proposer: proposer.address, observedAt: OBSERVED_AT + round * INTERVAL_MS })
        driver.handle({ kind: 'received', attestation: attest(own, proposer), reemit: false })
        await clock.advance(BATCH_PAUSE_MS / 2)
      }
      assert.equal(new Set(published).size, 2 * (round + 1))
      assert.equal(memory.writes.length, round + 1)
      await clock.advance(INTERVAL_MS - BATCH_PAUSE_MS)
    }
  })

  it('co-signs immediately once the statements of all other signers have arrived', async () => {
    const { driver, clock, expected, published } = createDriver()
    expected.statements = 2
    for (const [at, proposer] of [bob, carol].entries()) {
      const attestation = attest(statement({ proposer: proposer.address }), proposer)
      driver.handle({ kind: 'received', attestation, reemit: false })
      await clock.advance(1)
      assert.equal(published.length, 2 * at)
    }
  })

  it('logs a warning with both prices when it does not co-sign a statement', async () => {
    const { driver, clock, logger, setLocalPrice, published } = createDriver()
    setLocalPrice('2900')
    driver.handle({ kind: 'received', attestation: attest(statement({ proposer: bob.address }), bob), reemit: false })
    await clock.advance(BATCH_PAUSE_MS)
    assert.deepEqual(published, [])
    const warnings = logger.lines.filter(({ level }) => level === 'warn')
    assert.match(warnings.map(({ message }) => message).join(), /3021\.455.*2900/)
  })
})

describe('an engine driver that does not co-sign a statement', () => {
  const proposed = statement({ proposer: bob.address })

  it('warns if the cause is the price source or a deviation, but not if the other nodes already know the cause', async () => {
    for (const [reason, text, warnings] of [
      ['the source is away', '3021.455', 1],
      [undefined, '2900', 1],
      [undefined, '3021.455', 0],
    ] as const) {
      const near = reason === undefined ? undefined : async () => ({ reason })
      const { receive, setLocalPrice, logger } = createDriver(undefined, near && { near })
      setLocalPrice(text)
      await receive(attest(statement({ proposer: bob.address, price: price('3000') }), bob))
      if (warnings === 0) await receive(attest(proposed, bob))
      assert.equal(logger.at('warn').length, warnings)
    }
  })

  it('publishes a refusal with the local price, and stores it', async () => {
    const { receive, setLocalPrice, refusals, engine, clock, counters } = createDriver()
    setLocalPrice('2900')
    const received = attest(proposed, bob)
    await receive(received)
    const [signed, ...more] = refusals
    assert.deepEqual(more, [])
    assert.equal(signed?.signer, alice.address)
    assert.deepEqual(signed.refusal, {
      network: proposed.network,
      statement: received.id,
      reason: 'deviation',
      ownPrice: price('2900'),
      signedInstead: undefined,
      refusedAt: clock.now().wallMs,
    })
    assert.equal(engine.pool.get(received.id)?.refusals.get(alice.address), signed)
    assert.equal(counters.count('gp_refusals_total', { code: 'deviation' }), 1)
  })

  it('publishes no refusal when it is not an allowed signer', async () => {
    const { receive, refusals, engine } = createDriver(createSettings([bob, carol]))
    const received = attest(proposed, bob)
    await receive(received)
    assert.deepEqual(refusals, [])
    assert.deepEqual(engine.pool.get(received.id)?.refusals, new Map())
  })

  it('publishes no refusal when the statement has expired in the meantime', async () => {
    const { driver, setLocalPrice, refusals, clock } = createDriver()
    setLocalPrice('2900')
    driver.handle({ kind: 'received', attestation: attest(proposed, bob), reemit: false })
    clock.jumpWall(2 * INTERVAL_MS)
    driver.handle({ kind: 'tick' })
    await clock.advance(0)
    assert.deepEqual(refusals, [])
  })

  it('publishes no refusal for a statement that already has its signature', async () => {
    const { receive, setLocalPrice, refusals } = createDriver()
    setLocalPrice('2900')
    await receive(attest(proposed, bob, alice))
    assert.deepEqual(refusals, [])
  })
})

describe('the warning for an expired statement', () => {
  const proposed = statement({ proposer: bob.address })
  const received = attest(proposed, bob)

  async function expire(refused: readonly SignedRefusal[]): Promise<string> {
    const { driver, logger, clock } = createDriver(createSettings([bob, carol, dave]))
    driver.handle({ kind: 'received', attestation: received, reemit: false })
    for (const refusal of refused) driver.handle({ kind: 'refused', refusal })
    await clock.advance(2 * INTERVAL_MS)
    return logger.at('warn').join('\n')
  }

  it('contains the price, its proposer and the number of signers', async () => {
    assert.match(
      await expire([]),
      new RegExp(`^[^\n]* ETH-USD 3021\\.455 .*${bob.address.slice(0, 8)}: 1 of 3 [^\n]*$`),
    )
  })

  it('contains the signers that refused and their reasons', async () => {
    const warning = await expire([
      createSignedRefusal(received.id, { signer: carol, reason: 'deviation', ownPrice: price('2968') }),
      createSignedRefusal(received.id, { signer: dave, reason: 'feed-down' }),
    ])
    const [first, second] = [carol, dave].map(({ address }) => address.slice(0, 10))
    assert.match(warning, new RegExp(`; .* 2968 \\(.*1\\.801%\\): ${first}; [^;]*: ${second}; `))
  })

  it('lists four signers that refused, and counts the others', async () => {
    const many = Array.from({ length: 7 }, (_, index) => testSigner(index + 10))
    const warning = await expire(many.map((signer) => createSignedRefusal(received.id, { signer, reason: 'disk' })))
    assert.match(warning, /: (?:0x[0-9a-f]{8},? ){4}and 3 more; /)
  })

  for (const reason of REFUSAL_REASONS) {
    it(`describes the refusal reason ${reason}`, async () => {
      const warning = await expire([createSignedRefusal(received.id, { signer: carol, reason })])
      assert.match(warning, /; [a-z ,]{10,}: 0x[0-9a-f]{8}; /)
    })
  }
})

describe('a statement with the maximum number of refusals', () => {
  it('gets no refusal from this node, which only logs the price difference', async () => {
    const { driver, clock, engine, refusals, setLocalPrice, logger } = createDriver()
    setLocalPrice('2000')
    const received = attest(statement({ proposer: bob.address }), bob)
    driver.handle({ kind: 'received', attestation: received, reemit: false })
    for (let number = 10; number < 10 + ENGINE_SETTINGS.maximumSigners; number++) {
      driver.handle({
        kind: 'refused',
        refusal: createSignedRefusal(received.id, { signer: testSigner(number), reason: 'disk' }),
      })
    }
    await clock.advance(BATCH_PAUSE_MS)
    assert.deepEqual(refusals, [])
    assert.equal(engine.pool.get(received.id)?.refusals.has(alice.address), false)
    assert.match(logger.at('warn').join('\n'), / 3021\.455\b.* 2000\b/)
  })
})

describe('equivocation', () => {
  const first = statement({ proposer: bob.address })
  const second = statement({ proposer: bob.address, price: price('3021.456') })

  it('is logged as an error, counted and stored as evidence once per signer', async () => {
    const { receive, logger, counters, evidence } = createDriver()
    for (let i = 0; i < 2; i++) for (const one of [first, second]) await receive(attest(one, bob, carol))
    const errors = logger.at('error')
    assert.equal(errors.length, 2)
    assert.match(
      errors[0] ?? '',
      new RegExp(`${bob.address} .*ETH-USD.* \\d+, 3021\\.45\\d and 3021\\.45\\d; .* gossip-price evidence list`),
    )
    assert.match(errors[1] ?? '', new RegExp(`${carol.address} .*ETH-USD`))
    assert.deepEqual(
      evidence.map(({ signer }) => signer),
      [bob.address, carol.address],
    )
    assert.equal(counters.count('gp_equivocations_total'), 2)
  })

  it('prevents this node from signing the second statement, and it publishes a refusal', async () => {
    const { receive, published, refusals } = createDriver()
    await receive(attest(first, bob))
    await receive(attest(second, bob))
    assert.deepEqual(published, [attest(first).id])
    assert.deepEqual(
      refusals.map(({ refusal }) => [refusal.statement, refusal.reason, refusal.signedInstead]),
      [[attest(second).id, 'slot-signed', attest(first).id]],
    )
  })

  it('prevents this node from signing either statement when both arrive at the same time', async () => {
    const { driver, clock, published, refusals } = createDriver()
    for (const one of [first, second]) driver.handle({ kind: 'received', attestation: attest(one, bob), reemit: false })
    await clock.advance(BATCH_PAUSE_MS)
    assert.deepEqual(published, [])
    assert.deepEqual(
      refusals.map(({ refusal }) => refusal.reason),
      ['slot-contested', 'slot-contested'],
    )
  })

  it('with this node’s own key is logged as use of the key by another process', async () => {
    const { receive, logger } = createDriver()
    await receive(attest(first, bob, alice))
    await receive(attest(second, bob, alice))
    const errors = logger.at('error').filter((line) => line.includes(alice.address))
    assert.ok(errors.some((line) => line.startsWith('THIS NODE')))
  })

  it('logs one error when the evidence cannot be written to disk, and retries until it succeeds', async () => {
    const { receive, logger, disk, driver, clock, evidence } = createDriver()
    disk.refuses = new Error('disk full')
    await receive(attest(first, bob))
    await receive(attest(second, bob))
    await clock.advance(200_000)
    const errors = logger.at('error').filter((line) => line.includes('GP_DATADIR'))
    assert.equal(errors.length, 1)
    assert.equal(evidence.length, 0)
    disk.refuses = undefined
    await clock.advance(60_000)
    assert.equal(evidence.length, 1)
    await driver.stop()
  })

  it('does not block shutdown when the evidence cannot be written to disk', async () => {
    const { receive, disk, driver } = createDriver()
    disk.refuses = new Error('disk full')
    await receive(attest(first, bob))
    await receive(attest(second, bob))
    await driver.stop()
  })

  it('a node that cannot delete old rounds from its signing history still proposes', async () => {
    const { driver, clock, memory, published, logger } = createDriver()
    memory.refusesToForget = new Error('disk full')
    const proposing = driver.propose(observe('3021.455', clock), undefined)
    await clock.advance(0)
    await proposing
    assert.equal(published.length, 1)
    assert.deepEqual(logger.at('error'), [])
  })
})

describe('a signature with this node’s key that this node did not create', () => {
  const own = statement({ proposer: alice.address })

  it('stops all signing, and is counted every time, if its round began after the node started', async () => {
    const node = createDriver()
    await node.clock.advance(INTERVAL_MS)
    const observedAt = node.clock.now().wallMs
    await node.receive(attest(statement({ proposer: bob.address, observedAt }), bob, alice))
    await node.receive(attest(statement({ proposer: carol.address, observedAt }), carol, alice))
    assert.equal(node.logger.at('error').length, 1)
    assert.equal(node.counters.count('gp_foreign_signatures_total'), 2)
    const proposing = node.driver.propose(observe('3000', node.clock), undefined)
    await node.clock.advance(0)
    await proposing
    assert.deepEqual(node.memory.writes, [])
  })

  it('prevents this node from proposing another statement in the same slot', async () => {
    const node = createDriver()
    node.setLocalPrice('1')
    await node.receive(attest(own, alice))
    const proposing = node.driver.propose(observe('3000', node.clock), undefined)
    await node.clock.advance(0)
    await proposing
    assert.deepEqual(node.memory.writes, [])
    assert.deepEqual(node.published, [])
    assert.match(node.logger.at('info').join('\n'), /^not proposed: .*$/)
  })

  it('prevents another proposal in its slot even if the signing history was unreadable when it arrived', async (t) => {
    const { driver, receive, clock, memory } = createDriver()
    const { mock } = t.mock.method(memory, 'findSignedInSlot', () => {
      throw new Error('the disk is unreadable')
    })
    await receive(attest(statement(), alice))
    mock.restore()
    void driver.propose(observe('3000', clock), undefined)
    await clock.advance(1)
    assert.deepEqual(memory.writes, [])
  })

  it('is not reported for signatures in the signing history or signatures of other signers', async () => {
    const node = createDriver()
    await node.clock.advance(INTERVAL_MS)
    const others = statement({ proposer: bob.address, observedAt: node.clock.now().wallMs })
    node.memory.record([attest(others, bob, alice)])
    await node.receive(attest(others, bob, alice))
    await node.receive(attest(statement({ ...others, proposer: carol.address }), carol, bob))
    assert.deepEqual(node.logger.at('error'), [])
    assert.equal(node.counters.count('gp_foreign_signatures_total'), 0)
  })
})
