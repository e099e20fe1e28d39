import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type CoSignResult,
  type CoSignOptions,
  type CoSignerComponents,
  coSign,
} from '../../../../src/core/consensus/co-signer.ts'
import { type Objection, toRefusal } from '../../../../src/core/consensus/objection.ts'
import type { LocalObservations } from '../../../../src/core/consensus/price-check.ts'
import { ProposalChanges } from '../../../../src/core/consensus/proposal-changes.ts'
import { Signer } from '../../../../src/core/consensus/signer.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import type { Observation, Price } from '../../../../src/protocol/price.ts'
import { ANYONE, createSignerSet } from '../../../../src/protocol/signer-set.ts'
import type { Attestation, PriceStatement, SignatureSet } from '../../../../src/protocol/statement.ts'
import { createObservations } from '../../../helpers/core/test-driver.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { SigningHistoryInMemory } from '../../../helpers/core/signing-history-in-memory.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attest,
  bob,
  digest,
  price,
  round,
  statement,
  testCurve,
  testSigners,
} from '../../../helpers/protocol/statements.ts'
import { NO_SIGNER_GUARDS, NO_RESTART_CHECK } from '../../../helpers/no-guards.ts'

const ONE_PERCENT = 10n ** 7n
const LOCAL_PRICE = price('3000')
const proposed = statement({ price: LOCAL_PRICE })
const POOL = {
  get: () => ({ isOpen: true, signatures: new Map() }),
  isContested: () => false,
  getRecentSigners: () => [],
  // A second proposal of the same price puts every statement within the honest range.
  getProposals: (one: PriceStatement) => ({ all: [one, { ...one, proposer: bob.address }], withQuorum: [] }),
}

interface PriceRequest {
  readonly pair: string
  readonly observedAtMs: number
  readonly withinMs: number
  readonly untilMs: number
}

/** Bob's node, which observes a price of 3000 for every pair by default. */
function createCoSigner(observe: LocalObservations['getNearest'] = (pair) => Promise.resolve(createObservation(pair))) {
  const clock = new ManualClock()
  const history = new SigningHistoryInMemory()
  const logger = new RecordingLogger()
  const signer = new Signer(
    { signingHistory: history, clock, logger },
    { ...NO_SIGNER_GUARDS, key: createLocalSigner(testCurve, bob), intervalMs: INTERVAL_MS },
  )
  const requests: PriceRequest[] = []
  const settings: CoSignOptions['settings'] = {
    intervalMs: INTERVAL_MS,
    maxDeviation: ONE_PERCENT,
    minimumSigners: 3,
    maximumSigners: 3,
    signers: ANYONE,
  }
  const observations = createObservations((pair, options) => {
    requests.push({ pair, ...options })
    return observe(pair, options)
  })
  let signatures: SignatureSet = new Map()
  let contested = false
  const decide = async (
    one: PriceStatement,
    others = settings,
    overrides: Partial<CoSignerComponents> = {},
  ): Promise<ReturnType<typeof getOutcome>> => {
    const pool = { ...POOL, get: () => ({ isOpen: true, signatures }), isContested: () => contested }
    const components = {
      signer,
      observations,
      clock,
      pool,
      changes: new ProposalChanges(clock),
      requestMissingProposals() {},
      ...NO_RESTART_CHECK,
      ...overrides,
    }
    const result = coSign(components, { id: digest(one), statement: one, settings: others })
    await clock.settle()
    await clock.advance(0)
    return getOutcome(await result)
  }
  const hold = (attestation: Attestation): void => {
    signatures = attestation.signatures
  }
  const contest = (): void => {
    contested = true
  }
  return { clock, history, signer, requests, settings, decide, hold, contest }
}

function getOutcome(result: CoSignResult): Objection['code'] | 'signed' | 'not needed' {
  if ('notNeeded' in result) return 'not needed'
  return 'objection' in result ? result.objection.code : 'signed'
}

function createObservation(pair: string, localPrice: Price = LOCAL_PRICE): Observation {
  return { pair, price: localPrice, observedAtMs: OBSERVED_AT }
}

describe('a co-signing node', () => {
  it('signs an acceptable statement, and stores it with the signatures received so far', async () => {
    const { history, decide, hold } = createCoSigner()
    hold(attest(proposed, alice))
    assert.equal(await decide(proposed), 'signed')
    assert.deepEqual(history.writes, [[attest(proposed, alice, bob)]])
  })

  it('refuses a statement that may be late because of what it signed before a restart', async () => {
    const { history, settings, decide } = createCoSigner()
    assert.equal(await decide(proposed, settings, { mayBeLateAfterRestart: () => true }), 'outside-window')
    assert.deepEqual(history.writes, [])
    assert.equal(await decide(proposed, settings, { mayBeLateAfterRestart: () => false }), 'signed')
  })

  it('signs nothing that has left the pool while the price was fetched', async () => {
    let isInPool = true
    const { history, settings, decide } = createCoSigner(async (pair) => {
      isInPool = false
      return createObservation(pair)
    })
    const pool = { ...POOL, get: () => (isInPool ? POOL.get() : undefined) }
    assert.equal(await decide(proposed, settings, { pool }), 'not needed')
    assert.deepEqual(history.writes, [])
  })

  it('counts its own proposal as evidence, if it has fetched no price since the round began', async () => {
    const observedAtMs = proposed.round * INTERVAL_MS - 1
    const { settings, decide } = createCoSigner(async (pair) => ({ pair, price: LOCAL_PRICE, observedAtMs }))
    // With a quorum of 5, two proposals aren't evidence by themselves. The list leaves no spare signer, so they are support.
    const signers = createSignerSet(
      testSigners(5).map(({ address }) => ({ address, fromRound: undefined, toRound: undefined })),
    )
    assert.equal(await decide(proposed, { ...settings, signers, minimumSigners: 5, maximumSigners: 5 }), 'signed')
  })

  it('requests the local price once, within 60 s of the statement’s time and until the window closes', async () => {
    const { requests, decide } = createCoSigner()
    await decide(proposed)
    const untilMs = OBSERVED_AT + 60_000
    assert.deepEqual(requests, [{ pair: 'ETH-USD', observedAtMs: OBSERVED_AT, withinMs: 60_000, untilMs }])
  })
})

describe('the co-sign window', () => {
  const edges = [
    { name: 'exactly 60 s ago', agoMs: 60_000, expected: 'signed' },
    { name: '60.001 s ago', agoMs: 60_001, expected: 'outside-window' },
    { name: 'exactly 10 s ahead', agoMs: -10_000, expected: 'signed' },
    { name: '10.001 s ahead', agoMs: -10_001, expected: 'outside-window' },
  ] as const

  for (const { name, agoMs, expected } of edges) {
    it(`${name}: ${expected}`, async () => {
      const { clock, requests, decide } = createCoSigner()
      clock.jumpWall(agoMs)
      assert.equal(await decide(proposed), expected)
      assert.equal(requests.length, expected === 'signed' ? 1 : 0, 'number of price requests')
    })
  }

  it('prevents a signature if it closes while the node waits for the local price', async () => {
    const { clock, decide, history } = createCoSigner((pair) => {
      clock.jumpWall(60_001)
      return Promise.resolve(createObservation(pair))
    })
    assert.equal(await decide(proposed), 'outside-window')
    assert.deepEqual(history.writes, [])
  })

  it('allows a signature when it is still open after the price arrives', async () => {
    const { clock, decide } = createCoSigner((pair) => {
      clock.jumpWall(60_000)
      return Promise.resolve(createObservation(pair))
    })
    assert.equal(await decide(proposed), 'signed')
  })
})

describe('the deviation', () => {
  const allowed = LOCAL_PRICE / 100n
  const edges = [
    { name: 'none', proposes: LOCAL_PRICE, expected: 'signed' },
    { name: 'exactly one percent above', proposes: LOCAL_PRICE + allowed, expected: 'signed' },
    { name: 'one unit of 10^-18 beyond, above', proposes: LOCAL_PRICE + allowed + 1n, expected: 'deviation' },
    { name: 'exactly one percent below', proposes: LOCAL_PRICE - allowed, expected: 'signed' },
    { name: 'one unit of 10^-18 beyond, below', proposes: LOCAL_PRICE - allowed - 1n, expected: 'deviation' },
    { name: 'the smallest price', proposes: 1n, expected: 'deviation' },
    { name: 'the largest price', proposes: 10n ** 36n - 1n, expected: 'deviation' },
  ] as const

  for (const { name, proposes, expected } of edges) {
    it(`${name}: ${expected}`, async () => {
      const { decide } = createCoSigner()
      assert.equal(await decide(statement({ price: proposes as Price })), expected)
    })
  }

  it('with a limit of 0 allows only the identical price', async () => {
    const { decide, settings } = createCoSigner()
    const none = { ...settings, maxDeviation: 0n }
    assert.equal(await decide(statement({ price: (LOCAL_PRICE + 1n) as Price }), none), 'deviation')
    assert.equal(await decide(statement({ price: LOCAL_PRICE }), none), 'signed')
  })

  it('is calculated exactly, relative to the local price', async () => {
    const { decide } = createCoSigner((pair) => Promise.resolve(createObservation(pair, 199n as Price)))
    assert.equal(await decide(statement({ price: 200n as Price })), 'signed')
    assert.equal(await decide(statement({ price: 201n as Price, pair: 'BTC-USD' })), 'deviation')
    const other = createCoSigner((pair) => Promise.resolve(createObservation(pair, 99n as Price)))
    assert.equal(await other.decide(statement({ price: 100n as Price })), 'deviation')
  })
})

describe('the published refusal', () => {
  const about = { network: 'test-network', statement: digest(proposed), refusedAt: OBSERVED_AT }
  const noDetails = { ownPrice: undefined, signedInstead: undefined }
  const cases = [
    {
      objection: { code: 'deviation', message: '', ownPrice: LOCAL_PRICE },
      refusal: { ...about, ...noDetails, reason: 'deviation', ownPrice: LOCAL_PRICE },
    },
    {
      objection: { code: 'slot-signed', message: '', signedInstead: digest(proposed) },
      refusal: { ...about, ...noDetails, reason: 'slot-signed', signedInstead: digest(proposed) },
    },
    { objection: { code: 'disk', message: '' }, refusal: { ...about, ...noDetails, reason: 'disk' } },
    { objection: { code: 'not-a-signer', message: '' }, refusal: undefined },
    { objection: { code: 'no-signature', message: '' }, refusal: undefined },
  ] as const

  for (const { objection, refusal } of cases) {
    it(`for ${objection.code}: ${refusal === undefined ? 'nothing' : 'the reason and its details'}`, () => {
      assert.deepEqual(toRefusal(objection, about), refusal)
    })
  }

  it('contains the observed price for a deviation, and the signed statement for a signed slot', async () => {
    const { signer, clock, settings } = createCoSigner()
    const observations = createObservations((pair) => Promise.resolve(createObservation(pair)))
    const changes = new ProposalChanges(clock)
    const requestSignature = async (one: PriceStatement) => {
      const result = coSign(
        { ...NO_RESTART_CHECK, signer, observations, clock, changes, pool: POOL, requestMissingProposals() {} },
        { id: digest(one), statement: one, settings },
      )
      await clock.advance(0)
      const settled = await result
      return 'objection' in settled ? toRefusal(settled.objection, about) : undefined
    }
    assert.equal((await requestSignature(statement({ price: price('2000') })))?.ownPrice, LOCAL_PRICE)
    assert.equal(await requestSignature(proposed), undefined)
    assert.equal((await requestSignature(statement({ price: price('3000.01') })))?.signedInstead, digest(proposed))
  })
})

describe('a node refuses', () => {
  it("while its feed is down, with the feed's error message", async () => {
    const { clock, signer, history, settings } = createCoSigner()
    const observations = createObservations(() => Promise.resolve({ reason: 'api.coinbase.com does not answer' }))
    const result = await coSign(
      {
        ...NO_RESTART_CHECK,
        signer,
        observations,
        clock,
        changes: new ProposalChanges(clock),
        requestMissingProposals() {},
        pool: POOL,
      },
      { id: digest(proposed), statement: proposed, settings },
    )
    assert.deepEqual(result, { objection: { code: 'feed-down', message: 'api.coinbase.com does not answer' } })
    assert.deepEqual(history.writes, [])
  })

  it('when it is not a signer in the round, without requesting a price', async () => {
    const { requests, decide, settings } = createCoSigner()
    const until = { address: bob.address, fromRound: undefined, toRound: round(proposed.round - 1) }
    const retired = { ...settings, signers: createSignerSet([until]) }
    assert.equal(await decide(proposed, retired), 'not-a-signer')
    const last = { ...settings, signers: createSignerSet([{ ...until, toRound: proposed.round }]) }
    assert.deepEqual(requests, [])
    assert.equal(await decide(proposed, last), 'signed')
  })

  it('when it has already signed in the slot, without requesting a price', async () => {
    const { requests, decide } = createCoSigner()
    await decide(proposed)
    assert.equal(await decide(statement({ price: price('3000.01') })), 'slot-signed')
    assert.equal(requests.length, 1)
  })

  it('a statement when it signed another one for the same slot while waiting for a price', async () => {
    const { decide, signer, clock, history } = createCoSigner(async (pair) => {
      const rival = statement({ price: price('3000.01') })
      const first = signer.sign({ id: digest(rival), statement: rival, knownSignatures: new Map() })
      await clock.advance(0)
      await first
      return createObservation(pair)
    })
    assert.equal(await decide(proposed), 'slot-signed')
    assert.equal(history.writes.flat().length, 1)
  })

  it('a statement in a contested slot, without requesting a price', async () => {
    const { requests, decide, contest, history } = createCoSigner()
    contest()
    assert.equal(await decide(proposed), 'slot-contested')
    assert.deepEqual([requests, history.writes], [[], []])
  })

  it('a statement whose slot became contested while it waited for a price', async () => {
    const { decide, contest, history } = createCoSigner((pair) => {
      contest()
      return Promise.resolve(createObservation(pair))
    })
    assert.equal(await decide(proposed), 'slot-contested')
    assert.deepEqual(history.writes, [])
  })

  it('a second statement in a contested slot because it signed the first, which is the more specific reason', async () => {
    const { decide, contest } = createCoSigner()
    await decide(proposed)
    contest()
    assert.equal(await decide(statement({ price: price('3000.01') })), 'slot-signed')
  })

  it('a round at or below the low-water mark, without requesting a price', async () => {
    const { requests, decide, history } = createCoSigner()
    history.mark = proposed.round
    assert.equal(await decide(proposed), 'old-round')
    assert.deepEqual(requests, [])
  })

  it('a round for which its signing history is incomplete, without requesting a price', async () => {
    const { requests, decide, history } = createCoSigner()
    history.completeFromMs = OBSERVED_AT + 1
    assert.equal(await decide(proposed), 'no-memory')
    assert.deepEqual(requests, [])
  })

  it('when it cannot write to its disk', async () => {
    const { decide, history } = createCoSigner()
    history.refuses = new Error('disk full')
    assert.equal(await decide(proposed), 'disk')
  })
})
