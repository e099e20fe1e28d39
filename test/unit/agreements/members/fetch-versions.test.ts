import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { MEMBERS_PROTOCOL, decodeUnverifiedVersions } from '../../../../src/agreements/members/members-message.ts'
import { NetworkAgreementDriver } from '../../../../src/agreements/members/network-agreement-driver.ts'
import { type TypedDataSigner, createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import type { RequestHandler } from '../../../../src/p2p/sync/request-streams.ts'
import { getVersionChange } from '../../../../src/protocol/members/network-version.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { IDLE_CONNECTION } from '../../../helpers/agreements/members/idle-connection.ts'
import { firstVersion, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, carol, testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const MEMBERS = [alice, bob, carol]
const FIRST = firstVersion(MEMBERS.map((member) => [member, '']))
const SECOND = nextVersion(FIRST, { deviation: 1, firstRound: 200 }, MEMBERS)
const THIRD = nextVersion(SECOND, { deviation: 2, firstRound: 300 }, MEMBERS)
/** A majority is enough for the first version of a statically configured network. */
const FIRST_WITHOUT_CAROL = signVersion(FIRST.version, [alice, bob])
/** The longest time between two of a node's periodic exchanges. */
const MAX_EXCHANGE_GAP_MS = 450_000

/** Creates nodes whose connections are older than the test, so that no exchange happens by itself. */
function createNetwork(t: TestContext) {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const handlers = new Map<string, RequestHandler>()
  const state = { requestCount: 0, downloadedVersions: 0, isFailing: false, responseFields: {} }

  function start(
    name: string,
    { chain = [FIRST], isDiskFull = false, key = undefined as TypedDataSigner | undefined } = {},
  ): NetworkAgreementDriver {
    const save = async (): Promise<void> => {
      if (isDiskFull) throw new Error('ENOSPC')
    }
    const driver = new NetworkAgreementDriver(
      { clock, random: () => 0, logger, curve: testCurve, key, save },
      { ...createSavedNetwork(FIRST), chain },
    )
    const streams = {
      ...IDLE_CONNECTION.streams,
      peers: () => [...handlers.keys()].filter((other) => other !== name),
      serve: (handler: RequestHandler) => void handlers.set(name, handler),
      async request(peerId: string, request: Uint8Array) {
        state.requestCount += 1
        if (state.isFailing) throw new Error('the stream was reset')
        const response = (await handlers.get(peerId)?.(request, name)) ?? assert.fail()
        state.downloadedVersions += decodeUnverifiedVersions(response, FIRST.version.network).length
        return Buffer.from(JSON.stringify({ ...JSON.parse(Buffer.from(response).toString()), ...state.responseFields }))
      },
    }
    driver.connect({ ...IDLE_CONNECTION, streams })
    t.after(() => driver.stop())
    return driver
  }
  return { clock, logger, state, start }
}

describe("fetching a peer's network versions", () => {
  for (const isDiskFull of [false, true]) {
    it(`adopts a missed change${isDiskFull ? ' although the disk is full' : ''}, and passes it on`, async (t) => {
      const { start } = createNetwork(t)
      start('current', { chain: [FIRST, SECOND] })
      const node = start('node', { isDiskFull })
      const onAdopted = t.mock.fn()
      node.onAdopted(onAdopted)
      assert.equal(await node.fetchVersions('current'), true)
      assert.deepEqual([node.chain.at(-1)?.id, onAdopted.mock.callCount()], [SECOND.id, 1])

      const other = start('other')
      assert.equal(await other.fetchVersions('node'), true)
      assert.equal(other.chain.at(-1)?.id, SECOND.id)
    })
  }

  it('downloads nothing from a peer with the same newest version, although a signature is missing', async (t) => {
    const { state, start } = createNetwork(t)
    const chain = [FIRST_WITHOUT_CAROL, SECOND]
    start('peer', { chain })
    assert.equal(await start('node', { chain }).fetchVersions('peer'), true)
    assert.deepEqual([state.requestCount, state.downloadedVersions], [1, 0])
  })

  for (const isDiskFull of [false, true]) {
    it(`downloads a missed version once, and no earlier one${isDiskFull ? ', although the disk is full' : ''}`, async (t) => {
      const { state, start } = createNetwork(t)
      start('peer', { chain: [FIRST_WITHOUT_CAROL, SECOND, THIRD] })
      const node = start('node', { chain: [FIRST_WITHOUT_CAROL, SECOND], isDiskFull })
      assert.equal(await node.fetchVersions('peer'), true)
      assert.deepEqual([node.chain.at(-1)?.id, state.downloadedVersions], [THIRD.id, 1])
    })
  }

  it('gets a repeat of the newest version, although a signature is missing', async (t) => {
    const { start } = createNetwork(t)
    const repeat = nextVersion(FIRST, { deviation: 1, firstRound: 200, number: 3 }, MEMBERS)
    start('peer', { chain: [FIRST_WITHOUT_CAROL, repeat] })
    const node = start('node', { chain: [FIRST_WITHOUT_CAROL, SECOND] })
    assert.deepEqual([await node.fetchVersions('peer'), node.chain.at(-1)?.id], [true, repeat.id])
  })

  it('leaves a missing signature to the periodic exchange, however often the node syncs', async (t) => {
    const { clock, start } = createNetwork(t)
    const node = start('node', { chain: [FIRST_WITHOUT_CAROL, SECOND] })
    start('peer', { chain: [FIRST, SECOND] })
    const syncIntervalMs = 20_000
    for (let elapsedMs = 0; elapsedMs <= MAX_EXCHANGE_GAP_MS; elapsedMs += syncIntervalMs) {
      assert.equal(await node.fetchVersions('peer'), true)
      await clock.advance(syncIntervalMs)
    }
    assert.equal(node.chain[0]?.signatures.size, MEMBERS.length)
  })

  it('adopts no version with too few signatures, and loses no signature to a dishonest peer', async (t) => {
    const { clock, state, start } = createNetwork(t)
    start('peer')
    const node = start('node', { chain: [FIRST_WITHOUT_CAROL, SECOND] })
    const stripped = [FIRST, SECOND, THIRD].map(({ version }) => signVersion(version, [alice]))
    for (const versions of [stripped, stripped.slice(-1)]) {
      state.responseFields = { versions: versions.map(toSignedVersionJson) }
      clock.jumpWall(60_000)
      await node.fetchVersions('peer')
      assert.deepEqual(node.chain, [FIRST_WITHOUT_CAROL, SECOND])
    }
    assert.equal(state.requestCount, 2)
  })

  it('relies on a recent exchange, but not on one from before the machine was suspended', async (t) => {
    const { clock, state, start } = createNetwork(t)
    start('peer')
    const node = start('node')
    assert.deepEqual([await node.fetchVersions('peer'), await node.fetchVersions('peer')], [true, true])
    assert.equal(state.requestCount, 1)

    state.isFailing = true
    clock.jumpWall(60_000)
    assert.equal(await node.fetchVersions('peer'), false)
  })

  const unusableFields = {
    malformed: { requests: [{}], changes: [{}] },
    'too long': { proposed: ['x'.repeat(2 * MEMBERS_PROTOCOL.requestLimit)] },
    'too costly to parse': { proposed: Array.from({ length: 40_000 }, () => ({})) },
  }
  for (const [name, fields] of Object.entries(unusableFields)) {
    it(`works although the peer's other fields are ${name}`, async (t) => {
      const { state, start } = createNetwork(t)
      start('peer', { chain: [FIRST, SECOND] })
      const node = start('node')
      state.responseFields = fields
      assert.deepEqual([await node.fetchVersions('peer'), node.chain.length], [true, 2])
    })
  }

  it('fails with a warning if the versions are unreadable', async (t) => {
    const { logger, state, start } = createNetwork(t)
    start('peer')
    state.responseFields = { versions: [{}] }
    assert.deepEqual([await start('node').fetchVersions('peer'), logger.at('warn').length], [false, 1])
  })

  it('works in both directions while a node waits for its key', async (t) => {
    const { clock, start } = createNetwork(t)
    const signature = Promise.withResolvers<Uint8Array>()
    const node = start('node', { key: { ...createLocalSigner(testCurve, alice), sign: () => signature.promise } })
    const peer = start('peer')
    const approving = node.approve(getVersionChange(SECOND.version))
    await clock.settle()

    const results: boolean[] = []
    for (const fetching of [node.fetchVersions('peer'), peer.fetchVersions('node')]) {
      void fetching.then((result) => results.push(result))
    }
    await clock.advance(0)
    signature.reject(new Error('the remote signer is down'))
    assert.deepEqual(results, [true, true])
    await approving
  })

  it("needs nothing from a peer that doesn't support the members protocol", async (t) => {
    const { state, start } = createNetwork(t)
    assert.equal(await start('node').fetchVersions('other implementation'), true)
    assert.equal(state.requestCount, 0)
  })
})
