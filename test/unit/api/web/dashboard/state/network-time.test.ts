import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  describeClockOffset,
  getNetworkTimeMs,
  updateClockOffset,
} from '../../../../../../src/api/web/dashboard/state/network-time.ts'
import { SampleNetwork } from '../../../../../helpers/browser/sample-network.ts'

const HOUR = 3_600_000
const network = new SampleNetwork({ rounds: 0 }).describe()

/** Compares this computer's clock with a node's clock. The node has measured that its own clock is off by `offsetMs`. */
function compare(nodeAheadMs: number, { offsetMs = 0, requestedAgoMs = 0 } = {}): void {
  const nowMs = Date.now()
  const sentTime = new Date(nowMs + nodeAheadMs).toISOString()
  const nodes = network.nodes.map((node) => ({ ...node, sentTime }))
  updateClockOffset({ ...network, nodes, clockOffsetMs: offsetMs }, nowMs - requestedAgoMs)
}

describe("the dashboard's clock", () => {
  it("follows the nodes when the computer's clock is wrong, and reports the difference", (t) => {
    t.mock.timers.enable({ apis: ['Date'], now: 1_800_000_000_000 })
    compare(-2 * HOUR)
    assert.equal(getNetworkTimeMs(), Date.now() - 2 * HOUR)
    assert.match(describeClockOffset(), /computer's clock is 2 h ahead of/)
    compare(5 * 60_000)
    assert.equal(getNetworkTimeMs(), Date.now() + 5 * 60_000)
    assert.match(describeClockOffset(), /computer's clock is 5 min behind/)
  })

  it("follows the computer when the clocks agree, or when only the node's clock is wrong", (t) => {
    t.mock.timers.enable({ apis: ['Date'], now: 1_800_000_000_000 })
    compare(-HOUR)
    for (const [aheadMs, how] of [
      [9_000, {}],
      // A slow connection.
      [-40_000, { requestedAgoMs: 60_000 }],
      [-2 * HOUR, { offsetMs: 2 * HOUR }],
    ] as const) {
      compare(aheadMs, how)
      assert.deepEqual([getNetworkTimeMs(), describeClockOffset()], [Date.now(), ''])
    }
  })
})
