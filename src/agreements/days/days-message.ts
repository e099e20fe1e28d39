import type { JsonObject } from '../../lib/json.ts'
import { type StoredDay, toSignedDayJson } from '../../protocol/days/day-json.ts'
import type { DayNumber, DayRecord, SignedDay } from '../../protocol/days/day-record.ts'
import { toHex } from '../../protocol/hex.ts'
import type { Confirmation } from './confirmations.ts'
import type { Announcement, Endorsement } from './day-agreement.ts'
import type { EarlierRecords } from './known-records.ts'
import { MAX_MESSAGE_BYTES } from './days-message-limits.ts'

export const DAYS_PROTOCOL = {
  name: '/gossip-price/days/1',
  requestLimit: MAX_MESSAGE_BYTES,
  responseLimit: MAX_MESSAGE_BYTES,
} as const

/**
 * The message with which two nodes synchronize their day records, the signed summaries of each day's prices. A record is *complete*
 * once it has enough signatures. The property names are part of the wire format.
 */
export interface DaysMessage {
  readonly network: string
  /** The recent days for which the sender has a complete record. */
  readonly has: readonly DayNumber[]
  /** The days whose records the sender requests. */
  readonly needs: readonly DayNumber[]
  /** Complete records that the receiver is missing. */
  readonly complete: readonly StoredDay[]
  /** Earlier records, with which the receiver verifies the `history` hash of the complete records. */
  readonly earlier: EarlierRecords
  /** Each announcement is a signer's claim that it has computed a certain record. Signers announce a record before they sign it. */
  readonly announcements: readonly Announcement[]
  /** With endorsements, signers choose between announced records. */
  readonly endorsements: readonly Endorsement[]
  /** With a confirmation, a current signer vouches for a record that former signers have signed. */
  readonly confirmations: readonly Confirmation[]
  /** Records without their *rounds*, the lists of statement ids that they summarize. Most don't have enough signatures yet. */
  readonly incomplete: readonly SignedDay[]
}

/** The sender forwards complete records as the JSON that it reads from Postgres, and leaves their verification to the receiver. */
export type OutgoingDaysMessage = Omit<DaysMessage, 'complete' | 'earlier'> & {
  readonly complete: readonly JsonObject[]
  readonly earlier: readonly DayRecord[]
}

/** Encodes a message as JSON. These messages are rare, and Postgres stores the records in the same form. */
export function encodeDaysMessage(message: OutgoingDaysMessage): Uint8Array {
  const json = {
    ...message,
    announcements: message.announcements.map(toAnnouncementJson),
    endorsements: message.endorsements.map(toAnnouncementJson),
    confirmations: message.confirmations.map(toAnnouncementJson),
    incomplete: message.incomplete.map(toSignedDayJson),
  }
  return new TextEncoder().encode(JSON.stringify(json))
}

function toAnnouncementJson({ day, id, signer, signature }: Announcement | Confirmation): JsonObject {
  return { day, id, signer, signature: toHex(signature) }
}
