import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { Page } from 'playwright-core'
import { listLargeFiles, loadAssets } from '../../src/api/web/assets.ts'
import { startWaitingRoomServer } from '../../src/api/api-server.ts'
import { systemClock } from '../../src/lib/clock.ts'
import { noopMetrics } from '../../src/lib/measurements.ts'
import type { SignedVersion } from '../../src/protocol/members/version-chain.ts'
import { testMembership } from '../helpers/agreements/members/test-membership.ts'
import { nextVersion } from '../helpers/agreements/members/version-chains.ts'
import { startApi } from '../helpers/api/test-api.ts'
import { WITHOUT_BROWSER, openBrowser } from '../helpers/browser/chromium.ts'
import { takeScreenshot, waitUntilAllChecked } from '../helpers/browser/dashboard-browser.ts'
import { serveReplaceableNode } from '../helpers/browser/replaceable-node.ts'
import { SampleNetwork, type SampleNetworkOptions } from '../helpers/browser/sample-network.ts'
import { defer } from '../helpers/defer.ts'
import { testSigner } from '../helpers/protocol/statements.ts'
import { RecordingLogger } from '../helpers/recorders.ts'
import { TIMEOUT_MS, until } from '../helpers/until.ts'

function createMemberNetwork(options: SampleNetworkOptions = {}): SampleNetwork {
  const world = new SampleNetwork({ nodes: 4, rounds: 8, ...options })
  world.signVersion(['lagos', 'oslo', 'pune', 'lima'])
  return reportNewestVersion(world)
}

function reportNewestVersion(world: SampleNetwork): SampleNetwork {
  const pin = world.chain.at(-1)?.id ?? assert.fail()
  world.described = { pin, client: { pin } }
  return world
}

/** Returns the same network as {@link createMemberNetwork}, after its members have signed a change. */
function createChangedNetwork(): SampleNetwork {
  const world = createMemberNetwork()
  const [first] = world.chain as [SignedVersion]
  const members = [...first.version.members, { signer: testSigner(9).address, name: 'quito' }]
  world.chain = [first, nextVersion(first, { members, firstRound: world.newest + 5 }, world.members)]
  return reportNewestVersion(world)
}

/** Opens a page of a node. `replace` makes the node serve another network, and resolves once the page has asked for it. */
async function openPage(t: TestContext, firstWorld: SampleNetwork, path = '') {
  const files = [...(await loadAssets()), ...(await listLargeFiles())]
  const serve = async (world: SampleNetwork): Promise<string> =>
    (await startApi(t, { components: { view: world, prices: world.table, files } })).server.url
  const node = await serveReplaceableNode(t, await serve(firstWorld))
  const context = await (await openBrowser()).newContext()
  defer(t, () => context.close())
  context.setDefaultTimeout(TIMEOUT_MS)
  const page = await context.newPage()
  await page.goto(`${node.url}${path}`)
  await page.evaluate('window.hasNotReloaded = true')

  async function replace(world: SampleNetwork): Promise<void> {
    const described = t.mock.method(world, 'describe')
    const url = await serve(world)
    described.mock.resetCalls()
    node.replace(url)
    await until(() => described.mock.callCount() > 0, 'the page asks for the network')
  }
  return { page, replace, node }
}

async function assertNoReloadOrWarning(page: Page): Promise<void> {
  assert.equal(await page.evaluate('window.hasNotReloaded'), true)
  assert.deepEqual(await page.locator('.problem:visible').allInnerTexts(), [])
}

describe('a page that stays open while its node restarts', { skip: WITHOUT_BROWSER }, () => {
  it("drops the dashboard's prices if the node serves another network, and verifies the new ones", async (t) => {
    const { page, replace } = await openPage(t, createMemberNetwork({ network: 'test-simulated' }))
    await page.locator('#proof[data-check=valid]').click()
    const world = new SampleNetwork({ nodes: 4, rounds: 0, price: '5000.5' })
    await replace(world)

    await page.locator('#amount', { hasText: 'No price yet' }).waitFor()
    assert.equal(await page.locator('#rounds tbody tr, dialog[open], #simulated:visible').count(), 0)
    await takeScreenshot(page, 'replaced-network')
    const proposal = world.propose(world.members[0] ?? assert.fail())
    for (const member of world.members.slice(1)) world.sign(proposal, member)
    world.commit(proposal)
    await page.locator('#proof:is([data-check=valid], [data-check=invalid])').waitFor()
    assert.equal(await page.locator('#proof').getAttribute('data-check'), 'valid')
    await assertNoReloadOrWarning(page)
  })

  it("verifies the dashboard's prices again if the fingerprint has changed", async (t) => {
    const { page, replace } = await openPage(t, new SampleNetwork({ nodes: 4, rounds: 8 }))
    await page.locator('#proof[data-check=valid]').waitFor()
    const world = new SampleNetwork({ nodes: 4, rounds: 8 })
    world.described = { pin: `0x${'77'.repeat(32)}`, signers: [world.members[0]?.address ?? assert.fail()] }
    await replace(world)
    await page.locator('#proof[data-check=invalid]').waitFor()
    assert.match(await page.title(), /^Invalid: /)
  })

  it('becomes the waiting room if the node has been set up again', async (t) => {
    const { page, node } = await openPage(t, createMemberNetwork())
    await page.locator('#proof[data-check=valid]').waitFor()
    const components = {
      ...noopMetrics,
      clock: systemClock,
      logger: new RecordingLogger(),
      metrics: undefined,
      getReason: () => 'waiting',
      membership: async () => testMembership({ state: 'founding', version: undefined, members: [] }),
      files: await loadAssets(),
    }
    const server = await startWaitingRoomServer(components, {
      address: { host: '127.0.0.1', port: 0, tries: 1 },
      hosts: [],
    })
    defer(t, () => server.close())
    node.replace(server.url)
    await page.locator('#waiting-room').waitFor()
  })

  it("keeps the dashboard's form through a signed change, and back to a lagging node", async (t) => {
    const { page, replace } = await openPage(t, createMemberNetwork())
    await waitUntilAllChecked(page)
    await page.getByRole('button', { name: 'Go to date' }).click()
    await page.fill('#at', '2025-04-01T10:05')
    for (const world of [createChangedNetwork(), createMemberNetwork()]) {
      // The message shows when the page has loaded this node's description.
      const message = `This node has ${world.chain.length} versions.`
      world.described = { ...world.described, waitingChanges: [message] }
      await replace(world)
      await page.getByText(message).waitFor()
      await page.locator('#proof[data-check=valid]').waitFor()
      assert.equal(await page.locator('dialog[open] #at').inputValue(), '2025-04-01T10:05')
    }
    await assertNoReloadOrWarning(page)
  })

  it('says on /peer that the network differs, and offers to trust it', async (t) => {
    const { page, replace } = await openPage(t, createMemberNetwork({ network: 'test-simulated' }), 'peer')
    await page.locator('#trust-text', { hasText: 'test-simulated' }).waitFor()
    await replace(createMemberNetwork())
    await page.locator('#problem', { hasText: 'test-network' }).waitFor()
    await takeScreenshot(page, 'peer-replaced-network')
    await page.locator('#trust-node').click()
    await page.locator('#trust-text', { hasText: 'test-network' }).waitFor()
    assert.equal(await page.locator('.problem:visible, #simulated:visible').count(), 0)
  })
})
