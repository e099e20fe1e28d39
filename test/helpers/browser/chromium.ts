import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import process from 'node:process'
import { type Browser, chromium } from 'playwright-core'
import { TIMEOUT_MS } from '../until.ts'

/** The headless shell comes first because it needs only two thirds of the CPU time. */
const NAMES = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable']
const MISSING =
  'there is no Chromium here: apt-get install --no-install-recommends chromium-headless-shell, or name one in CHROMIUM_PATH'

/** The `skip` option for browser tests: the reason why they cannot run, or false if they can run or are required. */
export const WITHOUT_BROWSER: false | string =
  findExecutable() === undefined && process.env['CI'] !== 'true' ? MISSING : false

/** How long an idle browser stays open for the next test file. */
const KEPT_MS = 2_000

let browser: Promise<Browser> | undefined
let users = 0
let closing: NodeJS.Timeout | undefined

/** Returns this process's shared browser, which can only reach localhost. Release it with {@link closeBrowser}. */
export function openBrowser(): Promise<Browser> {
  clearTimeout(closing)
  users += 1
  return (browser ??= startBrowser())
}

/** Releases the browser, which closes once no test has used it for a while. Tests must close their own pages. */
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
