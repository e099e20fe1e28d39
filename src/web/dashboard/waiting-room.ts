import { initThemeButton } from '../site/header.ts'
import { createCopyButton } from './ui/dialog.ts'

/** The script of the page that a node shows until its network has members. */

const WAITING_ROOM_ID = 'waiting-room'
/** People wait for what changes there. */
const REFRESH_INTERVAL_MS = 3_000

let shown = ''

/** Loads the page again, and shows what has changed. The node is away for a moment before it serves the dashboard. */
async function refresh(): Promise<void> {
  const response = await fetch('./', { cache: 'no-store' }).catch(() => undefined)
  const text = response?.ok === true ? await response.text() : shown
  if (text === shown) return
  shown = text
  const next = new DOMParser().parseFromString(text, 'text/html').getElementById(WAITING_ROOM_ID)
  if (next === null) location.reload()
  else document.getElementById(WAITING_ROOM_ID)?.replaceWith(addCopyButtons(next))
}

function addCopyButtons(main: HTMLElement): HTMLElement {
  for (const text of main.querySelectorAll('pre')) text.before(createCopyButton(text, 'Copy'))
  return main
}

initThemeButton()
await refresh()
setInterval(() => void refresh(), REFRESH_INTERVAL_MS)
