import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type PeerResult, syncWithPeers } from '../../../src/node/resync.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'

type Outcome = PeerResult['outcome']

function createResult(outcome: Outcome, written = 0): PeerResult {
  const reason = outcome === 'stopped' ? 'timeout' : undefined
  return { outcome, reason, written, present: 0, disputed: 0, rejected: 0, leftOut: 0 }
}

interface Stage {
  readonly peers: string[]
  /** The results of each peer in order; the last one is repeated. */
  readonly results: Readonly<Record<string, readonly PeerResult[]>>
}

/** Runs the sync on a manual clock that advances automatically. */
async function collect(stage: Stage, signal = new AbortController().signal) {
  const clock = new ManualClock()
  const startedAtMs = clock.now().monoMs
  const queried: string[] = []
  const over = { yet: false }
  const collecting = syncWithPeers(
    {
      peers: () => stage.peers,
      clock,
      async sync(peerId) {
        const results = stage.results[peerId] ?? []
        const time = queried.filter((other) => other === peerId).length
        queried.push(peerId)
        const given = results[Math.min(time, results.length - 1)]
        assert.ok(given)
        return given
      },
    },
    signal,
  ).finally(() => {
    over.yet = true
  })
  collecting.catch(() => undefined)
  for (let steps = 0; !over.yet && steps < 1_000; steps++) await clock.advance(250)
  return { found: await collecting, queried, tookMs: clock.now().monoMs - startedAtMs }
}

describe('syncWithPeers', () => {
  it('syncs once with each peer that completes', async () => {
    const { found, queried } = await collect({
      peers: ['a', 'b', 'c'],
      results: { a: [createResult('complete', 7)], b: [createResult('same')], c: [createResult('shared')] },
    })
    assert.deepEqual(queried, ['a', 'b', 'c'])
    assert.deepEqual(
      [...found.values()].map(({ outcome }) => outcome),
      ['complete', 'same', 'shared'],
    )
  })

  it('syncs with peers that connect during the resync', async () => {
    const peers = ['a']
    const results = { a: [createResult('same')], b: [createResult('complete', 1)] }
    setImmediate(() => peers.push('b'))
    assert.deepEqual((await collect({ peers, results })).queried, ['a', 'b'])
  })

  it('retries an interrupted peer after the others and gives up if no rows are received', async () => {
    const { found, queried } = await collect({
      peers: ['a', 'b'],
      results: { a: [createResult('stopped')], b: [createResult('same')] },
    })
    assert.deepEqual(queried, ['a', 'b', 'a', 'a'])
    assert.equal(found.get('a')?.outcome, 'stopped')
  })

  it('continues as long as rows are received and adds up their number', async () => {
    const pieces = Array.from({ length: 9 }, () => createResult('stopped', 10))
    const { found, queried } = await collect({ peers: ['a'], results: { a: [...pieces, createResult('complete', 5)] } })
    assert.equal(queried.length, 10)
    assert.deepEqual(found.get('a'), createResult('complete', 95))
  })

  it('does not retry a peer that sent invalid data', async () => {
    const { queried } = await collect({
      peers: ['a', 'b'],
      results: { a: [createResult('lied', 3)], b: [createResult('same')] },
    })
    assert.deepEqual(queried, ['a', 'b'])
  })

  it('waits at most 30 seconds for the first peer', async () => {
    const { found, tookMs } = await collect({ peers: [], results: {} })
    assert.equal(found.size, 0)
    assert.equal(tookMs, 30_000)
  })

  it('rejects when the signal is aborted', async () => {
    const stopping = new AbortController()
    const stop = new Error('stop')
    setImmediate(() => stopping.abort(stop))
    await assert.rejects(collect({ peers: [], results: {} }, stopping.signal), stop)
  })
})
