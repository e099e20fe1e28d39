/** The script of the waiting room, the page that a node serves instead of the dashboard until its network has members. */

import { initThemeButton } from '../site/header.ts'
import { createCopyButton } from './ui/elements.ts'

const WAITING_ROOM_ID = 'waiting-room'
/** The interval is short because people watch this page while they wait for others to join. */
const REFRESH_INTERVAL_MS = 3_000

let displayedHtml = ''

/** Fetches the page again and displays it if it has changed. */
async function refresh(): Promise<void> {
  // If the node is restarting, a later refresh succeeds.
  const response = await fetch('./', { cache: 'no-store' }).catch(() => undefined)
  if (response?.ok !== true) return
  const html = await response.text()
  if (html === displayedHtml) return
  displayedHtml = html

  const waitingRoom = new DOMParser().parseFromString(html, 'text/html').getElementById(WAITING_ROOM_ID)
  if (waitingRoom === null) {
    // The node now serves the dashboard.
    location.reload()
    return
  }
  for (const command of waitingRoom.querySelectorAll('pre')) command.before(createCopyButton(command, 'Copy'))
  document.getElementById(WAITING_ROOM_ID)?.replaceWith(waitingRoom)
}

initThemeButton()
await refresh()
setInterval(() => void refresh(), REFRESH_INTERVAL_MS)
