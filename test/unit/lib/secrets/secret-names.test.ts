import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { redact, redactMessage } from '../../../../src/lib/secrets/redact-settings.ts'
import { redactUrls } from '../../../../src/lib/secrets/redact-urls.ts'
import { REDACTED } from '../../../../src/lib/secrets/secret-value.ts'

describe('the log and the printed settings', () => {
  it('hide the same URL parameters', () => {
    for (const base of ['https://example.com/', 'postgres://db/prices']) {
      for (const name of ['pwd', 'passwd', 'sslpassword', 'api_key2', 'X-Amz-Signature', 'auth', 'appId']) {
        const url = `${base}?a=1&${name}=abc&b=2`
        assert.equal(redactUrls(url), url.replace('abc', REDACTED))
        assert.equal(redact(url, 'url-password'), url.replace('abc', REDACTED))
      }
    }
  })

  it('do not mistake a key that ends in base64 padding for the name of a parameter', () => {
    for (const key of ['Zq0SigXw9zz=', 'Zq0SigXw9z==']) {
      assert.doesNotMatch(redact(`https://example.com/?${key}`), /Zq0/)
      assert.equal(redactMessage(`'https://example.com/?${key}'`), `'https://example.com/?${REDACTED}'`)
    }
  })

  it('hide such a key if more text follows its padding', () => {
    for (const rest of ['#top', ',https://example.org/']) {
      assert.equal(redactMessage(`https://example.com/?Zq0SigXw9z==${rest}`), `https://example.com/?${REDACTED}`)
    }
  })

  it('hide the end of a password whose name looks like a key', () => {
    for (const path of ["?password=' hunter2'", 'p;pwd=a&hunter2', '?password= hunter2 pwd=a']) {
      assert.doesNotMatch(redact(`https://example.com/${path}`), /hunter2/)
    }
  })

  it('hide all of a variable that was appended to a secret parameter', () => {
    const line = 'https://example.com/?auth=abcPGPASSWORD=one&two'
    assert.equal(redactUrls(line), `https://example.com/?auth=${REDACTED}`)
  })

  it('show the parameters of Postgres that only sound secret', () => {
    const url =
      'postgres://db/prices?require_auth=md5&target_session_attrs=primary&passfile=/run/pgpass&options=-c%20idle_session_timeout=0'
    assert.equal(redactUrls(url), url)
    assert.equal(redact(url, 'url-password'), url)
  })
})
