import type { Random } from '../../src/lib/clock.ts'
import {
  MAX_DAYS_PER_PAGE,
  MAX_IDS_PER_LIST,
  MAX_IDS_PER_REQUEST,
  MAX_LEAVES_PER_PAGE,
  MAX_PENDING_PER_PAGE,
  type SyncRequest,
  type SyncResponse,
} from '../../src/p2p/sync/sync-messages.ts'
import type { Address } from '../../src/protocol/address.ts'
import { ZERO_HASH } from '../../src/protocol/hex.ts'
import type { UtcDay } from '../../src/protocol/history.ts'
import { MAX_SIGNATURES } from '../../src/protocol/network.ts'
import type { StatementId } from '../../src/protocol/statement.ts'
import { drawHex } from '../runtime/random-streams.ts'

const ID_DIGITS = 64
const ADDRESS_DIGITS = 40
/** Made-up ids differ only in this many of their last digits, because drawing whole ids would be slow. */
const COUNTER_DIGITS = 4

/** Fills the list in a sync request or response up to its limit, with made-up items. No signature covers these lists. */
export function fillSyncMessage(message: SyncRequest | SyncResponse, random: Random): SyncRequest | SyncResponse {
  const idPrefix = drawHex(random, ID_DIGITS - COUNTER_DIGITS)
  const createId = (index: number): StatementId => `${idPrefix}${formatHex(index, COUNTER_DIGITS)}` as StatementId

  if (message.kind === 'closed') return { ...message, ids: fill(message.ids, MAX_IDS_PER_LIST, createId) }
  if ('ids' in message) return { ...message, ids: fill(message.ids, MAX_IDS_PER_REQUEST, createId) }
  if ('entries' in message) {
    const signers = fill([], MAX_SIGNATURES, (index) => `0x${formatHex(index, ADDRESS_DIGITS)}` as Address)
    const entries = fill(message.entries, MAX_PENDING_PER_PAGE, (index) => ({ id: createId(index), signers }))
    return { ...message, entries: entries.toSorted(compareIds) }
  }
  if ('leaves' in message) {
    const leaves = fill(message.leaves, MAX_LEAVES_PER_PAGE, (index) => ({ id: createId(index), disputed: true }))
    return { ...message, leaves: leaves.toSorted(compareIds) }
  }
  if ('days' in message) {
    const days = fill(message.days, MAX_DAYS_PER_PAGE, (index) => ({
      day: index as UtcDay,
      hash: ZERO_HASH,
      leaves: 1,
    }))
    return { ...message, days: days.toSorted((a, b) => a.day - b.day) }
  }
  return message
}

function fill<Item>(items: readonly Item[], limit: number, createItem: (index: number) => Item): Item[] {
  return [...items, ...Array.from({ length: limit - items.length }, (_, index) => createItem(index))]
}

function formatHex(value: number, digitCount: number): string {
  return value.toString(16).padStart(digitCount, '0')
}

function compareIds(a: { readonly id: StatementId }, b: { readonly id: StatementId }): number {
  return a.id < b.id ? -1 : 1
}
