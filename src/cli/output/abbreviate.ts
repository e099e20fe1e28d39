/** Short forms of values, for table cells and status lines. */

import { escapeUnprintable } from '../../lib/text.ts'
import { truncateToWidth } from './text-width.ts'

/** A member's name can have 40 characters, which would crowd out the other columns of a table. */
const MAX_NAME_WIDTH = 24

/** Returns the first and last digits of an address, for example `0x1234…cdef`. */
export function abbreviateAddress(address: string): string {
  return `${address.slice(0, 6)}…${address.slice(-4)}`
}

/** Returns a member's name as a table cell, or null if the member has no name. Names come from other nodes, and are untrusted. */
export function abbreviateName(name = ''): string | null {
  return truncateToWidth(escapeUnprintable(name), MAX_NAME_WIDTH) || null
}

/** The names of the signers, by address. */
export type SignerNames = Readonly<Record<string, string>>

/** Returns a signer's shortened address, followed by its name in quotes if it has one. */
export function abbreviateSigner(address: string, names: SignerNames = {}): string {
  const name = abbreviateName(names[address])
  return name === null ? abbreviateAddress(address) : `${abbreviateAddress(address)} "${name}"`
}

/** Formats a duration in the largest unit that fits at least twice: `119 s`, `2 min`, `47 h`, `2 d`. */
export function formatRoughDuration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000))
  if (seconds < 120) return `${seconds} s`

  const minutes = Math.floor(seconds / 60)
  if (minutes < 120) return `${minutes} min`

  const hours = Math.floor(minutes / 60)
  if (hours < 48) return `${hours} h`

  return `${Math.floor(hours / 24)} d`
}
