// A comment after an address in GP_SIGNERS names that signer. Such a name is a local label: nodes neither sign nor exchange it.

import type { Address } from '../protocol/address.ts'
import type { SignerEntry } from '../protocol/signer-set.ts'

/** As for the name of a member. */
const MAX_NAME_LENGTH = 40
/** `keys provision` appends the times at which a key was added and removed. */
const TERM_SUFFIX = /(?:, (?:since|until) \S+Z)+$/

export interface CommentedSigner {
  readonly entry: SignerEntry
  readonly comment: string
}

/**
 * Returns the names that tell signers apart. A name that several signers share would be misleading, so none of them gets it. The
 * exception is a key that has replaced others in the same directory.
 */
export function findSignerNames(signers: readonly CommentedSigner[]): ReadonlyMap<Address, string> {
  const names = new Map<Address, string>()
  for (const [name, namesakes] of Map.groupBy(signers, ({ comment }) => toName(comment))) {
    const current = namesakes.filter(({ entry }) => entry.toRound === undefined)
    const candidates = current.length > 0 ? current : namesakes
    const [address, ...others] = new Set(candidates.map(({ entry }) => entry.address))
    if (name === '' || address === undefined || others.length > 0) continue
    if (current.length > 0 || !names.has(address)) names.set(address, name)
  }
  return names
}

/** The API publishes names, so only the last component of a path is kept. Returns an empty string if there is no name. */
function toName(comment: string): string {
  const visibleText = comment.replace(/\s+/g, ' ').replace(/\p{C}/gu, '').trim()
  const components = visibleText.replace(TERM_SUFFIX, '').split(/[/\\]/)
  const name = components.findLast((component) => /[^.\s]/.test(component))?.trim() ?? ''
  const characters = Array.from(name)
  return characters.length > MAX_NAME_LENGTH ? `${characters.slice(0, MAX_NAME_LENGTH - 1).join('')}…` : name
}
