// Handles the day records in the table `signed_days` that this node can't accept, because they are malformed or have too
// few signatures from its signers. It explains each case to the operator, and decides whether signing has to wait.
//
// Such a record may be genuine, and this node's list of signers may be wrong. If the node then signed a later day
// without referring to the record, the record would become void forever.

import { REUSED_NAME_ADVICE, UNLISTED_KEY_SECTION } from '../../lib/manual-links.ts'
import { escapeUnprintable, formatCount } from '../../lib/text.ts'
import { ANCESTOR_DELAY_DAYS, type DayNumber, type DayRecordId, formatDay } from '../../protocol/days/day-record.ts'
import { REPEAT_ADVICE, type SettingsByRound } from '../../protocol/network.ts'
import type { KnownRecords } from './known-records.ts'

export type IgnoredRecord =
  | { readonly cause: 'malformed'; readonly reason: string }
  | {
      /**
       * Why the record has too few signatures:
       *
       * - `unlisted`: none of its signers is listed, so it probably comes from another network with the same name
       * - `undersigned`: some of its signers are listed, so this node's settings may be wrong about that day
       * - `revoked`: the operator has set the last round of one of its signers to an earlier day
       * - `replaced`: the same, but the remaining signers have signed another record, which this one keeps out of the table
       */
      readonly cause: 'unlisted' | 'undersigned' | 'revoked' | 'replaced'
      readonly day: DayNumber
      readonly id: DayRecordId
    }

const DELETE_ADVICE = 'follow "Delete an invalid record" in docs/audit-database.md'

/**
 * Changes the cause from `revoked` to `replaced` if this node knows another valid record of that day. A former signer
 * can still sign anything, so the stored record may never have been genuine.
 */
export function markIfReplaced(record: IgnoredRecord, knownRecords: KnownRecords): IgnoredRecord {
  if (record.cause !== 'revoked') return record
  const genuine = knownRecords.get(record.day)
  return genuine === undefined || genuine.id === record.id ? record : { ...record, cause: 'replaced' }
}

/**
 * Whether it is pointless to wait for the operator to correct the settings: one of the record's keys has been revoked,
 * or later records have already left its day out.
 */
export function isBeyondRepair(record: IgnoredRecord, knownRecords: KnownRecords): boolean {
  return record.cause === 'revoked' || (record.cause === 'undersigned' && knownRecords.isOmitted(record.day))
}

/** Whether signing `day` could do permanent damage, if it turns out that the record is genuine and this node's settings are wrong. */
export function blocksSigning(record: IgnoredRecord, day: DayNumber, knownRecords: KnownRecords): boolean {
  if (record.cause === 'malformed' || isBeyondRepair(record, knownRecords)) return false
  // A node that accepts no record at all may be using another network's database, whose rows its own record would hide.
  if (record.cause === 'unlisted') return knownRecords.newest === undefined

  const wouldBecomeVoid = record.day <= day - ANCESTOR_DELAY_DAYS && knownRecords.get(record.day) === undefined
  return wouldBecomeVoid
}

/** Explains the first of the records, and what to do about it. Returns undefined if there are none. */
export function describeIgnoredRecords(
  records: readonly IgnoredRecord[],
  settings: SettingsByRound,
): string | undefined {
  const [first] = records
  if (first === undefined) return undefined
  return `this node ignores ${formatCount(records.length, 'record')} in signed_days. ${explain(first, settings)}`
}

function explain(record: IgnoredRecord, settings: SettingsByRound): string {
  if (record.cause === 'malformed') {
    return `A record is invalid: ${escapeUnprintable(record.reason)}. Run gossip-price verify to find it, and ${DELETE_ADVICE}`
  }

  const subject = `The record of ${formatDay(record.day, settings.network)} (day ${record.day})`
  if (settings.hasVersions() && record.cause !== 'replaced') {
    return (
      `${subject} has too few signatures of that day's members. Delete nothing yet, because this node may be wrong about when the ` +
      `members changed: ${REPEAT_ADVICE}. ${REUSED_NAME_ADVICE}. If you can rule out both, check GP_DATABASEURL, ` +
      `and ${DELETE_ADVICE}`
    )
  }

  switch (record.cause) {
    case 'unlisted':
      return (
        `${subject} has genuine signatures, but only of unlisted keys. Delete nothing yet, because this node's ` +
        `GP_SIGNERS, GP_NETWORK or GP_DATABASEURL may be wrong: follow ${UNLISTED_KEY_SECTION}`
      )
    case 'undersigned':
      return (
        `${subject} has too few signatures, and this node signs no day that would make it void. Delete nothing yet, ` +
        `because GP_SIGNERS may be missing a former signer, or a new signer's first round: follow ${UNLISTED_KEY_SECTION}`
      )
    case 'replaced':
      return (
        `${subject} comes from a former signer, and differs from the one that the current signers have signed. ` +
        `Stop the node that wrote it, and ${DELETE_ADVICE}`
      )
    case 'revoked':
      return (
        `${subject} has too few signatures without a signer whose last round is earlier, so a later day can make it void. ` +
        "If you didn't mean to revoke that signature, correct the round in GP_SIGNERS"
      )
  }
}
