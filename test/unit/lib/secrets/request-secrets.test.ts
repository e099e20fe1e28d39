import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Exchange } from '../../../../src/core/sources/exchanges.ts'
import { redactSecrets } from '../../../../src/lib/secrets/request-secrets.ts'
import { REDACTED } from '../../../../src/lib/secrets/secret-value.ts'

const VENDOR = { url: 'https://example.com/', pricePath: 'price' }

describe('redactSecrets', () => {
  const cases: [title: string, fields: Partial<Exchange>, spellings: string[]][] = [
    ['a variable', { secrets: ['ab/c&d'] }, ['ab/c&d', 'ab%2fc%26d', 'ab\\/c\\u0026d', 'ab&#x2F;c&amp;d', 'AB/C&D']],
    ['a parameter', { url: 'https://example.com/{BASE}?app_id=abc+def' }, ['abc+def', 'abc def', 'abc%2Bdef']],
    ['a header', { headers: { 'X-CMC_PRO_API_KEY': 'demo' } }, ['demo']],
    ['a token', { headers: { Authorization: 'Bearer abcdef' } }, ['Bearer abcdef', 'abcdef']],
    ['a cookie', { headers: { Cookie: 'a=abcdef; b=abcdefgh' } }, ['abcdef', 'abcdefgh']],
    ['Basic credentials', { headers: { Authorization: `Basic ${btoa('ann:pw')}` } }, [btoa('ann:pw'), 'ann', 'pw']],
    ['a password in the URL', { url: 'https://ann:p%40@example.com/' }, [btoa('ann:p@'), 'p@', 'p%40']],
  ]
  for (const [title, fields, spellings] of cases) {
    it(`removes every spelling of ${title}`, () => {
      for (const spelling of spellings) {
        assert.equal(redactSecrets(`bad key ${spelling}.`, { ...VENDOR, ...fields }), `bad key ${REDACTED}.`)
      }
    })
  }

  it('removes all of two secrets that overlap', () => {
    assert.equal(redactSecrets('(mainnet-1234)', { ...VENDOR, secrets: ['mainnet', 'net-1234'] }), `(${REDACTED})`)
  })

  it('keeps other values, and words that contain a short key', () => {
    const exchange = { ...VENDOR, url: 'https://example.com/?ids=ethereum&key=no&token=' }
    assert.equal(redactSecrets('unknown ethereum', exchange), 'unknown ethereum')
  })
})
