import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fuzz } from '../../../fuzz/run.ts'
import { type Target, assertRule, decodeUtf8, encodeUtf8 } from '../../../fuzz/target.ts'
import { TARGETS } from '../../../fuzz/all-targets.ts'
import { membersMessage } from '../../../fuzz/targets/members-message.ts'

describe('decoders do not throw, violate a rule or exceed the time limit', () => {
  for (const target of TARGETS) {
    it(target.name, async () => {
      const { outcomes, failure } = await fuzz(target, { seed: 1, numRuns: 200 })
      assert.equal(failure, undefined)
      assert.ok(outcomes.size > 1, 'all inputs had the same outcome')
    })
  }
})

describe('fuzzing raises no false alarm', () => {
  it('for a negative zero in JSON, which a round trip turns into zero', async () => {
    const decode = membersMessage.createDecoder()
    for (const seed of membersMessage.seeds()) {
      const input = encodeUtf8(decodeUtf8(seed).replaceAll('":0', '":-0'))
      assert.equal(await decode(input), await decode(seed))
    }
  })
})

describe('fuzzing finds', () => {
  it('a violated rule, and reproduces it', async () => {
    const target = createFlawedTarget(() => (input) => {
      assertRule(!input.includes(0x2e) || input.length % 7 !== 0, 'a planted rule')
      return 'read'
    })
    const { failure = '' } = await fuzz(target, { seed: 7, numRuns: 10_000 })
    const path = /path: "([\d:]+)"/.exec(failure)?.[1]
    assert.ok(path, failure)
    const again = await fuzz(target, { seed: 7, path, numRuns: 1 })
    assert.match(again.failure ?? '', /failed after 1 tests[^]*a planted rule/)
  })

  it('a slow input', async () => {
    const target = createFlawedTarget(() => () => {
      const untilMs = performance.now() + 5
      while (performance.now() < untilMs);
      return 'read'
    })
    assert.match((await fuzz(target, { seed: 7, numRuns: 1, maxDecodeMs: 2 })).failure ?? '', /decoding took \d+ ms/)
  })
})

function createFlawedTarget(createDecoder: Target['createDecoder']): Target {
  return {
    name: 'flawed',
    description: 'a decoder with a bug',
    format: 'text',
    seeds: () => [encodeUtf8('3021.455')],
    createDecoder,
  }
}
