import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { freePorts } from '../helpers/ports.ts'
import type { Membership } from '../../src/agreements/members/membership.ts'
import { startCommand } from '../helpers/cli/child-process.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { PHONE } from '../helpers/browser/dashboard-browser.ts'
import { defer } from '../helpers/defer.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { runProcess } from '../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { until } from '../helpers/until.ts'

const KEY = '5a'.repeat(32)

describe('a browser peer in a private network with members', { skip: WITHOUT_BROWSER, timeout: 600_000 }, () => {
  it('prompts for the network key, and follows membership changes', async (t) => {
    const [database, coinbase, directory] = await Promise.all([
      createTestDatabase(t),
      startCoinbaseMock(),
      temporaryDirectory(t),
    ])
    defer(t, () => coinbase.close())
    const port = await freePorts(2)
    const httpAddress = `127.0.0.1:${port + 1}`
    const getNodeEnv = (name: string): Readonly<Record<string, string>> => ({
      GP_DATABASEURL: database.url,
      GP_PRICEURL: coinbase.url,
      GP_CONNECTIONADDR: '/ip4/127.0.0.1/tcp/0',
      GP_HTTPADDR: '',
      GP_DATADIR: join(directory, name),
    })
    const run = async (name: string, ...args: readonly string[]): Promise<string> => {
      const { exitCode, stdout, stderr } = await runProcess(args, { directory, env: getNodeEnv(name) })
      assert.equal(exitCode, 0, stderr)
      return stdout
    }
    const waitForJoinRequest = (name: string): Promise<unknown> =>
      until(async () => {
        const { requests }: Membership = JSON.parse(await run('lagos', 'members', '--json'))
        return requests.some((request) => request.name === name)
      }, `${name} asks to join`)

    const founder = {
      ...getNodeEnv('lagos'),
      GP_CONNECTIONADDR: `/ip4/127.0.0.1/tcp/${port}`,
      GP_HTTPADDR: httpAddress,
      GP_MINIMUMSIGNERCOUNT: '2',
      GP_FETCHPRICEINTERVAL: '4',
      GP_QUIETPERIOD: '0.5',
      GP_NETWORKKEY: KEY,
    }
    const lagos = startCommand(t, ['network', 'create', 'acme', '--name', 'lagos'], { directory, env: founder })
    await lagos.printed(/the invitation is secret/)
    const invitation = (await run('lagos', 'network', 'invite')).trim()
    const joins = ['join', invitation, '--name']
    const oslo = startCommand(t, [...joins, 'oslo'], { directory, env: getNodeEnv('oslo') })
    await waitForJoinRequest('oslo')
    await run('lagos', 'members', 'add', 'oslo')
    await oslo.printed(/committed ETH-USD/)

    const link = (await run('lagos', 'network', 'page', '--url', `http://${httpAddress}`)).trim()
    const browser = await openBrowser()
    const page = await browser.newPage({ viewport: PHONE })
    defer(t, () => page.close())
    page.setDefaultTimeout(120_000)
    await page.goto(link)
    for (const key of ['00'.repeat(32), KEY]) {
      await page.getByLabel('This network is private').fill(key)
      await page.getByRole('button', { name: 'Connect' }).click()
      await page.locator('#key-form').waitFor({ state: 'hidden' })
    }
    await page.getByText('✓ Signed by 2 of 2').waitFor()

    startCommand(t, [...joins, 'rome'], { directory, env: getNodeEnv('rome') })
    await waitForJoinRequest('rome')
    await Promise.all([run('lagos', 'members', 'add', 'rome'), run('oslo', 'members', 'add', 'rome')])
    await page.getByText('✓ Signed by 3 of 3').waitFor()
  })
})
