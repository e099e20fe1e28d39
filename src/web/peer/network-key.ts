import { fromHex } from '../../protocol/hex.ts'
import { getElement, setText } from '../dashboard/ui/dom.ts'

const STORAGE_KEY = 'gossip-price-network-key'

/**
 * Asks for the key of a private network. It stays in this tab: pages and links never contain it.
 *
 * @param options - `isAgain`: no node could be reached with the stored one
 */
export async function promptForNetworkKey({ isAgain = false } = {}): Promise<Uint8Array> {
  const known = sessionStorage.getItem(STORAGE_KEY)
  if (known !== null && !isAgain) return fromHex(known)
  const form = getElement('key-form', HTMLFormElement)
  const input = getElement('key', HTMLInputElement)
  const note = getElement('key-note', HTMLElement)
  form.hidden = false
  if (isAgain) setText(note, 'Cannot connect. Either the key is wrong, or no node is reachable.')
  else if (!isSecureContext) {
    setText(
      note,
      'This page was loaded without HTTPS. Someone on your local network could have modified it to steal the key.',
    )
  }
  const { promise, resolve } = Promise.withResolvers<Uint8Array>()
  form.addEventListener('submit', (event) => {
    event.preventDefault()
    const [, digits] = /([0-9a-f]{64})\s*$/i.exec(input.value) ?? []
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
