import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isLikelyPath } from '../../../../src/lib/secrets/secret-files.ts'

describe('isLikelyPath', () => {
  const paths = [
    '/run/secrets/db',
    '/.secrets/db',
    'k8s/password',
    'secrets/Wallet',
    'keystore/UTC--2026-01-01T00-00-00Z--9f8e7d',
    'wallet.json',
  ]
  for (const path of paths) it(`accepts ${path}`, () => assert.equal(isLikelyPath(path), true))

  const passwords = ['hunter2', 'correct-horse-battery', 'Xy/9fQ2.k7', 'abc/9fQ2k7Lm', '/9fQ2k7Lm+xZ', 'secret/9fQ2!k7']
  for (const password of passwords) it(`rejects ${password}`, () => assert.equal(isLikelyPath(password), false))
})
