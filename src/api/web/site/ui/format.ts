/** Formats addresses, peer ids, signer names and the node's messages for display. */

import { formatTime } from './time-format.ts'

/** The names of the signers, by address. Other people chose these names, so they are untrusted text. */
export type SignerNames = Readonly<Record<string, string>>

/** Shortens an address or a hash, for example to `0x1d44…f489`. Any other long string is shortened in the same way. */
export function shortenHex(hex: string): string {
  // A short string would gain too little from being shortened.
  if (hex.length <= 14) return hex
  return `${hex.slice(0, 6)}…${hex.slice(-4)}`
}

/** Shortens a peer id to its last characters, because all peer ids start with the same prefix. */
export function shortenPeerId(peerId: string): string {
  if (peerId.length <= 8) return peerId
  return `…${peerId.slice(-6)}`
}

/** Returns a signer's name, or its shortened address if it has no name. */
export function formatSigner(address: string, names: SignerNames = {}): string {
  const name = names[address]
  return name === undefined ? shortenHex(address) : isolateBidi(name)
}

/** Wraps text in Unicode isolation marks. Without them, a name in Arabic or Hebrew would reorder the text around it. */
function isolateBidi(text: string): string {
  return `\u2068${text}\u2069`
}

const SEGMENTER = new Intl.Segmenter()

/** Truncates a name to `maxLength` visible characters (graphemes), including the ellipsis. */
export function truncateName(name: string, maxLength: number): string {
  const graphemes = Array.from(SEGMENTER.segment(name), ({ segment }) => segment)
  if (graphemes.length <= maxLength) return name
  return `${graphemes.slice(0, maxLength - 1).join('')}…`
}

/** Surrounds each ellipsis with word joiners, so that a line never breaks inside a shortened address. */
export function preventLineBreaks(text: string): string {
  return text.replaceAll('…', '\u2060…\u2060')
}

/** Matches an address that is followed by its signer's name as a JSON string, for example `0x1d44 "Alice"`. */
const NAMED_ADDRESS = /\b0x[0-9a-f]+ (?<quotedName>"(?:[^"\\]|\\.)*")/g
/** The value in `GP_SIGNERS=0x…` is left alone, because the reader has to copy it. */
const ADDRESS_OR_HASH = /\b0x(?<!=\S*)[0-9a-f]{40,64}\b/g
const ISO_TIME = /\b\d{4}-\d\d-\d\dT[\d:.]+Z/g

/**
 * Adapts a message from the node for display. Addresses are replaced with the signers' names, or shortened if there is
 * no name, and UTC times are converted to local time.
 */
export function localizeMessage(message: string, nowMs = Date.now()): string {
  return message
    .replace(NAMED_ADDRESS, (_match, quotedName: string) => isolateBidi(String(JSON.parse(quotedName))))
    .replace(ADDRESS_OR_HASH, (hex) => preventLineBreaks(shortenHex(hex)))
    .replace(ISO_TIME, (time) => formatTime(Date.parse(time), nowMs))
}
