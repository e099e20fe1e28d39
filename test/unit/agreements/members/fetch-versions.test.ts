import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { NetworkAgreementDriver } from '../../../../src/agreements/members/network-agreement-driver.ts'
import type { RequestHandler } from '../../../../src/p2p/sync/request-streams.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { IDLE_CONNECTION } from '../../../helpers/agreements/members/idle-connection.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, carol, testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const MEMBERS = [alice, bob, carol]
const FIRST = firstVersion(MEMBERS.map((member) => [member, '']))
const SECOND = nextVersion(FIRST, { deviation: 1, firstRound: 200 }, MEMBERS)

/** Creates nodes whose connections are older than the test, so that no exchange happens by itself. */
function createNetwork(t: TestContext) {
  const clock = new ManualClock()
  const handlers = new Map<string, RequestHandler>()
  const state = { requestCount: 0, isFailing: false }

  function start(name: string, { chain = [FIRST], isDiskFull = false } = {}): NetworkAgreementDriver {
    const save = async (): Promise<void> => {
      if (isDiskFull) throw new Error('ENOSPC')
    }
    const driver = new NetworkAgreementDriver(
      { clock, random: () => 0, logger: new RecordingLogger(), curve: testCurve, key: undefined, save },
      { ...createSavedNetwork(FIRST), chain },
    )
    const streams = {
      ...IDLE_CONNECTION.streams,
      peers: () => [...handlers.keys()].filter((other) => other !== name),
      serve: (handler: RequestHandler) => void handlers.set(name, handler),
      async request(peerId: string, request: Uint8Array) {
        state.requestCount += 1
        if (state.isFailing) throw new Error('the stream was reset')
        return (await handlers.get(peerId)?.(request, name)) ?? assert.fail()
      },
    }
    driver.connect({ ...IDLE_CONNECTION, streams })
    t.after(() => driver.stop())
    return driver
  }
  return { clock, state, start }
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

  it("needs nothing from a peer that doesn't support the members protocol", async (t) => {
    const { state, start } = createNetwork(t)
    assert.equal(await start('node').fetchVersions('other implementation'), true)
    assert.equal(state.requestCount, 0)
  })
})
