/**
 * The reader's pin: a network fingerprint in the page's address, against which the page verifies the signers instead of
 * trusting its node. `resolve-pin.ts` compares it with a network.
 */

import { type Result, isErr } from '../../../lib/result.ts'
import { type Hex, isHash } from '../../../protocol/hex.ts'

/** Null if the address has no fingerprint. An invalid one is an error, so that the page doesn't fall back to trusting its node. */
export type Pin = Result<Hex | null>

const MAX_QUOTED_LENGTH = 80

/** People append `?pin=` to whatever the address ends with, so it counts after another query and after `#` too. */
const PIN_PARAMETER = /(?<=[?&#])pin=(?<text>[^?&#]*)/gi
/** Matches a part of the fragment that is meant to be a fingerprint, even if either end is missing. */
const BARE_FINGERPRINT = /(?<=#)(?<text>0x[^?&#]*|[^?&#]*[0-9a-f]{32}[^?&#]*)/gi
/** The peer page has no other use for its fragment. An empty one comes from a link that was cut off. */
const PEER_FRAGMENT = /^[^?#]*\/peer#(?<text>[^?&#]*)$/

/** Reads the pin from a page's address. The error is a complete message. */
export function readPin(href: string): Pin {
  const [text, ...otherTexts] = splitAddress(href).pinTexts
  if (text === undefined) return null
  if (otherTexts.length > 0) {
    return { error: "This page's address contains different fingerprints. Remove all except the one that you trust." }
  }
  if (isHash(text)) return text
  return {
    error:
      "This network doesn't match the fingerprint in the page's address, which is incomplete or mistyped: " +
      `expected 0x followed by 64 hexadecimal digits, got ${describeInvalidFingerprint(text)}. ` +
      'Copy the whole fingerprint or link again.',
  }
}

function describeInvalidFingerprint(text: string): string {
  if (text === '') return 'nothing'
  const digits = /^0x(?<digits>[0-9a-f]*)$/.exec(text)?.groups?.['digits']
  if (digits !== undefined) return `${digits.length} digits`
  return `"${text.slice(0, MAX_QUOTED_LENGTH)}"`
}

/** Separates the distinct fingerprints in an address, whether they are valid or not, from the rest of it. */
function splitAddress(href: string): { readonly pinTexts: readonly string[]; readonly rest: string } {
  const texts = new Set<string>()
  const take = (_match: string, text: string): string => {
    texts.add(text.toLowerCase())
    return ''
  }
  let rest = href.replace(PIN_PARAMETER, take).replace(BARE_FINGERPRINT, take)
  if (texts.size === 0) rest = rest.replace(PEER_FRAGMENT, take) || href.replace(/#.*/, '')
  if (texts.size === 0) return { pinTexts: [], rest: href }

  // Remove the separators that no longer precede anything.
  const tidyRest = rest.replace(/[?&]+(?=#|$)|#+$/g, '').replace(/(?<=[?&])[?&]+/g, '')
  return { pinTexts: [...texts], rest: tidyRest }
}

/** Returns a link with the fingerprints of the address `href` in its query. An invalid one is kept too, so that it fails on every page. */
export function withPin(link: string, href = location.href): string {
  const { pinTexts } = splitAddress(href)
  if (pinTexts.length === 0) return link

  const url = new URL(splitAddress(new URL(link, href).href).rest)
  const parameters = pinTexts.map((text) => `pin=${text}`)
  if (url.search !== '') parameters.unshift(url.search)
  url.search = parameters.join('&')
  return url.href
}

/**
 * Moves the pin to `?pin=`, adds it to the header's links, and reloads the page whenever it changes. Call this before anything
 * else reads the address.
 */
export function initPin(): Pin {
  const pin = readPin(location.href)

  // Editing the part after # doesn't load the page again. Like Back and Forward, it only causes this event.
  addEventListener('popstate', () => {
    if (isSamePin(readPin(location.href), pin)) tidyAddress()
    else location.reload()
  })
  tidyAddress()

  // A link to a fragment keeps the query by itself.
  for (const link of document.querySelectorAll('.site-header a:not([href^="#"])')) {
    link.setAttribute('href', withPin(link.getAttribute('href') ?? ''))
  }
  return pin
}

function tidyAddress(): void {
  const href = withPin(location.href)
  // Browsers don't let every saved page change its query.
  if (href !== location.href && location.protocol.startsWith('http')) history.replaceState(null, '', href)
}

function isSamePin(pin: Pin, other: Pin): boolean {
  return isErr(pin) && isErr(other) ? pin.error === other.error : pin === other
}
