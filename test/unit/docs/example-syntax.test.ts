import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { compileFunction } from 'node:vm'
import { readRepositoryFile, listPackagedFiles } from '../../helpers/documents.ts'

describe('the JavaScript examples', () => {
  for (const file of listPackagedFiles('examples').filter((name) => name.endsWith('.js'))) {
    it(`${file} needs neither an ES module nor CommonJS, which npm init chooses`, () => {
      const code = readRepositoryFile(file)
      assert.doesNotThrow(() => compileFunction(code))
      assert.doesNotMatch(code, /\brequire\(/)
    })
  }
})
