import { getElement, setText } from '../../api/web/site/ui/dom.ts'
import { fromHex } from '../../protocol/hex.ts'

const STORAGE_KEY = 'gossip-price-network-key'
/** Matches the key at the end of the input, so that the user can also paste a whole line such as `GP_NETWORKKEY=0x…`. */
const KEY_PATTERN = /(?<digits>[0-9a-f]{64})\s*$/i

const RETRY_NOTE = 'Cannot connect. Either the key is wrong, or no node is reachable.'
const INSECURE_PAGE_NOTE =
  'This page was loaded without HTTPS. Someone on your local network could have modified it to steal the key.'

/**
 * Returns the key of a private network, and prompts the user for it unless this tab already has it. The key is kept only in
 * the tab's session storage, and never appears in a page or a link.
 *
 * @param options - set `isRetry` to prompt again because no node could be reached with the stored key
 */
export async function promptForNetworkKey({ isRetry = false } = {}): Promise<Uint8Array> {
  const storedKey = sessionStorage.getItem(STORAGE_KEY)
  if (storedKey !== null && !isRetry) return fromHex(storedKey)

  const form = getElement('key-form', HTMLFormElement)
  const input = getElement('key', HTMLInputElement)
  const note = getElement('key-note')
  form.hidden = false
  if (isRetry) setText(note, RETRY_NOTE)
  else if (!isSecureContext) setText(note, INSECURE_PAGE_NOTE)

  const { promise, resolve } = Promise.withResolvers<Uint8Array>()
  form.addEventListener('submit', (event) => {
    event.preventDefault()
    const { digits } = KEY_PATTERN.exec(input.value)?.groups ?? {}
    if (digits === undefined) {
      setText(note, 'That is not a network key. A key has 64 hexadecimal digits.')
      return
    }

    const key = `0x${digits.toLowerCase()}`
    sessionStorage.setItem(STORAGE_KEY, key)
    form.hidden = true
    resolve(fromHex(key))
  })
  return promise
}

export function forgetNetworkKey(): void {
  sessionStorage.removeItem(STORAGE_KEY)
}
