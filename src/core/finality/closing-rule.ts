// Lets a round become final soon after its last price, even if a signer is down, instead of at its deadline.
//
// A signer *closes* a round by promising on disk to sign nothing more in it, and returns a *list* of the statements
// that it has signed. With enough lists, a node can work out which statements could have a quorum. Once all of those
// are in the table, no row can follow. These pure functions decide when a round may be closed, and evaluate the lists.
//
// That conclusion doesn't depend on a clock: closing too early can cost rows, but never changes a final price.
// "Closing a round" in docs/protocol.md specifies these rules.

import { getOrInsert } from '../../lib/memoize.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import {
  type Attestation,
  type PriceStatement,
  type Round,
  type StatementId,
  getRoundAt,
} from '../../protocol/statement.ts'
import { countToleratedLiars } from '../../protocol/trust/thresholds.ts'
import { RETAINED_ROUNDS } from '../consensus/signing-history.ts'
import { getCoSignDeadlineMs } from '../consensus/timing.ts'

/** However short the quiet period is, a slow signer has this long after the newest row's timestamp. */
const GRACE_MS = 20_000
/** One list is never enough, because a second process may be using that signer's key. */
const MIN_LISTS = 2

export type WrittenRow = Pick<PriceStatement, 'round' | 'pair' | 'observedAt'>

/** What a node knows about the signatures of one round. */
export interface RoundSignatures {
  /** The statements that each signer listed when it closed the round. */
  readonly lists: ReadonlyMap<Address, readonly StatementId[]>
  /** The signatures that this node has received. They count even if a list omits them. */
  readonly seen: readonly Pick<Attestation, 'id' | 'signatures'>[]
  /** The fewest signatures with which this node would accept a row. After the quorum was raised, that is still the former one. */
  readonly lowestQuorum: number
}

/**
 * Returns the time until a round may be closed, which is 0 if it may be now, and Infinity if it never will.
 *
 * @param rows - may include rows of other rounds
 */
export function getClosingDelayMs(
  round: Round,
  rows: readonly WrittenRow[],
  settings: SettingsByRound,
  nowMs: number,
): number {
  if (settings.signers.open || settings.at(round).minimumSigners === 1) return Infinity
  // Without this limit, any peer could make a signer write a promise for every round since 1970.
  if (round < getRoundAt(nowMs, settings.intervalMs) - RETAINED_ROUNDS) return Infinity

  const roundRows = rows.filter((row) => row.round === round)
  return Math.max(0, getClosingTimeMs(round, roundRows, settings) - nowMs)
}

function getClosingTimeMs(round: Round, rows: readonly WrittenRow[], settings: SettingsByRound): number {
  const roundEndMs = (round + 1) * settings.intervalMs
  // From then on, a signer would refuse every statement of the round as too old.
  const signingEndMs = getCoSignDeadlineMs({ round, observedAt: roundEndMs }, settings.intervalMs)

  const pricedPairs = new Set(rows.map(({ pair }) => pair))
  if (!settings.at(round).pairs.every((pair) => pricedPairs.has(pair))) return signingEndMs
  const newestMs = rows.reduce((newest, { observedAt }) => Math.max(newest, observedAt), 0)
  return Math.min(signingEndMs, newestMs + GRACE_MS)
}

/** Whether so many signers have closed a round that every statement with a quorum is on one of their lists. */
export function hasEnoughLists(
  round: Round,
  { lists, lowestQuorum }: RoundSignatures,
  settings: SettingsByRound,
): boolean {
  const { minimumSigners } = settings.at(round)
  const listCount = settings.signers.getSignersAt(round).filter((signer) => lists.has(signer)).length
  if (listCount < Math.max(MIN_LISTS, minimumSigners)) return false

  // The signers without a list and the dishonest signers must together be too few for a quorum. Otherwise they could
  // have signed a statement that is on no list.
  const missingListCount = settings.signers.getSizeAt(round) - listCount
  return missingListCount + countToleratedLiars({ minimumSigners }) < lowestQuorum
}

/**
 * Whether the table already has every statement that could reach a quorum. This assumes the worst case: that each
 * signer without a list has signed every statement.
 */
export function hasAllPossibleRows(
  round: Round,
  rows: readonly { readonly id: StatementId }[],
  roundSignatures: RoundSignatures,
  settings: SettingsByRound,
): boolean {
  if (!hasEnoughLists(round, roundSignatures, settings)) return false

  const { lists, seen, lowestQuorum } = roundSignatures
  const closedSigners = settings.signers.getSignersAt(round).filter((signer) => lists.has(signer))
  const missingListCount = settings.signers.getSizeAt(round) - closedSigners.length
  const liarCount = countToleratedLiars(settings.at(round))

  const signersById = new Map<StatementId, Set<Address>>()
  for (const signer of closedSigners) {
    const seenIds = seen.filter(({ signatures }) => signatures.has(signer)).map(({ id }) => id)
    for (const id of [...(lists.get(signer) ?? []), ...seenIds])
      getOrInsert(signersById, id, () => new Set()).add(signer)
  }
  for (const { id } of rows) signersById.delete(id)

  const receivedIds = new Set(seen.map(({ id }) => id))
  return [...signersById].every(([id, signers]) => {
    // If this node never received the statement, it hasn't seen who signed it, and can't notice that a dishonest signer
    // has left it off its list. So assume that as many signers have done so as the network tolerates.
    const possibleOmissions = receivedIds.has(id) ? 0 : liarCount
    return signers.size + missingListCount + possibleOmissions < lowestQuorum
  })
}
