import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { createSampleCsv } from '../../../../../src/addons/payments/page/sample-file.ts'
import { formatTime } from '../../../../../src/api/web/site/ui/time-format.ts'
import { computeFinalTimeMs } from '../../../../../src/protocol/finality.ts'

const INTERVAL_MS = 600_000
const FIRST_ROUND = 2_950_000
const FIRST_FINAL_TIME_MS = computeFinalTimeMs(FIRST_ROUND, INTERVAL_MS)

const getRoundTime = (round: number) => new Date(round * INTERVAL_MS).toISOString()

/** Sets the clock, and serves the first two rounds of a network, newest first. The node claims that both are final. */
function serveTwoRounds(t: TestContext, nowMs: number) {
  t.mock.timers.enable({ apis: ['Date'], now: nowMs })
  const rounds = [FIRST_ROUND + 1, FIRST_ROUND].map((round) => ({ round, time: getRoundTime(round), final: true }))
  t.mock.method(globalThis, 'fetch', async () => Response.json({ rounds }))
}

describe('createSampleCsv', () => {
  it('says when the oldest round becomes final if none is final yet', async (t) => {
    const nowMs = FIRST_FINAL_TIME_MS - 1
    serveTwoRounds(t, nowMs)

    await assert.rejects(createSampleCsv('ETH-USD', INTERVAL_MS), (error: Error) =>
      error.message.includes(formatTime(FIRST_FINAL_TIME_MS, nowMs)),
    )
  })

  it('creates the sample from that time on, with payments in final rounds only', async (t) => {
    serveTwoRounds(t, FIRST_FINAL_TIME_MS)

    const csv = await createSampleCsv('ETH-USD', INTERVAL_MS)

    const [, ...rows] = csv.trimEnd().split('\n')
    const times = new Set(rows.map((row) => row.split(',')[0]))
    assert.deepEqual([...times], [getRoundTime(FIRST_ROUND)])
  })
})
