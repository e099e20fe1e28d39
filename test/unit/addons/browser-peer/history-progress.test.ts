import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { HistorySync } from '../../../../src/p2p/sync/history-sync.ts'
import { TrackedHistorySync } from '../../../../src/addons/browser-peer/history-progress.ts'

const UNTIL_MS = 60_000

/** Starts two sessions at once. Returns a function that ends one of them, and reports how far the history is loaded. */
function startTwoSessions(t: TestContext) {
  const history = new TrackedHistorySync({} as never, Infinity)
  t.mock.method(history, 'createSummaryRequest', () => ({ range: { untilMs: UNTIL_MS } }))
  const results: PromiseWithResolvers<unknown>[] = []
  t.mock.method(HistorySync.prototype, 'sync', () => {
    results.push(Promise.withResolvers())
    return results.at(-1)?.promise
  })
  const sessions = [history.sync({} as never), history.sync({} as never)]

  async function finish(index: number, outcome: string): Promise<number> {
    results[index]?.resolve({ outcome })
    await sessions[index]
    return history.loadedUntilMs
  }
  return finish
}

describe("the browser peer's history", () => {
  it('counts as loaded once all sessions have finished', async (t) => {
    const finish = startTwoSessions(t)
    assert.deepEqual([await finish(0, 'complete'), await finish(1, 'complete')], [0, UNTIL_MS])
  })

  it('does not count as loaded if the session that was downloading has stopped early', async (t) => {
    const finish = startTwoSessions(t)
    assert.deepEqual([await finish(0, 'complete'), await finish(1, 'stopped')], [0, 0])
  })
})
