/** Looks up which rows the verified records list. Such a row is valid whatever today's signers and quorum are. */
import { isInvalidData } from '../../lib/errors.ts'
import type { JsonObject } from '../../lib/json.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { YieldIfDue } from '../../lib/time-slices.ts'
import type { DayRecords } from '../../p2p/sync/recorded-rows.ts'
import { parseStoredDayInSlices } from '../../protocol/days/day-json.ts'
import { type DayNumber, type DayRecordId, type DayTiming, getDayOfRound } from '../../protocol/days/day-record.ts'
import type { Curve } from '../../protocol/signature.ts'

/** The audit and each sync session work on one day at a time. */
const MAX_CACHED_DAYS = 4

interface SignedIdSources {
  readonly curve: Curve
  readonly settings: DayTiming
  readonly yieldIfDue: YieldIfDue
  /** Returns the id of the day's verified record, if there is one. */
  readonly findRecordId: (day: DayNumber) => Promise<DayRecordId | undefined>
  /** Returns the stored record with its rounds, or nothing. The result is not trusted. */
  readonly readRecord: (day: DayNumber) => Promise<readonly JsonObject[]>
}

export function createSignedIdReader(sources: SignedIdSources): DayRecords['readSignedIds'] {
  const { curve, settings, yieldIfDue, findRecordId, readRecord } = sources
  const cache = new RecentMap<DayRecordId, ReadonlySet<string>>({ limit: MAX_CACHED_DAYS })

  return async (round) => {
    const day = getDayOfRound(round, settings)
    const recordId = await findRecordId(day)
    if (recordId === undefined) return undefined
    if (cache.has(recordId)) return cache.get(recordId)

    const [json] = await readRecord(day)
    if (json === undefined) return undefined
    try {
      const { id, rounds } = await parseStoredDayInSlices(curve, json, settings.network, yieldIfDue)
      if (id === recordId) cache.set(id, new Set(rounds.flatMap(({ ids }) => ids)))
    } catch (error) {
      if (!isInvalidData(error)) throw error
    }
    return cache.get(recordId)
  }
}
