import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createHistoryRoot } from '../../../../src/node/pipeline/history-root.ts'
import { getHistoryRange } from '../../../../src/p2p/sync/history-sync.ts'
import { computeHistoryRoot } from '../../../../src/protocol/history.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { HistoryInMemory } from '../../../helpers/db/history-in-memory.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { SETTINGS, createCommittedAttestation } from '../../../helpers/p2p/test-sync.ts'

const settings = createFixedSettings(SETTINGS)
const WHOLE = { settings, historyMs: Infinity }

function createRoot({ isInMemory = false }: { isInMemory?: boolean } = {}) {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const history = new HistoryInMemory()
  const state = { isInMemory }
  const known = history.getCachedDays.bind(history)
  const reads: unknown[] = []
  const days = async (range: Parameters<typeof known>[0]) => {
    reads.push(range)
    await history.readAttestations([])
    return known(range)
  }
  const table = {
    history: Object.assign(history, {
      readDays: days,
      getCachedDays: (range: Parameters<typeof known>[0]) => (state.isInMemory ? known(range) : undefined),
    }),
  }
  const root = createHistoryRoot({ ...table, clock, logger }, WHOLE)
  const isCurrent = (): boolean =>
    root() === computeHistoryRoot(known(getHistoryRange(settings, { wallMs: clock.now().wallMs, historyMs: Infinity })))
  return { clock, logger, history, state, reads, root, isCurrent }
}

describe('history root in the status of a node', () => {
  it('is current without a database read when the history is in memory', async () => {
    const { history, root, isCurrent, reads } = createRoot({ isInMemory: true })
    const before = root()
    assert.ok(isCurrent())
    await history.write([{ attestation: createCommittedAttestation(10), lastSignedAtMs: 0 }])
    assert.ok(isCurrent())
    assert.notEqual(root(), before)
    assert.deepEqual(reads, [])
  })

  it('is read from the database when the history is not in memory, at most about every ten seconds', async () => {
    const { clock, root, isCurrent, reads } = createRoot()
    assert.deepEqual([root(), root()], [undefined, undefined])
    await clock.settle()
    assert.ok(isCurrent())
    for (let second = 0; second < 60; second++) {
      await clock.advance(1_000)
      root()
    }
    assert.equal(reads.length, 7)
  })

  it('is kept for ten minutes while the database is unavailable, and then undefined', async () => {
    const { clock, history, state, root, logger } = createRoot({ isInMemory: true })
    const before = root()
    state.isInMemory = false
    history.isDown = true
    await clock.advance(600_000)
    assert.equal(root(), before)
    await clock.advance(1)
    assert.equal(root(), undefined)
    assert.deepEqual(logger.at('error'), [])
  })

  it('is undefined for a node without a history', () => {
    const table = { history: new HistoryInMemory() }
    const components = { ...table, clock: new ManualClock(), logger: new RecordingLogger() }
    assert.equal(createHistoryRoot(components, { settings, historyMs: 0 })(), undefined)
  })
})
