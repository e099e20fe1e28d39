import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { compileFunction } from 'node:vm'
import { ROOT, readRepositoryFile } from '../../helpers/documents.ts'

describe('the JavaScript examples', () => {
  for (const file of readdirSync(join(ROOT, 'examples')).filter((name) => name.endsWith('.js'))) {
    it(`${file} needs neither an ES module nor CommonJS, which npm init chooses`, () => {
      const code = readRepositoryFile(`examples/${file}`)
      assert.doesNotThrow(() => compileFunction(code))
      assert.doesNotMatch(code, /\brequire\(/)
    })
  }
})
