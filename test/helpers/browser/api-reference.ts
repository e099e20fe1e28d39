import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Locator, Page } from 'playwright-core'
import { listLargeFiles, loadAssets } from '../../../src/api/web/assets.ts'
import { openBrowser } from './chromium.ts'
import { PHONE } from './dashboard-browser.ts'
import { defer } from '../defer.ts'
import { startPathProxy } from '../api/path-proxy.ts'
import { type TestApi, startApi } from '../api/test-api.ts'
import { TIMEOUT_MS } from '../until.ts'

const PUBLIC_HOST = 'prices.example.org'

/** Sends the request of an open route, and returns its URL and the response that the page shows. */
export async function execute(operation: Locator): Promise<{ url: string; status: string; body: string }> {
  await operation.getByRole('button', { name: 'Execute' }).click()
  const response = operation.locator('.live-responses-table .response')
  return {
    status: await response.locator('.response-col_status').innerText(),
    url: await operation.locator('.request-url pre').innerText(),
    body: await response.locator('.highlight-code pre').innerText(),
  }
}

/** Serves a node below a path. Script errors, policy violations and requests outside that path fail the test. */
export async function openTab(t: TestContext): Promise<TestApi & { page: Page; url: string }> {
  const files = [...(await loadAssets()), ...(await listLargeFiles())]
  const api = await startApi(t, { hosts: [PUBLIC_HOST], components: { files } })
  const url = await startPathProxy(t, { url: api.server.url, path: '/eth/', host: PUBLIC_HOST })
  const browser = await openBrowser()
  const context = await browser.newContext({ viewport: PHONE, colorScheme: 'light' })
  context.setDefaultTimeout(TIMEOUT_MS)
  const page = await context.newPage()
  const problems: string[] = []
  page.on('pageerror', (error) => problems.push(error.message))
  page.on('console', (message) => {
    if (/content security policy/i.test(message.text())) problems.push(message.text())
  })
  page.on('request', (request) => {
    if (!request.url().startsWith(url)) problems.push(`requested ${request.url()}`)
  })
  defer(t, async () => {
    await context.close()
    assert.deepEqual(problems, [])
  })
  return { ...api, page, url }
}
