import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { it } from 'node:test'
import { startWaitingRoomServer } from '../../src/api/api-server.ts'
import { noopMetrics } from '../../src/lib/measurements.ts'
import { systemClock } from '../../src/lib/clock.ts'
import { loadAssets } from '../../src/api/web/assets.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { PHONE, findAccessibilityProblems, measureOverflow } from '../helpers/browser/dashboard-browser.ts'
import { defer } from '../helpers/defer.ts'
import { RecordingLogger } from '../helpers/recorders.ts'
import { testMembership } from '../helpers/agreements/members/test-membership.ts'
import { TIMEOUT_MS } from '../helpers/until.ts'

it(
  'a new network serves a page that lists join requests and later turns into the dashboard',
  { skip: WITHOUT_BROWSER },
  async (t) => {
    const joining = testMembership({ state: 'founding', version: undefined, members: [] })
    let membership = { ...joining, requests: [] as typeof joining.requests }
    const server = await startWaitingRoomServer(
      {
        ...noopMetrics,
        clock: systemClock,
        logger: new RecordingLogger(),
        metrics: undefined,
        getReason: () => 'waiting',
        membership: async () => membership,
        files: await loadAssets(),
      },
      { address: { host: '127.0.0.1', port: 0, tries: 1 }, hosts: [] },
    )
    const browser = await openBrowser()
    const context = await browser.newContext({ viewport: PHONE })
    defer(t, () => context.close())
    context.setDefaultTimeout(TIMEOUT_MS)
    const page = await context.newPage()
    await page.goto(server.url)
    await page.getByText('Nobody yet.').waitFor()
    membership = { ...joining, current: undefined, online: joining.requests.map(({ signer }) => signer) }
    await page.getByText(/waiting for the founder.*dismisses/).waitFor()
    membership = joining
    await page.getByText('kyoto').waitFor()
    await page.getByRole('button', { name: 'Copy' }).first().click()
    await page.getByText('Copied').waitFor()
    assert.deepEqual([await findAccessibilityProblems(page), await measureOverflow(page)], [[], 0])

    await server.close()
    await page.getByRole('heading', { name: 'No connection' }).waitFor()
    assert.doesNotMatch(await page.locator('main').innerText(), /waiting|kyoto/)
    const dashboard = createServer((_, response) => response.end('<!doctype html><p>The newest price'))
    defer(t, () => {
      dashboard.close()
      dashboard.closeAllConnections()
    })
    dashboard.listen(Number(new URL(server.url).port), '127.0.0.1')
    await page.getByText('The newest price').waitFor()
  },
)
