import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Page } from 'playwright-core'
import type { ApiJson } from '../../../src/api/schemas/api-schemas.ts'
import type { VersionChain } from '../../../src/protocol/members/version-chain.ts'
import { openBrowser } from './chromium.ts'
import { PHONE, findAccessibilityProblems, measureOverflow, takeScreenshot } from './dashboard-browser.ts'
import { defer } from '../defer.ts'
import { VERSION } from '../addons/receipts/price-files.ts'
import { alice, bob, carol } from '../protocol/statements.ts'
import { FakeNode, startApi } from '../api/test-api.ts'
import { TIMEOUT_MS } from '../until.ts'

export const SIGNERS = [alice, bob, carol].map(({ address }) => address)

interface Options {
  readonly network?: string
  readonly client: ApiJson<'Network'>['client']
  readonly chain?: VersionChain
}

/** Opens a node's check page, and then takes the browser offline. */
export async function openPage(
  t: TestContext,
  { network = 'test-network', client, chain = [] }: Options,
): Promise<{ page: Page; url: string }> {
  const view = Object.assign(new FakeNode(), { described: { network, client }, chain })
  const { server } = await startApi(t, { components: { view } })
  const browser = await openBrowser()
  const context = await browser.newContext({ viewport: PHONE })
  context.setDefaultTimeout(TIMEOUT_MS)
  const problems: string[] = []
  defer(t, async () => {
    await context.close()
    assert.deepEqual(problems, [])
  })
  const page = await context.newPage()
  page.on('console', (message) => problems.push(message.text()))
  page.on('pageerror', (error) => problems.push(error.message))
  await page.goto(`${server.url}/check`)
  await context.setOffline(true)
  return { page, url: server.url }
}

/** Chooses some files, and returns the text of each card. */
export async function checkFiles(
  page: Page,
  files: Readonly<Record<string, Buffer | string>>,
): Promise<readonly string[]> {
  const chosen = Object.entries(files).map(([name, content]) => ({ name, mimeType: '', buffer: Buffer.from(content) }))
  await page.locator('#summary').blur()
  await page.setInputFiles('#files', chosen)
  await page.locator('#summary:focus').waitFor()
  return page.locator('article').allInnerTexts()
}

/** Returns the first character of the overall verdict, such as ✓. */
export async function getOverallSign(page: Page): Promise<string | undefined> {
  return (await page.locator('#summary').textContent())?.[0]
}

export async function assertLooksRight(page: Page, screenshot: string): Promise<void> {
  assert.deepEqual([await findAccessibilityProblems(page), await measureOverflow(page)], [[], 0])
  await takeScreenshot(page, screenshot)
}

export const PINNED = { client: { pin: VERSION.id }, chain: [VERSION] }
