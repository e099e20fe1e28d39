import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import process from 'node:process'
import { type Browser, chromium } from 'playwright-core'
import { TIMEOUT_MS } from '../until.ts'

/** The first one draws nothing on a screen, and takes two thirds of the CPU time. */
const NAMES = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable']
const MISSING =
  'there is no Chromium here: apt-get install --no-install-recommends chromium-headless-shell, or name one in CHROMIUM_PATH'

/** For `skip`: why browser tests cannot run here; false if they can, or if they are required. */
export const WITHOUT_BROWSER: false | string =
  findExecutable() === undefined && process.env['CI'] !== 'true' ? MISSING : false

/** For how long an unused browser waits for the next test file, milliseconds. */
const KEPT_MS = 2_000

let browser: Promise<Browser> | undefined
let users = 0
let closing: NodeJS.Timeout | undefined

/** The browser of this process, which can only reach this machine. Give it back with {@link closeBrowser}. */
export function openBrowser(): Promise<Browser> {
  clearTimeout(closing)
  users += 1
  return (browser ??= startBrowser())
}

/** Closes the browser, unless other tests use it, too, or do so soon. They have to close their pages. */
export function closeBrowser(): void {
  users -= 1
  if (users > 0) return
  closing = setTimeout(() => {
    const unused = browser
    browser = undefined
    void unused?.then((unusedBrowser) => unusedBrowser.close())
  }, KEPT_MS)
}

async function startBrowser(): Promise<Browser> {
  const executablePath = findExecutable()
  if (executablePath === undefined) throw new Error(MISSING)
  // Emulating a GPU takes more CPU time than drawing without one.
  const withoutGpu = ['--disable-gpu', '--disable-software-rasterizer']
  const args = ['--no-sandbox', ...withoutGpu, '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
  return chromium.launch({ executablePath, args, timeout: TIMEOUT_MS })
}

function findExecutable(): string | undefined {
  const { CHROMIUM_PATH: named = '', PATH = '' } = process.env
  if (named !== '') return named
  const folders = PATH.split(delimiter)
  return NAMES.flatMap((name) => folders.map((folder) => join(folder, name))).find(isExecutable)
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}
