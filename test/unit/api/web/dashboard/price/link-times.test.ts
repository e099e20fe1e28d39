import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getLookupTimeMs, getRoundLinkTimeMs } from '../../../../../../src/api/web/dashboard/price/link-times.ts'
import { EMPTY_STATE } from '../../../../../../src/api/web/dashboard/state/page-state.ts'
import { SampleNetwork } from '../../../../../helpers/browser/sample-network.ts'
import { INTERVAL_MS } from '../../../../../helpers/protocol/statements.ts'

const MINUTE_MS = 60_000
const world = new SampleNetwork({ rounds: 1 })
const startMs = world.newest * INTERVAL_MS
const latest = { ...world.getRound('ETH-USD', world.newest), time: new Date(startMs + 2_000).toISOString() }

function lookUp(typedMs: number, nowMs: number): number {
  return getLookupTimeMs({ nowMs, rounds: [latest] }, typedMs, MINUTE_MS)
}

describe('the time that "Go to date" looks up', () => {
  it('is the end of a minute that is over or still to come, so that it includes the prices of that minute', () => {
    assert.equal(lookUp(startMs, startMs + INTERVAL_MS), startMs + MINUTE_MS - 1)
    assert.equal(lookUp(startMs + MINUTE_MS, startMs + 5_000), startMs + 2 * MINUTE_MS - 1)
  })

  it('is the present within the current minute, because a later time has no price yet', () => {
    assert.equal(lookUp(startMs, startMs + 5_000), startMs + 5_000)
  })

  it("includes the latest price if this computer's clock is behind", () => {
    assert.equal(lookUp(startMs, startMs - 3_000), Date.parse(latest.time))
  })
})

describe("the time in a link to a round's price", () => {
  const state = { ...EMPTY_STATE, network: world.describe() }
  const getTime = (final: boolean, openedAtMs: number): number =>
    getRoundLinkTimeMs(state, { ...latest, final }, openedAtMs)

  it("is the price's own once the round is final", () => {
    assert.equal(getTime(true, startMs + 9_000), Date.parse(latest.time))
  })

  it('includes later proposals until then, but neither the next round nor a time before the price', () => {
    assert.equal(getTime(false, startMs + 9_000), startMs + 9_000)
    assert.equal(getTime(false, startMs + 2 * INTERVAL_MS), startMs + INTERVAL_MS - 1)
    assert.equal(getTime(false, startMs), Date.parse(latest.time))
  })
})
