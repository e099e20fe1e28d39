import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { renderWaitingRoomPage } from '../../../../../../src/api/pages/waiting-room.ts'
import { followNodeToWaitingRoom } from '../../../../../../src/api/web/dashboard/state/node-page.ts'
import {
  hasGoneBackFromDialogEntry,
  pushDialogEntry,
  pushLinkChanges,
  replaceLinkChanges,
} from '../../../../../../src/api/web/site/page-link.ts'
import { testMembership } from '../../../../../helpers/agreements/members/test-membership.ts'

const AT = '2026-12-03T14:05Z'

/** Replaces the browser's `history` and `location`. */
function openTab(t: TestContext, path: string) {
  const location = Object.assign(new URL(path, 'http://node/'), { reload: t.mock.fn() })
  const entries = [location.href]
  const history = {
    state: null as unknown,
    replaceState(state: unknown, _title: string, url: string | URL = location.href): void {
      history.state = state
      location.href = new URL(url, location).href
      entries[entries.length - 1] = location.href
    },
    pushState(state: unknown, title: string, url?: string | URL): void {
      entries.push('')
      history.replaceState(state, title, url)
    },
  }
  Object.assign(globalThis, { history, location })
  t.after(() => {
    for (const name of ['history', 'location']) Reflect.deleteProperty(globalThis, name)
  })
  return { location, listEntries: () => entries.map((href) => new URL(href).search) }
}

function openPrice(): void {
  pushDialogEntry()
  replaceLinkChanges({ at: AT })
}

describe("the browser's history", () => {
  it('gets one entry for a dialog, however many prices that shows, so that Back closes it', (t) => {
    const { listEntries } = openTab(t, '?range=7d')
    pushDialogEntry()
    pushLinkChanges({ at: '2026-12-03T13:00Z' })
    pushLinkChanges({ at: '2026-12-03T14:00Z' })
    openPrice()
    assert.deepEqual(listEntries(), ['?range=7d', `?range=7d&at=${AT}`])
  })

  it('does not grow with each dialog that was opened and closed', (t) => {
    const { listEntries } = openTab(t, '')
    for (let count = 0; count < 3; count++) {
      openPrice()
      replaceLinkChanges({ at: null })
    }
    pushLinkChanges({ range: '7d' })
    pushLinkChanges({ range: '30d' })
    assert.deepEqual(listEntries(), ['', '?range=7d', '?range=30d'])
  })

  it("tells Back from a dialog's entry from a jump to an older view, which must not be skipped", (t) => {
    const { location } = openTab(t, '?range=7d')
    function leaveDialogFor(search: string): boolean {
      location.search = '?range=7d'
      openPrice()
      history.replaceState(null, '', search)
      return hasGoneBackFromDialogEntry()
    }
    assert.deepEqual([leaveDialogFor('?range=7d'), leaveDialogFor('?range=1h')], [true, false])
  })

  it('gets no entry for the dialog that a link opens', (t) => {
    const { listEntries } = openTab(t, `?at=${AT}`)
    openPrice()
    assert.deepEqual(listEntries(), [`?at=${AT}`])
  })
})

describe('a dashboard that has lost its connection', () => {
  it('reloads only if the node serves the waiting room, and keeps its fingerprint', async (t) => {
    const { location } = openTab(t, 'prices/index.html?pin=0x01')
    const waitingRoom = renderWaitingRoomPage(testMembership({ state: 'founding', version: undefined, members: [] }))
    const responses = [new Response('<main id="price">'), new Response(null, { status: 502 }), undefined]
    t.mock.method(globalThis, 'fetch', async () => responses.shift() ?? Promise.reject(new TypeError('fetch failed')))
    while (responses.length > 0) await followNodeToWaitingRoom()
    assert.equal(location.reload.mock.callCount(), 0)

    responses.push(new Response(waitingRoom))
    await followNodeToWaitingRoom()
    assert.deepEqual([location.reload.mock.callCount(), location.href], [1, 'http://node/prices/?pin=0x01'])
  })
})
