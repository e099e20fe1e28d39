/** A node serves the waiting room until its network has members, and then the dashboard. An open page finds out here that it must switch. */

export const WAITING_ROOM_ID = 'waiting-room'
const TIMEOUT_MS = 10_000

/** Returns the HTML of the node's start page, or undefined if the node doesn't respond. */
export async function fetchNodePage(): Promise<string | undefined> {
  try {
    const response = await fetch('./', { cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS) })
    return response.ok ? await response.text() : undefined
  } catch {
    return undefined
  }
}

/** Replaces the dashboard with the waiting room if its node now serves that, as it does after being set up again. */
export async function followNodeToWaitingRoom(): Promise<void> {
  const html = await fetchNodePage()
  if (html?.includes(`id="${WAITING_ROOM_ID}"`) !== true) return
  // The waiting room has no other address, such as `index.html`.
  history.replaceState(null, '', `./${location.search}${location.hash}`)
  location.reload()
}
