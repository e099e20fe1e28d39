import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { type TestContext, it } from 'node:test'
import type { Membership } from '../../src/agreements/members/membership.ts'
import type { Address } from '../../src/protocol/address.ts'
import { formatInvitation } from '../../src/protocol/members/invitation.ts'
import { startWaitingRoomServer } from '../../src/api/api-server.ts'
import { noopMetrics } from '../../src/lib/measurements.ts'
import { systemClock } from '../../src/lib/clock.ts'
import { loadAssets } from '../../src/api/web/assets.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import {
  PHONE,
  findAccessibilityProblems,
  measureOverflow,
  takeScreenshot,
} from '../helpers/browser/dashboard-browser.ts'
import { defer } from '../helpers/defer.ts'
import { RecordingLogger } from '../helpers/recorders.ts'
import { ADDRESSES, testMembership } from '../helpers/agreements/members/test-membership.ts'
import { TIMEOUT_MS } from '../helpers/until.ts'

async function openWaitingRoom(t: TestContext, getMembership: () => Membership) {
  const server = await startWaitingRoomServer(
    {
      ...noopMetrics,
      clock: systemClock,
      logger: new RecordingLogger(),
      metrics: undefined,
      getReason: () => 'waiting',
      membership: async () => getMembership(),
      files: await loadAssets(),
    },
    { address: { host: '127.0.0.1', port: 0, tries: 1 }, hosts: [] },
  )
  defer(t, () => server.close())
  const browser = await openBrowser()
  const context = await browser.newContext({ viewport: PHONE })
  defer(t, () => context.close())
  context.setDefaultTimeout(TIMEOUT_MS)
  const page = await context.newPage()
  await page.goto(server.url)
  return { page, server }
}

it(
  'a new network serves a page that lists join requests and later turns into the dashboard',
  { skip: WITHOUT_BROWSER },
  async (t) => {
    const joining = testMembership({ state: 'founding', version: undefined, members: [] })
    let membership = { ...joining, requests: [] as typeof joining.requests }
    const { page, server } = await openWaitingRoom(t, () => membership)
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

it('the waiting room tells an applicant where its request stands', { skip: WITHOUT_BROWSER }, async (t) => {
  const [, founder, other] = ADDRESSES as [Address, Address, Address]
  const pin = { kind: 'founder', founder } as const
  const invitation = formatInvitation({ network: 'acme-eth', pin, addresses: [], networkKey: undefined })
  const applicant = {
    state: 'founding',
    version: undefined,
    current: undefined,
    members: [],
    requests: [],
    invitation,
  } as const
  let membership = testMembership({ ...applicant, online: [other] })
  const { page } = await openWaitingRoom(t, () => membership)
  await page.getByText("can't reach the founder").waitFor()
  assert.deepEqual(await page.locator('tbody td').allInnerTexts(), ['this node'])
  await takeScreenshot(page, 'waiting-room-applicant')

  membership = testMembership({ ...applicant, online: [founder] })
  await page.getByText('waiting for the founder').waitFor()

  const change = { ...(testMembership().current ?? assert.fail()), members: [{ signer: founder, name: 'oslo' }] }
  membership = testMembership({ ...applicant, online: [founder], pending: [{ id: '0x12', change }] })
  await page.getByText('not on the list of members').waitFor()
})

it(
  "the waiting room follows its node to another network, and doesn't confirm a pin",
  { skip: WITHOUT_BROWSER },
  async (t) => {
    let membership = testMembership({ state: 'founding', version: undefined, members: [], network: 'acme-simulated' })
    const { page, server } = await openWaitingRoom(t, () => membership)
    await page.locator('#simulated').waitFor()
    membership = { ...membership, network: 'acme-eth' }
    await page.getByRole('heading', { name: 'acme-eth' }).waitFor()
    assert.ok(await page.locator('#simulated').isHidden())

    await page.goto(`${server.url}/?pin=0x${'12'.repeat(32)}`)
    await page.locator('#pin-problem').waitFor()
    assert.equal(await page.locator('pre').count(), 0)
    await takeScreenshot(page, 'waiting-room-pin')
  },
)
