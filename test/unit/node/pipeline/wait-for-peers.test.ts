import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { waitForPeers } from '../../../../src/node/pipeline/wait-for-peers.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'

/** Returns how many seconds a node waits if `countPeers` gives its number of peers at each second. */
async function measureWait(signerCount: number, minimumSigners: number, countPeers: (seconds: number) => number) {
  const clock = new ManualClock()
  const startMs = clock.now().monoMs
  const readSeconds = () => (clock.now().monoMs - startMs) / 1_000
  const { signal } = new AbortController()
  const waiting = waitForPeers({
    clock,
    signerCount,
    minimumSigners,
    signal,
    countPeers: () => countPeers(Math.floor(readSeconds())),
  }).then(readSeconds)
  await clock.advance(100_000)
  return waiting
}

describe('waitForPeers', () => {
  it('waits for a quorum in a network of four, and for 10 s if nobody connects', async () => {
    assert.equal(await measureWait(4, 3, (seconds) => seconds), 2)
    assert.equal(await measureWait(4, 3, () => 0), 10)
  })

  it("doesn't wait in a network of one, or in an open network with a quorum of one", async () => {
    assert.equal(await measureWait(1, 1, () => 0), 0)
    assert.equal(await measureWait(Number.POSITIVE_INFINITY, 1, () => 0), 0)
  })

  it('waits for two thirds of a large network while peers keep connecting, even with a small quorum', async () => {
    assert.equal(await measureWait(31, 3, (seconds) => Math.floor(seconds / 3)), 60)
  })

  it('gives up when no more peers connect, and after 90 s at the latest', async () => {
    assert.equal(await measureWait(19, 13, (seconds) => Math.min(seconds, 5)), 5 + 24)
    assert.equal(await measureWait(31, 21, (seconds) => Math.floor(seconds / 20)), 90)
  })

  it("doesn't count a peer that reconnects again and again as progress", async () => {
    assert.equal(await measureWait(4, 3, (seconds) => seconds % 2), 11)
  })
})
