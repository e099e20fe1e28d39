import { mkdir } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import axe from 'axe-core'
import type { Browser, BrowserContextOptions, Page, Request } from 'playwright-core'
import { loadAssets } from '../../../src/api/web/assets.ts'
import { defer } from '../defer.ts'
import { startPathProxy } from '../api/path-proxy.ts'
import type { SampleNetwork } from './sample-network.ts'
import { type TestApi, type TestApiOptions, startApi } from '../api/test-api.ts'
import { TIMEOUT_MS } from '../until.ts'

export const DESKTOP = { width: 1_440, height: 900 }
export const PHONE = { width: 390, height: 844 }

export interface WatchedPage {
  readonly page: Page
  /** Console errors, uncaught errors and requests to other hosts. Any that remain at the end fail the test. */
  readonly problems: string[]
}

interface WatchOptions {
  readonly url: string
  readonly context?: BrowserContextOptions
  /** Runs before the scripts of the page. */
  readonly script?: string
}

/** Opens a dashboard in a new browser profile, and waits until it is live. Errors on the page fail the test. */
export async function watchDashboard(
  t: TestContext,
  { browser, options }: { readonly browser: Browser; readonly options: WatchOptions },
): Promise<WatchedPage> {
  const { origin } = new URL(options.url)
  const context = await browser.newContext({ viewport: DESKTOP, ...options.context })
  context.setDefaultTimeout(TIMEOUT_MS)
  const page = await context.newPage()
  const problems: string[] = []
  page.on('console', (message) => {
    if (isInterruption(message.text()) || isBusy(message.text())) return
    if (message.type() === 'error' || message.type() === 'warning') problems.push(message.text())
  })
  page.on('pageerror', (error) => problems.push(error.message))
  page.on('request', (request) => {
    if (new URL(request.url()).origin !== origin) problems.push(`asked ${request.url()}`)
  })
  defer(t, async () => {
    await context.close()
    assert.deepEqual(problems, [])
  })
  await page.addInitScript(`${WATCH_SHIFTS};${options.script ?? ''}`)
  await loadDashboard(page, options.url)
  return { page, problems }
}

/** Loads a dashboard, and waits until it is live. */
export async function loadDashboard(page: Page, url: string): Promise<void> {
  while (await isInterrupted(page, url));
}

/** Chromium aborts requests when a network interface is added or removed, which other tests do. */
function isInterruption(text: string | undefined): boolean {
  return text?.includes('net::ERR_NETWORK_CHANGED') === true
}

/** The error page of an aborted load can appear only after the next load has begun, and then cancels that one. */
function isLateErrorPage(text: string): boolean {
  return text.includes('interrupted by another navigation to "chrome-error://')
}

/** A busy node may respond with 503, and the page then retries. */
function isBusy(text: string): boolean {
  return text.includes('the server responded with a status of 503')
}

/**
 * Loads the page and waits until it is live.
 *
 * @returns whether the load was aborted and has to be repeated
 */
async function isInterrupted(page: Page, url: string): Promise<boolean> {
  const interruption = Promise.withResolvers<true>()
  const onFailure = (request: Request): void => {
    if (isInterruption(request.failure()?.errorText)) interruption.resolve(true)
  }
  const waitUntilLive = async (): Promise<false> => {
    await page.locator('#summary[data-connection=live]').waitFor()
    await page.locator('main:not([hidden])').waitFor()
    return false
  }
  page.on('requestfailed', onFailure)
  try {
    await page.goto(url)
    return await Promise.race([interruption.promise, waitUntilLive()])
  } catch (error) {
    if (isInterruption(String(error)) || isLateErrorPage(String(error))) return true
    throw error
  } finally {
    page.off('requestfailed', onFailure)
  }
}

/** Serves the API and the dashboard of a mocked network. */
export async function serveDashboard(
  t: TestContext,
  { world, limits = {} }: { readonly world: SampleNetwork } & Pick<TestApiOptions, 'limits'>,
): Promise<TestApi> {
  const prices = world.describe().role === 'bootstrap' ? undefined : world.table
  return startApi(t, { limits, components: { view: world, prices, files: await loadAssets() } })
}

/** Opens the dashboard of a mocked network, through a proxy that can simulate connection failures. */
export async function openDashboard(
  t: TestContext,
  { browser, world, ...options }: OpenOptions,
): Promise<OpenedDashboard> {
  const { server } = await serveDashboard(t, { world })
  const proxy = await startUnreliableProxy(t, server.url)
  return { ...(await watchDashboard(t, { browser, options: { ...options, url: proxy.url } })), ...proxy }
}

interface OpenOptions extends Omit<WatchOptions, 'url'> {
  readonly browser: Browser
  readonly world: SampleNetwork
}

export type OpenedDashboard = WatchedPage & UnreliableProxy

/** A proxy in front of a node that can simulate connection failures. */
interface UnreliableProxy {
  readonly url: string
  /** Stops responding, like a node that hangs: connections stay open, and requests wait. */
  readonly hang: () => void
  /** Responds to all waiting requests, and resumes normal operation. */
  readonly recover: () => void
  /** Closes the event stream, and refuses the next one. */
  readonly breakStream: () => void
}

/** @param url - the node's URL */
async function startUnreliableProxy(t: TestContext, url: string): Promise<UnreliableProxy> {
  let waiting: (() => void)[] | undefined
  let stream: ServerResponse | undefined
  let isRefusing = false
  const options = { url, path: '/', host: new URL(url).host }
  return {
    url: await startPathProxy(t, {
      ...options,
      handle(request, response, forward) {
        if (waiting !== undefined) waiting.push(forward)
        else if (request.url !== '/v1/stream') forward()
        else if (isRefusing) {
          isRefusing = false
          response.writeHead(503).end()
        } else {
          stream = response
          forward()
        }
      },
    }),
    hang: () => (waiting = []),
    recover() {
      for (const forward of waiting ?? []) forward()
      waiting = undefined
    },
    breakStream() {
      isRefusing = true
      stream?.destroy()
    },
  }
}

const SCREENSHOTS = fileURLToPath(new URL('../../screenshots/', import.meta.url))

/** Takes a screenshot of the whole page for manual review, and returns its path. */
export async function takeScreenshot(page: Page, name: string): Promise<string> {
  await mkdir(SCREENSHOTS, { recursive: true })
  const path = join(SCREENSHOTS, `${name}.png`)
  await page.screenshot({ path, fullPage: true })
  return path
}

/** Waits until all visible prices are verified. */
export async function waitUntilAllChecked(page: Page): Promise<void> {
  await page.locator('#rounds tbody tr').first().waitFor()
  await page.locator('#rounds tr[data-state=waiting]').first().waitFor({ state: 'detached' })
}

/** Returns how many pixels the page is wider than its viewport. */
export async function measureOverflow(page: Page): Promise<number> {
  return page.evaluate('document.documentElement.scrollWidth - document.documentElement.clientWidth')
}

const WATCH_SHIFTS = `
  window.shifts = []
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries())
      if (!entry.hadRecentInput)
        window.shifts.push({
          value: entry.value,
          sources: entry.sources.map(({ node, previousRect, currentRect }) =>
            [node?.id || node?.className || node?.nodeName, previousRect.y, currentRect.y, previousRect.height, currentRect.height].join(' ')),
        })
  }).observe({ type: 'layout-shift', buffered: true })
`

interface Shift {
  readonly value: number
  readonly sources: readonly string[]
}

/** Returns the page's unexpected layout shifts. */
export async function getLayoutShifts(page: Page): Promise<readonly Shift[]> {
  return page.evaluate(
    'new Promise((resolve) => requestAnimationFrame(() => setTimeout(() => resolve(window.shifts))))',
  )
}

/** Returns all accessibility violations that axe finds, whatever their impact. */
export async function findAccessibilityProblems(page: Page): Promise<readonly string[]> {
  await page.evaluate(axe.source)
  const { violations } = await page.evaluate<{
    violations: { id: string; impact: string; nodes: { target: string[]; failureSummary: string }[] }[]
  }>('axe.run(document, { resultTypes: ["violations"] })')
  return violations.flatMap(({ id, impact, nodes }) =>
    nodes.map(({ target, failureSummary }) => `${impact} ${id}: ${target.join(' ')} ${failureSummary}`),
  )
}

/** Records which elements the Tab key should reach (one per group of radio buttons), and which it has reached. */
const WATCH_STOPS = `(() => {
  window.stops = () => {
    const all = [...document.querySelectorAll('a, button, select, summary, input:not([type=radio]:not(:checked)), [tabindex="0"]')]
    return all.filter((element) => element.checkVisibility({ visibilityProperty: true }) && !element.disabled)
  }
  window.getAccessibleName = (element) =>
    [element.tagName, element.id, element.className, element.getAttribute('aria-label') ?? element.textContent.slice(0, 40)].join(' ')
  window.wanted = window.stops()
  window.reached = new Set()
  document.body.focus()
  return window.wanted.length
})()`

const FOCUSED = `(() => {
  const element = document.activeElement
  const isNothing = element === document.body
  const shown = element.matches('#ranges input') ? element.nextElementSibling : element
  const style = getComputedStyle(shown)
  window.reached.add(element)
  return {
    name: isNothing ? 'nothing' : window.getAccessibleName(element),
    isVisible: isNothing || (style.outlineStyle !== 'none' && parseFloat(style.outlineWidth) >= 2),
    isStop: isNothing || window.stops().includes(element),
  }
})()`

/** Elements that were added or removed in the meantime are ignored. */
const MISSED = `window.stops()
  .filter((element) => window.wanted.includes(element) && !window.reached.has(element))
  .map((element) => window.getAccessibleName(element))`

/** Moves through a live page with the tab key: every control must be reachable, and the focus always visible. */
export async function checkTabStops(page: Page): Promise<void> {
  const wanted = await page.evaluate<number>(WATCH_STOPS)
  for (let presses = 0; presses < wanted + 20; presses++) {
    await page.keyboard.press('Tab')
    const { name, isVisible, isStop } = await page.evaluate<{ name: string; isVisible: boolean; isStop: boolean }>(
      FOCUSED,
    )
    assert.ok(isVisible, `the focus is not visible on ${name}`)
    assert.ok(isStop, `the focus is on an element without function: ${name}`)
  }
  assert.deepEqual(await page.evaluate(MISSED), [])
}
