import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type CoSignResult, type CoSignOptions, coSign } from '../../../../src/core/consensus/co-signer.ts'
import type { LocalObservations } from '../../../../src/core/consensus/price-check.ts'
import { ProposalChanges } from '../../../../src/core/consensus/proposal-changes.ts'
import { Signer } from '../../../../src/core/consensus/signer.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { MAX_CO_SIGN_DELAY_MS, CO_SIGN_WAIT_MS, computeCoSignDelayMs } from '../../../../src/core/consensus/timing.ts'
import { ANYONE, createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { type Attestation, type PriceStatement, getRoundAt } from '../../../../src/protocol/statement.ts'
import { TestEngine, ENGINE_SETTINGS, attestFake as attest } from '../../../helpers/core/test-engine.ts'
import { createKeyedHashCurve } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { createObservations } from '../../../helpers/core/test-driver.ts'
import { SigningHistoryInMemory } from '../../../helpers/core/signing-history-in-memory.ts'
import { OBSERVED_AT, type TestSigner, price, statement, testSigners } from '../../../helpers/protocol/statements.ts'
import { NO_SIGNER_GUARDS, NO_RESTART_CHECK } from '../../../helpers/no-guards.ts'

const signers = testSigners(40)
const [proposer = assert.fail(), ...others] = signers
const addresses = signers.map(({ address }) => address)
const proposed = statement({ proposer: proposer.address })
const { id } = attest(proposed, proposer)
const entries = addresses.map((address) => ({ address, fromRound: undefined, toRound: undefined }))
const closed = createSignerSet(entries)

function getDelayMs({ address }: TestSigner, statementId = id): number {
  return computeCoSignDelayMs(
    { id: statementId, proposer: proposer.address, localSigner: address },
    { among: addresses, maximumSigners: ENGINE_SETTINGS.maximumSigners },
  )
}

const inTurn = others.toSorted((a, b) => getDelayMs(a) - getDelayMs(b))
const atOnce = inTurn.slice(0, ENGINE_SETTINGS.maximumSigners - 1)
const [first = assert.fail(), second = assert.fail()] = inTurn.slice(ENGINE_SETTINGS.maximumSigners - 1)
const last = inTurn.at(-1) ?? assert.fail()

const FEED_MS = 200
const createObservation = (pair: string) => ({ pair, price: proposed.price, observedAtMs: OBSERVED_AT })

/** A node with the key `own` that has received the statement and considers signing it. */
function consider(
  localSigner: TestSigner,
  {
    near = (pair) => Promise.resolve(createObservation(pair)),
    arrivesAfterMs = 0,
    proposal = proposed,
    engine = new TestEngine(),
    ...options
  }: {
    readonly near?: LocalObservations['getNearest']
    readonly arrivesAfterMs?: number
    readonly proposal?: PriceStatement
    readonly engine?: TestEngine
  } & Partial<Pick<CoSignOptions, 'signal' | 'settings'>> = {},
) {
  const { clock } = engine
  const history = new SigningHistoryInMemory()
  const curve = createKeyedHashCurve()
  const signer = new Signer(
    { signingHistory: history, clock, logger: new RecordingLogger() },
    { ...NO_SIGNER_GUARDS, key: createLocalSigner(curve, localSigner), intervalMs: ENGINE_SETTINGS.intervalMs },
  )
  clock.jumpWall(arrivesAfterMs)
  const received = attest(proposal, proposer)
  engine.receive(received)
  // A second proposal of the same price puts the statement within the honest range.
  engine.receive(attest({ ...proposal, proposer: localSigner.address }, localSigner))
  const startMs = clock.now().monoMs
  const requests: number[] = []
  const results: { readonly atMs: number; readonly result: CoSignResult | { readonly thrown: unknown } }[] = []
  const note = (result: CoSignResult | { readonly thrown: unknown }): void => {
    results.push({ atMs: clock.now().monoMs - startMs, result })
  }
  const observations = createObservations((pair, about) => {
    requests.push(clock.now().monoMs - startMs)
    return near(pair, about)
  })
  const settings = { ...ENGINE_SETTINGS, maxDeviation: 10n ** 7n, signers: closed }
  coSign(
    {
      ...NO_RESTART_CHECK,
      signer,
      observations,
      clock,
      pool: engine.engine.pool,
      changes: new ProposalChanges(clock),
      requestMissingProposals() {},
    },
    { id: received.id, statement: proposal, settings, ...options },
  ).then(note, (thrown: unknown) => note({ thrown }))
  return { engine, clock, history, requests, results }
}

function attestByQuorum(): Attestation {
  return attest(proposed, proposer, ...atOnce)
}

const wasSigned = (result: unknown): boolean => typeof result === 'object' && result !== null && 'signature' in result

describe('a signer', () => {
  it('does not wait when it is among the first', async () => {
    for (const localSigner of atOnce) {
      const node = consider(localSigner)
      await node.clock.advance(0)
      assert.deepEqual(
        node.results.map(({ result }) => wasSigned(result)),
        [true],
      )
    }
  })

  it('requests a price and signs only after its delay', async () => {
    for (const localSigner of [first, second, last]) {
      const node = consider(localSigner)
      await node.clock.advance(getDelayMs(localSigner) - 1)
      assert.deepEqual([node.requests, node.results], [[], []])
      await node.clock.advance(1)
      assert.deepEqual(node.requests, [getDelayMs(localSigner)])
      assert.deepEqual(
        node.results.map(({ atMs, result }) => [atMs, wasSigned(result)]),
        [[getDelayMs(localSigner), true]],
      )
    }
  })

  it('stores its signature together with those received during its delay', async () => {
    const node = consider(first)
    node.engine.receive(attest(proposed, proposer, ...atOnce.slice(1)))
    await node.clock.advance(getDelayMs(first))
    assert.equal(node.history.writes.flat()[0]?.signatures.size, ENGINE_SETTINGS.maximumSigners)
  })

  it('neither signs, refuses nor requests a price when the set is full after its delay', async () => {
    const node = consider(first)
    await node.clock.advance(getDelayMs(first) - 1)
    node.engine.receive(attestByQuorum())
    await node.clock.advance(1)
    assert.deepEqual(node.results, [{ atMs: getDelayMs(first), result: { notNeeded: true } }])
    assert.deepEqual([node.requests, node.history.writes], [[], []])
  })

  it('does not act when the set has closed below its maximum, or the statement was dropped', async () => {
    for (const end of ['closed', 'committed', 'dropped'] as const) {
      const node = consider(last, { engine: new TestEngine({ quietPeriodMs: 1_000 }) })
      if (end !== 'dropped') node.engine.receive(attest(proposed, proposer, ...atOnce.slice(0, 2)))
      await node.clock.advance(1_000)
      if (end === 'committed') node.engine.settle(id)
      if (end === 'dropped') node.clock.jumpWall(2 * ENGINE_SETTINGS.intervalMs)
      node.engine.handle({ kind: 'tick' })
      await node.clock.advance(MAX_CO_SIGN_DELAY_MS)
      assert.deepEqual(
        node.results.map(({ result }) => result),
        [{ notNeeded: true }],
        end,
      )
      assert.deepEqual(node.requests, [])
    }
  })

  it('signs a statement that reached quorum long ago, as long as its set accepts another signature', async () => {
    const node = consider(last)
    node.engine.receive(attest(proposed, proposer, ...atOnce.slice(1)))
    await node.clock.advance(getDelayMs(last))
    assert.deepEqual(
      node.results.map(({ result }) => wasSigned(result)),
      [true],
    )
  })

  it('does not sign in a slot that became contested during its delay', async () => {
    const node = consider(first)
    node.engine.receive(attest(statement({ proposer: proposer.address, price: price('3021.456') }), proposer))
    await node.clock.advance(getDelayMs(first))
    assert.deepEqual(
      node.results.map(({ result }) => 'objection' in result && result.objection.code),
      ['slot-contested'],
    )
    assert.deepEqual(node.requests, [])
  })

  it('measures its delay with the monotonic clock', async () => {
    const node = consider(first)
    node.clock.jumpWall(-5_000)
    await node.clock.advance(getDelayMs(first) - 1)
    assert.equal(node.results.length, 0)
    await node.clock.advance(1)
    assert.equal(node.results.length, 1)
  })

  it('stops waiting when aborted, and leaves no timer behind', async () => {
    const stopping = new AbortController()
    const node = consider(first, { signal: stopping.signal })
    await node.clock.advance(10)
    const timers = node.clock.pending
    stopping.abort(new Error('stopping'))
    await node.clock.settle()
    assert.deepEqual(
      node.results.map(({ result }) => result),
      [{ thrown: stopping.signal.reason }],
    )
    assert.equal(node.clock.pending, timers - 1)
  })
})

describe("a signer's delay", () => {
  it('is at most half of the time that is left in the co-sign window', async () => {
    const node = consider(last, { arrivesAfterMs: 58_000 })
    await node.clock.advance(1_000)
    assert.deepEqual(
      node.results.map(({ atMs, result }) => [atMs, wasSigned(result)]),
      [[1_000, true]],
    )
  })

  it('is at most half of the time that is left in the collect window if rounds are short', async () => {
    const intervalMs = 1_000
    const engine = new TestEngine({ intervalMs })
    const proposal = { ...proposed, round: Math.floor(OBSERVED_AT / intervalMs) as PriceStatement['round'] }
    const settings = { ...ENGINE_SETTINGS, intervalMs, maxDeviation: 10n ** 7n, signers: closed }
    const ofSigner = attest(proposal, proposer).id
    const slow = others.toSorted((a, b) => getDelayMs(a, ofSigner) - getDelayMs(b, ofSigner)).at(-1) ?? assert.fail()
    const node = consider(slow, { engine, proposal, settings })
    await node.clock.advance(1_000)
    assert.deepEqual(node.requests, [1_000])
  })

  it('is not shortened for a statement that is too old to be signed, which is then refused', async () => {
    const node = consider(first, { arrivesAfterMs: 61_000 })
    await node.clock.advance(getDelayMs(first))
    assert.deepEqual(
      node.results.map(({ atMs, result }) => [atMs, 'objection' in result && result.objection.code]),
      [[getDelayMs(first), 'outside-window']],
    )
  })

  it('is repeated after a long wait for a price, since all feeds may have recovered at the same time', async () => {
    const node = consider(first, {
      near: async (pair) => {
        await node.clock.sleep(CO_SIGN_WAIT_MS + 1)
        return createObservation(pair)
      },
    })
    await node.clock.advance(getDelayMs(first) + CO_SIGN_WAIT_MS + 1)
    assert.equal(node.results.length, 0)
    node.engine.receive(attestByQuorum())
    await node.clock.advance(getDelayMs(first))
    assert.deepEqual(
      node.results.map(({ result }) => result),
      [{ notNeeded: true }],
    )
  })

  it('is also shortened when it is repeated, so that the statement can still be signed', async () => {
    const RECOVERED_MS = 56_000
    const node = consider(last, {
      near: async (pair) => {
        await node.clock.sleep(RECOVERED_MS - getDelayMs(last))
        return createObservation(pair)
      },
    })
    await node.clock.advance(60_000 - 1)
    assert.deepEqual(
      node.results.map(({ atMs, result }) => [atMs, wasSigned(result)]),
      [[RECOVERED_MS + (60_000 - RECOVERED_MS) / 2, true]],
    )
  })

  it('is not repeated after a short wait for a price, and a set that is full by then gets no signature', async () => {
    for (const isFull of [false, true]) {
      const node = consider(first, {
        near: async (pair) => {
          await node.clock.sleep(FEED_MS)
          if (isFull) node.engine.receive(attestByQuorum())
          return createObservation(pair)
        },
      })
      await node.clock.advance(getDelayMs(first) + FEED_MS)
      assert.deepEqual(
        node.results.map(({ result }) => wasSigned(result)),
        [!isFull],
      )
    }
  })

  it('is repeated in full before a refusal for a missing price, since the feeds of all nodes time out at the same time', async () => {
    const TIMEOUT_MS = 59_900
    const node = consider(first, {
      near: async () => {
        await node.clock.sleep(TIMEOUT_MS - getDelayMs(first))
        return { reason: 'down' }
      },
    })
    await node.clock.advance(TIMEOUT_MS + getDelayMs(first) - 1)
    assert.equal(node.results.length, 0)
    await node.clock.advance(1)
    assert.deepEqual(
      node.results.map(({ result }) => 'objection' in result && result.objection.code),
      ['feed-down'],
    )
  })
})

describe('a signer without a local price', () => {
  it('requests a price only while its refusal can still be accepted', async () => {
    for (const [intervalMs, waitsMs] of [
      [600_000, 60_000],
      [10_000, 17_000],
    ] as const) {
      const requests: number[] = []
      const node = consider(atOnce[0] ?? assert.fail(), {
        settings: { ...ENGINE_SETTINGS, intervalMs, maxDeviation: 10n ** 7n, signers: closed },
        proposal: statement({ proposer: proposer.address, round: getRoundAt(OBSERVED_AT, intervalMs) }),
        near: (_pair, { untilMs }) => {
          requests.push(untilMs - OBSERVED_AT)
          return Promise.resolve({ reason: 'down' })
        },
      })
      await node.clock.advance(0)
      assert.deepEqual(requests, [waitsMs])
    }
  })

  it('refuses a statement whose set has closed in the meantime, but not one whose set is full', async () => {
    for (const isFull of [false, true]) {
      const localSigner =
        inTurn.find((one) => !atOnce.slice(0, ENGINE_SETTINGS.minimumSigners).includes(one)) ?? assert.fail()
      const node = consider(localSigner, {
        near: async () => {
          node.engine.receive(
            isFull ? attestByQuorum() : attest(proposed, proposer, ...atOnce.slice(0, ENGINE_SETTINGS.minimumSigners)),
          )
          await node.clock.sleep(3 * ENGINE_SETTINGS.quietPeriodMs)
          assert.equal(node.engine.engine.pool.get(id)?.isOpen, false)
          return { reason: 'down' }
        },
      })
      await node.clock.advance(0)
      await node.clock.advance(3 * ENGINE_SETTINGS.quietPeriodMs)
      await node.clock.advance(20_000)
      assert.deepEqual(
        node.results.map(({ result }) => ('objection' in result ? result.objection.code : 'notNeeded' in result)),
        [isFull ? true : 'feed-down'],
      )
    }
  })
})

describe('in an open network', () => {
  const settings = { ...ENGINE_SETTINGS, maxDeviation: 10n ** 7n, signers: ANYONE }

  it('all signers sign immediately if all known signers fit in the set', async () => {
    const node = consider(last, { settings })
    await node.clock.advance(0)
    assert.equal(node.results.length, 1)
  })

  it('signers seen in the current or the previous round take turns', async () => {
    const engine = new TestEngine({ maximumSigners: 64 })
    const before = { ...proposed, observedAt: OBSERVED_AT - 1, round: (proposed.round - 1) as PriceStatement['round'] }
    engine.receive(attest(before, proposer, ...others.slice(0, 20)))
    engine.receive(attest(statement({ pair: 'BTC-USD', proposer: proposer.address }), proposer, ...others.slice(20)))
    const node = consider(last, { settings, engine })
    await node.clock.advance(getDelayMs(last) - 1)
    assert.equal(node.results.length, 0)
    await node.clock.advance(1)
    assert.equal(node.results.length, 1)
  })
})
