import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import {
  combineSignals,
  createSerialQueue,
  mapInParallel,
  raceSignal,
  waitAtMost,
  withTimeout,
} from '../../../src/lib/async.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'

const never = new Promise<never>(() => undefined)

describe('combineSignals', () => {
  it('aborts with the reason of a source, even of one that is already aborted', () => {
    const source = new AbortController()
    const sources = [new AbortController().signal, undefined, source.signal]
    const { signal } = combineSignals(sources)
    assert.equal(signal.aborted, false)
    source.abort('stopped')
    assert.equal(signal.reason, 'stopped')
    assert.equal(combineSignals(sources).signal.reason, 'stopped')
  })

  it('leaves no listener once it is released', () => {
    const { signal } = new AbortController()
    combineSignals([signal]).release()
    assert.deepEqual(getEventListeners(signal, 'abort'), [])
  })

  it('replaces AbortSignal.any wherever that would leak', () => {
    const harmlessUses = new Set([
      'db/embedded/embedded-postgres.ts', // It is called once.
      'p2p/peers/dialer.ts', // Both sources end with the dial.
    ])
    const cwd = join(import.meta.dirname, '../../../src')
    const files = globSync('**/*.ts', { cwd }).filter((file) => !harmlessUses.has(file))
    const leakingFiles = files.filter((file) => readFileSync(join(cwd, file), 'utf8').includes('AbortSignal.any('))
    assert.deepEqual(leakingFiles, [])
  })
})

describe('raceSignal', () => {
  it('returns the result or error of the task and leaves no listener', async () => {
    const { signal } = new AbortController()
    assert.equal(await raceSignal(Promise.resolve(7), signal), 7)
    await assert.rejects(raceSignal(Promise.reject(new Error('a fault')), signal), /a fault/)
    assert.equal(getEventListeners(signal, 'abort').length, 0)
  })

  it('rejects if the signal is aborted before or during the task', async () => {
    const controller = new AbortController()
    const waiting = raceSignal(never, controller.signal)
    controller.abort(new Error('enough'))
    await assert.rejects(waiting, /enough/)
    await assert.rejects(raceSignal(never, controller.signal), /enough/)
    await assert.rejects(raceSignal(Promise.resolve(7), controller.signal), /enough/)
  })

  it('causes no unhandled rejection if the task fails after the abort', async () => {
    const controller = new AbortController()
    const { promise, reject } = Promise.withResolvers<void>()
    const waiting = raceSignal(promise, controller.signal)
    controller.abort(new Error('enough'))
    await assert.rejects(waiting, /enough/)
    reject(new Error('too late'))
    await new Promise(setImmediate)
  })
})

const wait = (signal: AbortSignal): Promise<never> => raceSignal(never, signal)

describe('withTimeout', () => {
  it('aborts the task on timeout, or with the reason of the outer signal', async () => {
    const clock = new ManualClock()
    const late = assert.rejects(withTimeout({ clock, ms: 10, reason: () => new Error('late') }, wait), /late/)
    await clock.advance(10)
    await late
    const stopping = new AbortController()
    const stopped = withTimeout({ clock, ms: 10, signal: stopping.signal }, wait)
    stopping.abort(new Error('enough'))
    await assert.rejects(stopped, /enough/)
    await assert.rejects(withTimeout({ clock, ms: 10, signal: stopping.signal }, wait), /enough/)
  })

  it('does not abort resources that outlive the task, such as a connection', async () => {
    const clock = new ManualClock()
    const stopping = new AbortController()
    const given = await withTimeout({ clock, ms: 10, signal: stopping.signal }, (signal) => Promise.resolve(signal))
    stopping.abort()
    assert.deepEqual([given.aborted, clock.pending], [false, 0])
  })
})

it("waitAtMost returns the task's result or a timeout, and leaves no timer", async () => {
  const clock = new ManualClock()
  assert.equal(await waitAtMost(clock, 10, Promise.resolve(7)), 7)
  assert.equal(clock.pending, 0)
  const waiting = waitAtMost(clock, 10, never)
  await clock.advance(10)
  assert.equal(await waiting, 'timeout')
})

it('createSerialQueue starts each task after the previous one has finished or failed', async () => {
  const inTurn = createSerialQueue()
  const first = Promise.withResolvers<void>()
  const order: string[] = []
  const failed = inTurn(() => first.promise.finally(() => order.push('first')))
  const second = inTurn(() => order.push('second'))
  first.reject(new Error('a fault'))
  await Promise.all([assert.rejects(failed, /a fault/), second])
  assert.deepEqual(order, ['first', 'second'])
})

it('mapInParallel keeps to a lower limit of calls', async () => {
  const gate = Promise.withResolvers<void>()
  const started: number[] = []
  const start = (item: number): Promise<void> => {
    started.push(item)
    return gate.promise
  }
  const mapping = mapInParallel([1, 2, 3], start, 2)
  assert.deepEqual(started, [1, 2])
  gate.resolve()
  await mapping
  assert.deepEqual(started, [1, 2, 3])
})
