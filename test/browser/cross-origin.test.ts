import assert from 'node:assert/strict'
import { it } from 'node:test'
import { startApi } from '../helpers/api/test-api.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { defer } from '../helpers/defer.ts'

it('a page on another origin can send any header except X-Forwarded-For', { skip: WITHOUT_BROWSER }, async (t) => {
  const [api, otherSite] = await Promise.all([startApi(t), startApi(t)])
  const browser = await openBrowser()
  // The second server only provides an origin. Its content security policy would block every request to the first.
  const page = await browser.newPage({ bypassCSP: true })
  defer(t, () => page.close())
  await page.goto(new URL('/livez', otherSite.server.url).href)

  const url = new URL('/v1/prices', api.server.url).href
  const send = (headers: Record<string, string>): Promise<number> =>
    page.evaluate(async (request) => (await fetch(request.url, { headers: request.headers })).status, { url, headers })

  const forwarded = { 'X-Forwarded-For': '192.0.2.1' }
  await assert.rejects(send(forwarded), /Failed to fetch/)
  // The browser caches each successful preflight.
  for (const allowed of [{ traceparent: '1' }, { authorization: 'Bearer 1', 'x-custom': '1' }]) {
    assert.equal(await send(allowed), 200)
    await assert.rejects(send({ ...allowed, ...forwarded }), /Failed to fetch/)
  }
  // `*` is a valid header name, but would be cached as a wildcard.
  await assert.rejects(send({ '*': '1' }), /Failed to fetch/)
  await assert.rejects(send(forwarded), /Failed to fetch/)
})
