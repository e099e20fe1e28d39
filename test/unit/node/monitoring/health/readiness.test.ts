import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type ReadinessOptions,
  createReadinessCheck,
  findSigningDelay,
  isNetworkSigningWithoutNode,
} from '../../../../../src/node/monitoring/health/readiness.ts'
import { createFixedSettings } from '../../../../../src/protocol/network.ts'
import { createSettings } from '../../../../helpers/core/test-driver.ts'
import { TestEngine, attestFake } from '../../../../helpers/core/test-engine.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { alice, bob, carol, dave, INTERVAL_MS, statement } from '../../../../helpers/protocol/statements.ts'

/** A mock node whose state the tests change, with its readiness check. */
function createReadyNode(intervalMs = INTERVAL_MS, source = 'coinbase') {
  const clock = new ManualClock()
  const found = {
    peers: 2,
    mesh: 2,
    reach: undefined as string | undefined,
    isIsolated: false,
    hasUnlistedKeys: false,
    hasEarlyQuorum: true,
    priceAtMs: undefined as number | undefined,
    table: undefined as string | undefined,
    clock: undefined as string | undefined,
    disk: undefined as string | undefined,
    signing: undefined as string | undefined,
    source: undefined as string | undefined,
    sharedKey: undefined as string | undefined,
    oldestMs: undefined as number | undefined,
    hold: undefined as string | undefined,
    hasWriterStarted: true,
    hasReachedDatabase: true,
    hasProbeSucceeded: true,
    sourceFailure: undefined as string | undefined,
  }
  const node: ReadinessOptions['node'] = {
    topics: { prices: { countPeers: () => found.peers, countMeshPeers: () => found.mesh } },
    findReachProblem: () =>
      found.reach === undefined
        ? undefined
        : {
            about: found.reach,
            reason: found.reach,
            isIsolated: found.isIsolated,
            hasUnlistedKeys: found.hasUnlistedKeys,
          },
    hasEarlyQuorum: () => found.hasEarlyQuorum,
    writer: {
      countWaiting: () => 0,
      getOldestWaitMs: () => found.oldestMs,
      getOutageMs: () => undefined,
      getProblem: () => found.table,
      describeHold: () => found.hold,
      get hasStarted() {
        return found.hasWriterStarted
      },
    },
    signer: { getProblem: () => found.sharedKey },
    clockMonitor: { getProblem: () => found.clock, getOthersAheadMs: () => undefined },
    lastPriceAtMs: () => found.priceAtMs,
    hasReachedDatabase: () => found.hasReachedDatabase,
  }
  const findProblems = createReadinessCheck({
    node,
    getDiskProblem: () => found.disk,
    getSigningProblem: () => found.signing,
    getSourceProblem: () => found.source,
    sources: () => [
      { name: source, pair: 'ETH-USD', price: undefined, observedAtMs: undefined, problem: found.sourceFailure },
    ],
    hasSourceProbeSucceeded: () => found.hasProbeSucceeded,
    clock,
    settings: createFixedSettings({ ...createSettings([alice, bob, carol]), intervalMs, source }),
  })
  return { clock, found, findProblems, readiness: () => findProblems().map(({ code }) => code) }
}

function formatTimeAgo(clock: ManualClock, ms: number): string {
  return `${new Date(clock.now().wallMs - ms).toISOString().slice(0, 19)}Z`
}

describe('the readiness check', () => {
  it('is not ready because of peers that cannot sign, and reports unlisted keys immediately', () => {
    const { found, findProblems, readiness } = createReadyNode()
    Object.assign(found, { peers: 3, reach: 'the cause', hasEarlyQuorum: false })
    assert.deepEqual(readiness(), ['peers'])
    found.hasUnlistedKeys = true
    assert.match(findProblems()[0]?.reason ?? '', /the cause$/)
  })

  it('reports ready as soon as enough signers are connected, before any status is received', () => {
    const { found, readiness } = createReadyNode()
    found.reach = 'no status has come yet'
    assert.deepEqual(readiness(), [])
    found.peers = 1
    assert.deepEqual(readiness(), ['peers'])
    found.reach = undefined
    assert.deepEqual(readiness(), [], 'the other nodes are reachable through this peer')
  })

  it('is not ready until the price source has responded, and gives the cause as soon as a request fails', () => {
    const { clock, found, findProblems, readiness } = createReadyNode()
    found.hasProbeSucceeded = false
    assert.deepEqual(readiness(), ['starting'])
    found.sourceFailure = 'connection refused'
    assert.deepEqual(readiness(), ['price'])
    assert.match(findProblems()[0]?.reason ?? '', /connection refused$/)
    found.priceAtMs = clock.now().monoMs
    assert.deepEqual(readiness(), [], 'a single failure after the first price is tolerated')
  })

  it('is not ready until the database has responded', () => {
    const { found, readiness } = createReadyNode()
    found.hasReachedDatabase = false
    assert.deepEqual(readiness(), ['starting'])
    found.table = 'wrong password'
    assert.deepEqual(readiness(), ['table'])
  })

  it("doesn't blame the database while the node waits for a peer", () => {
    const { found, findProblems, readiness } = createReadyNode()
    found.hasReachedDatabase = false
    found.hasWriterStarted = false
    assert.deepEqual(readiness(), ['starting'])
    assert.match(findProblems()[0]?.reason ?? '', /\bpeer\b/)
  })

  it('reports a problem while the gossipsub mesh is empty', () => {
    const { found, readiness } = createReadyNode()
    found.mesh = 0
    assert.deepEqual(readiness(), ['mesh'])
  })

  it('reports why a quorum is unreachable, starting one minute after startup', async () => {
    const { clock, found, findProblems, readiness } = createReadyNode()
    await clock.advance(60_001)
    found.priceAtMs = clock.now().monoMs
    assert.deepEqual(readiness(), [])
    found.reach = 'this node is connected to no other'
    assert.deepEqual(readiness(), ['signers'])
    assert.match(findProblems()[0]?.reason ?? '', / 3 .* this node is connected to no other$/)
  })

  it('adds the code isolated from the start if the node has no peer to contact', async () => {
    const { clock, found, readiness } = createReadyNode()
    Object.assign(found, { peers: 0, reach: 'this node has no peer to contact', isIsolated: true })
    assert.deepEqual(readiness(), ['peers', 'isolated'])
    await clock.advance(60_001)
    found.priceAtMs = clock.now().monoMs
    assert.deepEqual(readiness(), ['signers', 'isolated'])
  })

  it('reports a problem if no price arrives in the first minute of a round', async () => {
    const { clock, found, findProblems, readiness } = createReadyNode()
    await clock.advance(60_000)
    assert.deepEqual(readiness(), [])
    await clock.advance(1_000)
    const [problem, ...others] = findProblems()
    assert.deepEqual([problem?.code, others], ['price', []])
    assert.ok(problem?.reason.endsWith(` ${formatTimeAgo(clock, 61_000)}`), problem?.reason)
    await clock.advance(60_000)
    assert.deepEqual(findProblems(), [problem], 'the time does not change while the fault persists')
    found.priceAtMs = clock.now().monoMs
    assert.deepEqual(readiness(), [])
    const restOfRoundMs = INTERVAL_MS - (clock.now().wallMs % INTERVAL_MS)
    await clock.advance(restOfRoundMs + 60_000)
    assert.deepEqual(readiness(), [])
    await clock.advance(1_000)
    assert.equal(readiness().length, 1)
    await clock.advance(INTERVAL_MS)
    assert.equal(readiness().length, 1, 'the next round has none either')
  })

  it('allows time for the chain to confirm a uniswap-v3 price, but reports a missing setting immediately', async () => {
    const { clock, found, findProblems, readiness } = createReadyNode(INTERVAL_MS, 'uniswap-v3')
    found.source = 'it needs GP_RPC'
    assert.deepEqual(findProblems(), [{ code: 'price', reason: 'it needs GP_RPC' }])
    found.source = undefined
    await clock.advance(110_000)
    assert.deepEqual(readiness(), [])
    await clock.advance(3_000)
    assert.deepEqual(readiness(), ['price'])
  })

  it('allows at least one minute for the first price if rounds are short', async () => {
    const { clock, found, readiness } = createReadyNode(10_000)
    await clock.advance(60_000)
    assert.deepEqual(readiness(), [])
    found.priceAtMs = clock.now().monoMs
    await clock.advance(30_000)
    assert.deepEqual(readiness(), [])
    await clock.advance(1_000)
    assert.deepEqual(readiness(), ['price'])
  })

  it('reports clock, disk, signer, table and delayed-row problems, each with its reason', () => {
    const { clock, found, findProblems, readiness } = createReadyNode()
    found.clock = 'the clock is off'
    found.disk = 'the disk is full'
    found.signing = 'signer:9000 cannot be reached'
    found.sharedKey = 'another process has the key'
    found.table = 'nobody answers'
    found.oldestMs = 300_000
    const reasons = [found.clock, found.disk, found.signing, found.sharedKey, found.table]
    assert.deepEqual(readiness(), ['clock', 'disk', 'signer', 'shared-key', 'table'])
    for (const [index, { reason }] of findProblems().entries()) assert.ok(reason.endsWith(reasons[index] ?? ''), reason)
    found.oldestMs = 301_000
    const { code, reason } = findProblems().at(-1) ?? assert.fail()
    assert.equal(code, 'waiting-row')
    assert.ok(reason.endsWith(` ${formatTimeAgo(clock, 301_000)}`), reason)

    found.hold = 'too few signers have sent their versions'
    const isHoldReportedAfter = (oldestMs: number): boolean => {
      found.oldestMs = oldestMs
      return findProblems().some(
        (problem) => problem.code === 'waiting-row' && problem.reason.endsWith(`${found.hold}`),
      )
    }
    assert.deepEqual([10_000, 10_001, 301_000].map(isHoldReportedAfter), [false, true, true])
  })
})

function checkSigning({ address = alice.address, completeFromMs = 0, hasProposed = true }, clock = new ManualClock()) {
  const node = { signer: { address, completeFromMs }, hasProposed: () => hasProposed }
  return findSigningDelay(node, { clock, settings: createFixedSettings(createSettings([alice, bob])) })
}

describe('the signing check', () => {
  it('passes only after the first proposal', () => {
    assert.notEqual(checkSigning({ hasProposed: false }), undefined)
    assert.equal(checkSigning({ hasProposed: true }), undefined)
  })

  it('fails for a key that is not a signer, even if it has signed before', () => {
    assert.match(checkSigning({ address: carol.address }) ?? '', /GP_SIGNERS/)
  })

  it('fails until the first round that the signing history covers completely', async () => {
    const clock = new ManualClock()
    const completeFromMs = clock.now().wallMs + 1
    const untilNextRoundMs = INTERVAL_MS - (clock.now().wallMs % INTERVAL_MS)
    await clock.advance(untilNextRoundMs - 1)
    assert.ok(checkSigning({ completeFromMs }, clock)?.endsWith(formatTimeAgo(clock, -1)))
    await clock.advance(1)
    assert.equal(checkSigning({ completeFromMs }, clock), undefined)
  })
})

describe('isNetworkSigningWithoutNode', () => {
  it("is true only once a round after the node's last price has a quorum", () => {
    const test = new TestEngine()
    const { clock, engine } = test
    const settings = createFixedSettings(createSettings([alice, bob, carol, dave]))
    const isSigning = (priceAgeMs: number): boolean =>
      isNetworkSigningWithoutNode({ engine, lastPriceAtMs: () => clock.now().monoMs - priceAgeMs }, { clock, settings })

    const proposal = statement({ proposer: bob.address })
    test.receive(attestFake(proposal, bob, carol))
    assert.equal(isSigning(INTERVAL_MS), false)
    test.receive(attestFake(proposal, bob, dave))
    assert.deepEqual([isSigning(INTERVAL_MS), isSigning(0)], [true, false])
  })
})
