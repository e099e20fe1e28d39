import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { describe, it } from 'node:test'
import { addAbortListener } from '../../../src/lib/abort-listener.ts'

describe('addAbortListener', () => {
  it('calls the listeners that have not been removed, through one event listener', () => {
    const controller = new AbortController()
    const calls: string[] = []
    const [removeFirst] = ['a', 'b', 'c'].map((name) => addAbortListener(controller.signal, () => calls.push(name)))
    removeFirst?.()
    assert.equal(getEventListeners(controller.signal, 'abort').length, 1)

    controller.abort()
    assert.deepEqual(calls, ['b', 'c'])
    assert.deepEqual(getEventListeners(controller.signal, 'abort'), [])
  })

  it('leaves the signal when the last listener is removed, and returns for the next one', (t) => {
    const controller = new AbortController()
    addAbortListener(controller.signal, () => assert.fail('a removed listener was called'))()
    assert.deepEqual(getEventListeners(controller.signal, 'abort'), [])

    const listener = t.mock.fn()
    addAbortListener(controller.signal, listener)
    controller.abort()
    assert.equal(listener.mock.callCount(), 1)
  })

  it("works if the runtime doesn't pass the signal as `this`, like older Cloudflare Workers", (t) => {
    const { signal } = new AbortController()
    const listener = t.mock.fn()
    addAbortListener(signal, listener)

    for (const onAbort of getEventListeners(signal, 'abort')) onAbort(new Event('abort'))
    assert.equal(listener.mock.callCount(), 1)
  })
})
