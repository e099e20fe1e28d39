// Edits to a list of signers, from which a node builds the values of GP_SIGNERS that it suggests.

import type { Address } from '../../protocol/address.ts'
import {
  type SignerEntry,
  type SignerSet,
  createConfiguredSigners,
  createSignerSet,
  formatSignerEntry,
} from '../../protocol/signer-set.ts'
import type { Round } from '../../protocol/statement.ts'

export function formatSignersVariable({ open, entries }: SignerSet): string {
  return `GP_SIGNERS=${open ? 'anyone' : entries.map(formatSignerEntry).join(',')}`
}

/** Lists a key for a range of rounds. It is merged with those of the key's entries that it touches, because entries must not overlap. */
export function addRounds(signers: SignerSet, address: Address, firstRound: Round, lastRound: Round): SignerSet {
  const touches = ({ fromRound, toRound }: SignerEntry): boolean =>
    (fromRound ?? 0) <= lastRound + 1 && (toRound ?? Infinity) >= firstRound - 1
  const touched = signers.entries.filter((entry) => entry.address === address && touches(entry))

  const from = Math.min(firstRound, ...touched.map(({ fromRound }) => fromRound ?? -Infinity))
  const to = Math.max(lastRound, ...touched.map(({ toRound }) => toRound ?? Infinity))
  const merged = { address, fromRound: toOptionalRound(from), toRound: toOptionalRound(to) }
  return createSignerSet([...signers.entries.filter((entry) => !touched.includes(entry)), merged])
}

function toOptionalRound(round: number): Round | undefined {
  return Number.isFinite(round) ? (round as Round) : undefined
}

/** Returns a list that matches `previous` before `changeRound`, and `wanted` from then on. It keeps any backdated last round. */
export function postponeChange(previous: SignerSet, wanted: SignerSet, changeRound: Round): SignerSet {
  const lastOldRound = (changeRound - 1) as Round
  const entries: SignerEntry[] = []
  for (const { address, fromRound, toRound = lastOldRound } of previous.entries) {
    if (fromRound !== undefined && fromRound > lastOldRound) continue
    const wantedEntry = wanted.entries.find((entry) => entry.address === address && entry.fromRound === fromRound)
    const lastRound = Math.min(toRound, wantedEntry?.toRound ?? Infinity, lastOldRound) as Round
    entries.push({ address, fromRound, toRound: lastRound })
  }

  for (const { address, fromRound = changeRound, toRound } of wanted.entries) {
    if (toRound !== undefined && toRound < changeRound) continue
    const firstRound = Math.max(fromRound, changeRound) as Round
    const adjacent = entries.find((entry) => entry.address === address && entry.toRound === firstRound - 1)
    if (adjacent === undefined) entries.push({ address, fromRound: firstRound, toRound })
    else entries[entries.indexOf(adjacent)] = { ...adjacent, toRound }
  }
  return createConfiguredSigners(entries)
}
