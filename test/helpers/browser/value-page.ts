import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'
import type { BrowserContextOptions, Page } from 'playwright-core'
import { loadAssets } from '../../../src/api/web/assets.ts'
import { openBrowser } from './chromium.ts'
import { defer } from '../defer.ts'
import { TIMEOUT_MS } from '../until.ts'
import { createArchiveFiles, createSampleDays } from '../db/verify/sample-archive.ts'
import { alice, bob, carol } from '../protocol/statements.ts'

export const DAY_MS = 86_400_000
export const SIGNERS = [alice, bob, carol].map(({ address }) => address)

interface Served {
  readonly url: string
  /** The bodies of all requests. */
  readonly sent: string[]
  /** The responses by path, which a test may replace. */
  readonly files: Map<string, string>
}

/** Serves the dashboard's files, with signed days up to yesterday. */
export async function serve(t: TestContext): Promise<Served> {
  const first = Math.floor(Date.now() / DAY_MS) - 10
  const files = createArchiveFiles(createSampleDays({ first, count: 10 }))
  const client = { network: 'test-network', signers: SIGNERS, minimum: 3 }
  files.set('v1/network', JSON.stringify({ client, constants: { pairs: ['ETH-USD'] } }))
  const assets = await loadAssets()
  const sent: string[] = []
  const server = createServer((request, response) => {
    request.on('data', (chunk) => sent.push(String(chunk)))
    const path = new URL(request.url ?? '', 'http://node').pathname
    const asset = assets.get(path)
    const body = files.get(path.slice(1)) ?? asset?.body
    response
      .writeHead(body === undefined ? 404 : 200, {
        'content-type': 'application/json',
        ...asset?.headers,
        ...(asset && { 'content-type': asset.type }),
      })
      .end(body)
  })
  defer(t, () => new Promise((resolve) => server.close(resolve).closeAllConnections()))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/value.html`, sent, files }
}

export async function openPhone(t: TestContext, url: string, options: BrowserContextOptions = {}): Promise<Page> {
  const browser = await openBrowser()
  const context = await browser.newContext({ viewport: { width: 390, height: 800 }, acceptDownloads: true, ...options })
  defer(t, () => context.close())
  context.setDefaultTimeout(TIMEOUT_MS)
  const page = await context.newPage()
  await page.goto(url)
  return page
}

export function createUpload(name: string, content: string) {
  return { name, mimeType: '', buffer: Buffer.from(content) }
}

/** Answers the question about unread text: none of it matters. */
export async function acceptUnreadText(page: Page): Promise<void> {
  await page.check('#questions [name=ignore]')
  await page.click('#continue')
}
