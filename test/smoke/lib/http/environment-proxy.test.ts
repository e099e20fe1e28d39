import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { createServer } from 'node:http'
import { Agent, createServer as createHttpsServer } from 'node:https'
import { describe, it } from 'node:test'
import axios from 'axios'
import { sendWithEnvironmentProxy } from '../../../../src/lib/http/environment-proxy.ts'
import { createCoinbaseFeed } from '../../../helpers/core/sources/coinbase-feed.ts'
import { listenAsRemote, startForgingProxy } from '../../../helpers/lib/http/forging-proxy.ts'
import { PRICE_BODY, startLoginProxy } from '../../../helpers/lib/http/login-proxy.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { createSelfSignedCertificate } from '../../../helpers/self-signed.ts'

/** The process remembers the login for each origin, so every test needs its own. */
const createUrl = (scheme = 'http') => `${scheme}://${randomUUID()}.invalid/`

function fetchPrice(url: string) {
  return createCoinbaseFeed({ clock: new ManualClock() }, { url }).fetch(['ETH-USD'], new AbortController().signal)
}

describe("a proxy's login", () => {
  for (const [written, login, refusals] of [
    ['jo:P%40ss', 'jo:P@ss', 1],
    ['CORP%5Cjo:a=b', 'CORP\\jo:a=b', 1],
    ['jo:50%off@', 'jo:50%off@', 1],
    ['jo:50%off', 'jo:50%off', 0],
    ['jo:pa%41x', 'jo:pa%41x', 0],
  ] as const) {
    it(`works if it is written as ${written}, and fails at most once per server`, async (t) => {
      const proxy = await startLoginProxy(t, login)
      t.mock.property(process, 'env', { ALL_PROXY: `http://${written}@${proxy.host}` })
      const url = createUrl()
      const responses = await Promise.all([url, url, url].map(fetchPrice))
      assert.equal(responses.flatMap(({ observations }) => observations).length, 3)
      assert.equal(proxy.logins.length, 3 + refusals)

      await assert.rejects(fetchPrice(createUrl('https')), { code: 'http-status', message: /503/ })
    })
  }

  it('is reported if both spellings are refused, and works again when the proxy recovers', async (t) => {
    const proxy = await startLoginProxy(t, 'nobody')
    t.mock.property(process, 'env', { HTTP_PROXY: `http://jo:pa%41x@${proxy.host}` })
    const url = createUrl()
    await assert.rejects(fetchPrice(url), { code: 'unreachable', message: /HTTP_PROXY/ })
    proxy.validLogin = 'jo:pa%41x'
    await fetchPrice(url)
    assert.deepEqual(proxy.logins, ['jo:pa%41x', 'jo:paAx', 'jo:pa%41x'])
  })

  it("is reported if only the start of the proxy's error page arrives", async (t) => {
    const proxy = await startForgingProxy(t, 'HTTP/1.1 407 No\r\nContent-Length: 5000\r\n\r\n<html>')
    t.mock.property(process, 'env', { HTTPS_PROXY: proxy.proxyUrl.replace('//', '//jo:P%40ss@') })
    await assert.rejects(fetchPrice(proxy.targetUrl), { code: 'unreachable', message: /HTTP 407/ })
    assert.equal(proxy.countRequests(), 2)
  })

  it('is never used for a server in NO_PROXY, even after a 407', async (t) => {
    const proxy = await startLoginProxy(t, 'jo:P@ss')
    t.mock.property(process, 'env', { ALL_PROXY: `http://jo:P%40ss@${proxy.host}`, NO_PROXY: '[::ffff:7f00:1]' })
    await fetchPrice(createUrl())

    let status = 407
    const { key, certificate } = createSelfSignedCertificate()
    const servers = { http: createServer(), https: createHttpsServer({ key, cert: certificate }) }
    const config = { httpsAgent: new Agent({ rejectUnauthorized: false }), validateStatus: null }
    for (const [scheme, server] of Object.entries(servers)) {
      server.on('request', (_, response) => {
        response.writeHead(status, { connection: 'close', location: createUrl(scheme) }).end(PRICE_BODY)
      })
      const url = new URL((await listenAsRemote(t, server)).replace('https', scheme))
      for (status of [407, 302, 200]) {
        proxy.logins = []
        const response = await sendWithEnvironmentProxy(url, (route) => axios.get(url.href, { ...config, ...route }))
        assert.equal(response.status, status === 200 ? 200 : 407)
        assert.ok(!proxy.logins.includes('jo:P@ss'))
      }
    }
  })
})
