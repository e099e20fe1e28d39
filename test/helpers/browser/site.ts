import type { TestContext } from 'node:test'
import type { Page } from 'playwright-core'
import { listLargeFiles, loadAssets } from '../../../src/api/web/assets.ts'
import { openBrowser } from './chromium.ts'
import { PHONE } from './dashboard-browser.ts'
import { defer } from '../defer.ts'
import { startPathProxy } from '../api/path-proxy.ts'
import type { SampleNetwork } from './sample-network.ts'
import { startApi } from '../api/test-api.ts'
import { TIMEOUT_MS } from '../until.ts'

const PUBLIC_HOST = 'prices.example.org'

export const findNavigation = (page: Page) => page.getByRole('navigation', { name: 'Main' })

/** Serves the network below a path, as a reverse proxy would, and opens an empty tab on a phone. */
export async function openSite(t: TestContext, world: SampleNetwork): Promise<{ page: Page; url: string }> {
  const files = [...(await loadAssets()), ...(await listLargeFiles())]
  const prices = world.describe().role === 'bootstrap' ? undefined : world.table
  const { server } = await startApi(t, { hosts: [PUBLIC_HOST], components: { view: world, prices, files } })
  const url = await startPathProxy(t, { url: server.url, path: '/eth/', host: PUBLIC_HOST })
  const browser = await openBrowser()
  const context = await browser.newContext({ viewport: PHONE, colorScheme: 'light' })
  context.setDefaultTimeout(TIMEOUT_MS)
  defer(t, () => context.close())
  return { page: await context.newPage(), url }
}
