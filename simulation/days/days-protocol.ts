// What the liar and the newcomer check need to know about the days protocol.

import { decodeDaysMessage } from '../../src/agreements/days/days-message-decoder.ts'
import { MAX_LIST_ITEMS } from '../../src/agreements/days/days-message-limits.ts'
import { DAYS_PROTOCOL } from '../../src/agreements/days/days-message.ts'
import { type JsonObject, decodeJsonObject, isObject, parseObjectArray } from '../../src/lib/json.ts'
import { MAX_ANCESTORS, parseDayRecord } from '../../src/protocol/days/day-json.ts'
import {
  type DayNumber,
  type DayRecordId,
  computeRecordId,
  getAnnouncementDataToSign,
  getConfirmationDataToSign,
  getEndorsementDataToSign,
} from '../../src/protocol/days/day-record.ts'
import type { Hex } from '../../src/protocol/hex.ts'
import type { SettingsByRound } from '../../src/protocol/network.ts'
import type { Curve } from '../../src/protocol/signature.ts'
import type { JsonProtocol } from '../exchange/json-dialect.ts'

export function describeDaysProtocol(network: string): JsonProtocol {
  const getRecordId = ({ record }: JsonObject): Hex => computeRecordId(parseDayRecord(record, network))
  return {
    emptyMessage: {
      network,
      has: [],
      needs: [],
      complete: [],
      announcements: [],
      endorsements: [],
      confirmations: [],
      incomplete: [],
    },
    digests: {
      announcements: ({ day, id }) => getAnnouncementDataToSign(network, day as DayNumber, id as DayRecordId).digest,
      endorsements: ({ day, id }) => getEndorsementDataToSign(network, day as DayNumber, id as DayRecordId).digest,
      confirmations: ({ day, id }) => getConfirmationDataToSign(network, day as DayNumber, id as DayRecordId).digest,
      incomplete: getRecordId,
      complete: getRecordId,
    },
    similarLists: [
      ['announcements', 'endorsements', 'confirmations'],
      ['incomplete', 'complete'],
    ],
    indivisibleLists: ['has', 'needs', 'earlier'],
    maxBytes: DAYS_PROTOCOL.requestLimit,
    unsignedLists: {
      has: { limit: MAX_ANCESTORS, filler: 'numbers' },
      needs: { limit: MAX_ANCESTORS, filler: 'numbers' },
      historyDays: { limit: MAX_ANCESTORS, filler: 'numbers' },
      earlier: { limit: MAX_ANCESTORS, filler: 'copies' },
      signatures: { limit: MAX_LIST_ITEMS, filler: 'signatures' },
    },
  }
}

/** @throws if a node that is interested in every day and every signer would drop the message */
export async function decodeDaysAsNewcomer(
  curve: Curve,
  message: Uint8Array,
  settings: SettingsByRound,
): Promise<void> {
  const { announcements, incomplete } = decodeJsonObject(message)
  const records = parseObjectArray(incomplete, Infinity).map(({ record }) => record)
  const datedEntries = [...parseObjectArray(announcements, Infinity), ...records.filter(isObject)]
  const acceptedDays = new Set(datedEntries.map(({ day }) => day))
  await decodeDaysMessage(message, {
    curve,
    yieldIfDue: () => Promise.resolve(),
    settings,
    acceptedDays,
    isMissing: () => true,
    isCurrentSigner: () => true,
  })
}
