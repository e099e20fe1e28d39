import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { describe, it } from 'node:test'
import { type ValidationResult, accept, ignore, reject } from '../../../../src/core/gossip/validation-result.ts'
import { SeenMessages } from '../../../../src/p2p/gossip/gossipsub-seen.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'

const MESSAGE = { topic: 'prices', data: Buffer.from('proposal') }
const MESSAGE_ID = hash('sha256', MESSAGE.data, 'buffer')

describe('SeenMessages', () => {
  it('identifies a message by the SHA-256 of its data', () => {
    assert.deepEqual(new SeenMessages({ clock: new ManualClock() }).computeId(MESSAGE), MESSAGE_ID)
  })

  it('keeps the key of the accepted copy, under which peers can request the message', async () => {
    const seen = new SeenMessages({ clock: new ManualClock() })
    const slowResult = Promise.withResolvers<ValidationResult>()
    const slowCopy = seen.whileValidating(MESSAGE, () => slowResult.promise)
    const acceptedKey = seen.getCacheKey(MESSAGE_ID)
    await seen.whileValidating(MESSAGE, async () => accept)

    slowResult.resolve(ignore('known'))
    await slowCopy
    assert.equal(seen.getCacheKey(MESSAGE_ID), acceptedKey)
  })

  it('returns to the key of a discarded copy only when gossipsub has forgotten it, even during a flood', async () => {
    const clock = new ManualClock()
    const seen = new SeenMessages({ clock })
    const discard = (text: string) =>
      seen.whileValidating({ topic: 'refusals', data: Buffer.from(text) }, async () => reject('malformed'))
    const discardedKey = seen.getCacheKey(MESSAGE_ID)
    await discard('proposal')

    await clock.advance(150_000)
    for (let number = 0; number < 20_000; number++) await discard(String(number))
    assert.notEqual(seen.getCacheKey(MESSAGE_ID), discardedKey)

    await clock.advance(60_000)
    await discard('later')
    assert.equal(seen.getCacheKey(MESSAGE_ID), discardedKey)
  })
})
