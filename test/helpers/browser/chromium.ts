import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import process from 'node:process'
import { after } from 'node:test'
import { type Browser, chromium } from 'playwright-core'
import { TIMEOUT_MS } from '../until.ts'
import { skipUnless } from '../required-tools.ts'

/** The headless shell comes first because it needs only two thirds of the CPU time. */
const NAMES = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable']
const MISSING =
  'there is no Chromium here: apt-get install --no-install-recommends chromium-headless-shell, or name one in CHROMIUM_PATH'

/** The `skip` option for browser tests: the reason why they cannot run, or false if they can run or are required. */
export const WITHOUT_BROWSER: false | string = skipUnless(findExecutable() !== undefined, MISSING)

let browser: Promise<Browser> | undefined

after(async () => {
  await (await browser)?.close()
})

/** Returns the browser that the tests of a file share, which can only reach localhost. Tests must close their own pages. */
export function openBrowser(): Promise<Browser> {
  return (browser ??= startBrowser())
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
