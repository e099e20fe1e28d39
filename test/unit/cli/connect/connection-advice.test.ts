import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { type ServerOptions, createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { describe, it } from 'node:test'
import { getConnectionAdvice } from '../../../../src/cli/connect/connection-advice.ts'
import { NodeApi } from '../../../../src/cli/connect/node-api.ts'
import { sendNodeRequest } from '../../../../src/lib/http/node-http.ts'
import { startListening } from '../../../../src/lib/http/http-server.ts'
import { defer } from '../../../helpers/defer.ts'
import { serve } from '../../../helpers/lib/http/password-server.ts'
import { createLookupError, mockSlowDns } from '../../../helpers/lib/slow-dns.ts'
import { createSelfSignedCertificate } from '../../../helpers/self-signed.ts'

function createTlsOptions(notAfter?: string): ServerOptions {
  const { key, certificate } = createSelfSignedCertificate(notAfter)
  return { key, cert: certificate }
}

describe('the advice for a node that uses TLS', () => {
  for (const [what, createOptions, expected] of [
    ['an expired certificate', () => createTlsOptions('250102000000Z'), /CERT_HAS_EXPIRED.*dates of the certificate/],
    ['an unknown authority', () => createTlsOptions(), /NODE_EXTRA_CA_CERTS/],
    ['a server without a certificate', () => ({}), /EPROTO.*handshake failed/],
  ] as const) {
    it(`names ${what}, and does not suggest giving up TLS`, async (t) => {
      const server = createServer(createOptions())
      defer(t, () => server.close())
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const request = new NodeApi(`https://127.0.0.1:${(server.address() as AddressInfo).port}`).get('/v1/network')
      await assert.rejects(request, expected)
      await assert.rejects(request, /^(?!.*http:\/\/)/)
    })
  }

  it('blames the certificate for rarer errors too', () => {
    for (const code of ['CERT_REVOKED', 'INVALID_PURPOSE', 'ERR_TLS_CERT_ALTNAME_INVALID', 'CERT_NOT_YET_VALID']) {
      const advice = getConnectionAdvice(Object.assign(new Error('failed'), { code }), new URL('https://127.0.0.1'))
      assert.match(advice, /^(?!.*http:\/\/).*certificate/, code)
    }
  })
})

describe("the advice for a node whose name doesn't resolve", () => {
  const NAME_SERVERS = /^(?!.*(?:start the node|busy)).*resolv\.conf/

  for (const code of ['EAI_AGAIN', 'ENOTFOUND']) {
    it(`mentions the name servers after ${code}`, async (t) => {
      const dns = mockSlowDns(t)
      const failure = assert.rejects(new NodeApi('http://advice.test').get('/v1/network'), NAME_SERVERS)
      await dns.waitForLookup()
      dns.answer(createLookupError(code))
      await failure
    })
  }

  it('mentions them after a timeout only if the lookup is still running', async (t) => {
    const dns = mockSlowDns(t)
    const url = new URL('http://silent-advice.test')
    const timeout = Object.assign(new Error('timeout'), { code: 'ECONNABORTED' })
    assert.match(getConnectionAdvice(timeout, url), /busy/)
    const failure = assert.rejects(new NodeApi(url.href).get('/v1/network'))
    await dns.waitForLookup()
    assert.match(getConnectionAdvice(timeout, url), NAME_SERVERS)
    dns.answer(createLookupError('EAI_AGAIN'))
    await failure
  })
})

describe('the advice for a node that refuses its host name', () => {
  it('mentions GP_HTTPHOSTS', async (t) => {
    const { host } = await serve(t, (_, response) => response.writeHead(421).end())
    await assert.rejects(new NodeApi(`http://${host}`).get('/v1/network'), /GP_HTTPHOSTS/)
  })
})

it('the advice for a response that is too large names the limit, and does not suggest waiting', async (t) => {
  const listener = createHttpServer((_request, response) => response.end('x'.repeat(11)))
  const server = await startListening(listener, 'the node', { host: '127.0.0.1', port: 0 })
  defer(t, () => server.close())
  const url = new URL(server.url)
  await assert.rejects(sendNodeRequest(url, { maxResponseBytes: 10 }), (error) => {
    assert.match(getConnectionAdvice(error, url), /^the response is larger than 10 bytes: check the URL/)
    return true
  })
})
