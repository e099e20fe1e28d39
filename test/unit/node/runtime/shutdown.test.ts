import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Shutdown } from '../../../../src/node/runtime/shutdown.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

function createShutdown() {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const started: string[] = []
  const shutdown = new Shutdown({ clock, allMs: 2_000, stepMs: 500 })
  const step =
    (what: string, outcome: Promise<void> = Promise.resolve()) =>
    () => {
      started.push(`${what}@${clock.now().monoMs - 5_000}`)
      return outcome
    }
  return { clock, logger, started, shutdown, step }
}

/** A promise that never settles. */
const never = new Promise<void>(() => undefined)

describe('Shutdown', () => {
  it('runs every step once, sequentially and in reverse order', async () => {
    const { clock, logger, started, shutdown, step } = createShutdown()
    const slow = Promise.withResolvers<void>()
    shutdown.add('first', step('first'))
    shutdown.add('second', step('second', slow.promise))
    const done = shutdown.run({ logger })
    await clock.advance(300)
    assert.deepEqual(started, ['second@0'])
    slow.resolve()
    await done
    await shutdown.run({ logger })
    assert.deepEqual(started, ['second@0', 'first@300'])
    assert.deepEqual(logger.lines, [])
    assert.equal(clock.pending, 0)
  })

  it('starts every step but limits the waiting time per step and in total', async () => {
    const { clock, logger, started, shutdown, step } = createShutdown()
    for (const what of ['sixth', 'fifth', 'fourth', 'third']) shutdown.add(what, step(what, never))
    shutdown.add('second', step('second', never), { atMostMs: 1_200 })
    shutdown.add('first', step('first', never))
    const done = shutdown.run({ logger })
    await clock.advance(2_000)
    await done
    assert.deepEqual(started, ['first@0', 'second@500', 'third@1700', 'fourth@2000', 'fifth@2000', 'sixth@2000'])
    assert.equal(logger.at('warn').length, 6)
    assert.match(logger.at('warn')[0] ?? '', / first /)
  })

  it('continues with the other steps when a step fails', async () => {
    const { clock, logger, started, shutdown, step } = createShutdown()
    const late = Promise.withResolvers<void>()
    shutdown.add('third', step('third'))
    shutdown.add('second', step('second', late.promise))
    shutdown.add('first', step('first', Promise.reject(new Error('broken'))))
    shutdown.add('zeroth', () => {
      throw new Error('broken')
    })
    const done = shutdown.run({ logger })
    await clock.advance(500)
    await done
    late.reject(new Error('broken late'))
    await clock.settle()
    assert.deepEqual(started, ['first@0', 'second@0', 'third@500'])
    const named = logger.lines.map(({ level, message }) => [level, / (zeroth|first|second)\b/.exec(message)?.[1]])
    assert.deepEqual(
      named.filter(([level]) => level !== 'warn'),
      [
        ['error', 'zeroth'],
        ['error', 'first'],
        ['debug', 'second'],
      ],
    )
  })

  it('waits for a step without a time limit if none is configured', async () => {
    const { logger } = createShutdown()
    const shutdown = new Shutdown()
    const slow = Promise.withResolvers<void>()
    let isDone = false
    shutdown.add('only', () => slow.promise)
    const done = shutdown.run({ logger }).then(() => (isDone = true))
    await new Promise((resolve) => setImmediate(resolve))
    assert.equal(isDone, false)
    slow.resolve()
    await done
  })
})
