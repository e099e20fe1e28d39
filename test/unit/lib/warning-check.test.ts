import assert from 'node:assert/strict'
import { it } from 'node:test'
import { runWarningCheck } from '../../../src/lib/warning-check.ts'

it('a failed check for a warning is reported as a warning, with its cause', async () => {
  const warnings: string[] = []
  const warn = (message: string): void => void warnings.push(message)
  await runWarningCheck(warn, 'the key', () => Promise.resolve())
  await runWarningCheck(warn, 'the disk', () => Promise.reject(new Error('EACCES')))
  assert.equal(warnings.length, 1)
  assert.match(warnings.join(), /the disk.*EACCES/)
})
