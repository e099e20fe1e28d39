import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { describe, it } from 'node:test'
import { addAbortListener } from '../../../src/lib/abort-listener.ts'

describe('addAbortListener', () => {
  it('calls the listeners that have not been removed', () => {
    const controller = new AbortController()
    const calls: string[] = []
    const [removeFirst] = ['a', 'b', 'c'].map((name) => addAbortListener(controller.signal, () => calls.push(name)))
    removeFirst?.()

    controller.abort()
    assert.deepEqual(calls, ['b', 'c'])
    assert.deepEqual(getEventListeners(controller.signal, 'abort'), [])
  })
})
