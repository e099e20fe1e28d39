import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EXCHANGES } from '../../../../src/core/sources/exchanges.ts'
import { redactUrlKeys } from '../../../../src/lib/secrets/url-keys.ts'

describe('redactUrlKeys', () => {
  it('keeps the ordinary words of real URLs', () => {
    const urls = Object.values(EXCHANGES).map(({ url }) => url.replace(/\{\w+}/g, 'ETH'))
    for (const url of [
      ...urls,
      'https://h/web3signer/',
      'https://h/cryptocurrency/latestPrice/?ids=bitcoin,ethereum&pair=ETH/USD&empty=',
    ]) {
      assert.equal(redactUrlKeys(url), url)
    }
  })

  it('hides keys of the usual shapes, whatever they are called', () => {
    for (const key of [
      'a1b2c3d4',
      'QWERTYUIOPAS',
      'CG-xKqTzLmPw',
      '123e4567-e89b-12d3-a456-426614174000',
      'c2VjcmV0MQ==',
    ]) {
      assert.equal(
        redactUrlKeys(`https://h/${key}/a?k=${key}&${key}`),
        'https://h/[redacted]/a?k=[redacted]&[redacted]',
      )
    }
  })
})
