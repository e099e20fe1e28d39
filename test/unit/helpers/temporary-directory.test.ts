import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { describe, it } from 'node:test'
import { defer } from '../../helpers/defer.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

describe('a temporary directory', () => {
  it('is removed after all other resources, even those created before it', async (t) => {
    let directory = ''
    const released: { name: string; hasDirectory: boolean }[] = []
    const release = (name: string) => released.push({ name, hasDirectory: existsSync(directory) })

    await t.test('a test with three resources', async (inner) => {
      defer(inner, () => release('older'))
      directory = await temporaryDirectory(inner)
      defer(inner, () => release('newer'))
    })

    assert.deepEqual(released, [
      { name: 'newer', hasDirectory: true },
      { name: 'older', hasDirectory: true },
    ])
    assert.equal(existsSync(directory), false)
  })
})
