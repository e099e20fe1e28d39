// Checks the staged signed days and their timestamps by the rules of `verify`.

import { getSecp256k1 } from '../../core/keys/load-secp256k1.ts'
import { isInvalidData, toInvalidDataError } from '../../lib/errors.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import { isErr } from '../../lib/result.ts'
import { type DayNumber, formatDay } from '../../protocol/days/day-record.ts'
import { verifyDayTimestamp } from '../../protocol/timestamps/verify-timestamps.ts'
import { TRUST_ANYONE, type TrustSettings } from '../../protocol/trust/trust.ts'
import type { RowRange } from '../verify/row-range.ts'
import type { ListedRecord } from '../verify/row-reader.ts'
import { type RecordOptions, SignedRecords } from '../verify/signed-records.ts'
import type { MergeTrust } from './merge-trust.ts'
import { type StagedRows, staged } from './staged-rows.ts'
import { readPages } from './transaction.ts'

/** Marks the `ctid` of a staged record, because a stored record can have the same value. */
const STAGED_PREFIX = 'new'

/** A stored record can prove a staged one, and the other way round. A network without records is listed once, with nulls. */
const LIST_RECORDS = `
SELECT place AS ctid, network, interval_seconds::float8 * 1000 AS "intervalMs", day, id, document,
  first_round::float8 AS "firstRound", end_round::float8 AS "endRound"
FROM ${staged('networks')} LEFT JOIN (
  SELECT '${STAGED_PREFIX}' || ctid AS place, network, day, id, document, first_round, end_round FROM ${staged('signed_days')}
  UNION ALL
  SELECT ctid::text, network, day, id, document, first_round, end_round FROM public.signed_days
) AS records USING (network)
WHERE network = $1
ORDER BY day`

const READ_TIMESTAMPS = `
SELECT ctid::text AS place, network, day, signed AS text, token, extract(epoch FROM stamped_time)::float8 * 1000 AS "timeMs"
FROM ${staged('day_stamps')}`
const TIMESTAMPS_PER_PAGE = 100

interface StagedTimestamp {
  readonly place: string
  readonly network: string
  readonly day: DayNumber
  readonly text: string | null
  readonly token: Buffer | null
  readonly timeMs: number | null
}

/** The records of the database and the source together, which are loaded when a network first needs them. */
export class MergedRecords {
  readonly #rows: StagedRows
  readonly #trust: MergeTrust
  readonly #trusted: TrustSettings
  readonly #loaded = new Map<string, Promise<SignedRecords>>()

  constructor(rows: StagedRows, trust: MergeTrust, trusted: TrustSettings) {
    this.#rows = rows
    this.#trust = trust
    this.#trusted = trusted
  }

  /** @param network - one of the staged networks */
  get(network: string): Promise<SignedRecords> {
    return getOrInsert(this.#loaded, network, () => this.#load(network))
  }

  /** Leaves out the invalid records. A false record would hide the genuine prices of its day. */
  async checkDays(onProgress: (dayCount: number) => void): Promise<void> {
    const { rows: days } = await this.#rows.client.query<{ place: string; network: string; day: DayNumber }>(
      `SELECT ctid::text AS place, network, day FROM ${staged('signed_days')} ORDER BY network, day`,
    )
    const rejected = []
    for (const { place, network, day } of days) {
      const reason = await this.#findDayProblem(await this.get(network), day)
      if (reason !== undefined) rejected.push({ place, name: nameDay(day, network), code: 'false-record', reason })
      onProgress(1)
    }
    await this.#rows.reject('signed_days', rejected)
  }

  /** Leaves out the timestamps that `verify` wouldn't accept. A day has only one, so they would keep nodes from getting another. */
  async checkTimestamps(onProgress: (timestampCount: number) => void): Promise<void> {
    for await (const page of readPages<StagedTimestamp>(this.#rows.client, READ_TIMESTAMPS, TIMESTAMPS_PER_PAGE)) {
      const rejected = []
      for (const timestamp of page) {
        const { place, network, day } = timestamp
        const problem = await this.#findTimestampProblem(timestamp).catch(toInvalidDataError)
        if (problem === undefined) continue
        rejected.push({ place, name: nameDay(day, network), code: problem.code, reason: problem.message })
      }
      await this.#rows.reject('day_stamps', rejected)
      onProgress(page.length)
    }
  }

  async #load(network: string): Promise<SignedRecords> {
    const { client } = this.#rows
    const { rows: listed } = await client.query<ListedRecord>(LIST_RECORDS, [network])
    const source: RecordOptions['source'] = {
      listRecords: () => Promise.resolve(listed),
      async readRecord(place) {
        const table = place.startsWith(STAGED_PREFIX) ? staged('signed_days') : 'public.signed_days'
        const { rows } = await client.query(
          `SELECT document AS record, history_days AS "historyDays", signatures, rounds FROM ${table} WHERE ctid = $1::tid`,
          [place.replace(STAGED_PREFIX, '')],
        )
        return rows[0] ?? {}
      },
    }

    const isTrustedNetwork = (this.#trusted.network ?? network) === network
    const expected = isTrustedNetwork ? this.#trusted : TRUST_ANYONE
    const options = {
      source,
      curve: getSecp256k1().curve,
      expected,
      acceptsEarlierQuorums: this.#trust.node !== undefined,
    }
    const records = new SignedRecords(options, listed[0] as ListedRecord)
    await records.load(listed, findStagedPeriod(listed))
    return records
  }

  async #findDayProblem(records: SignedRecords, day: DayNumber): Promise<string | undefined> {
    // After a change of signers, the last days are unconfirmed for a week. `verify` accepts them for a node's signers.
    const isAwaitingConfirmation = this.#trust.node !== undefined && records.unconfirmedDays.includes(day)
    const problem = records.problems.find((candidate) => candidate.day === day && candidate.code === 'false-record')
    if (problem !== undefined && !isAwaitingConfirmation) return problem.message

    const rounds = await records.readRounds(day)
    return isErr(rounds) ? rounds.error : undefined
  }

  async #findTimestampProblem(
    timestamp: StagedTimestamp,
  ): Promise<{ readonly code: string; readonly message: string } | undefined> {
    const { network, day, text, token, timeMs } = timestamp
    const records = await this.get(network)
    // Results are cached for each options object, which would keep all timestamps in memory.
    const options = { ...this.#trust.timestamps }
    const stamped = await verifyDayTimestamp(
      { text: text ?? '', token: token?.toString('base64') ?? '' },
      records.rules,
      options,
    )
    if (stamped.problem !== undefined) return stamped.problem

    const isOfThisRecord = stamped.day === day && stamped.id === (records.getRecordId(day) ?? stamped.id)
    if (!isOfThisRecord) return { code: 'other-record', message: 'it belongs to another record' }
    const hasSignedTime = Math.abs((timeMs ?? Infinity) - (stamped.stamp?.timeMs ?? 0)) < 1_000
    return hasSignedTime ? undefined : { code: 'other-time', message: 'stamped_time is not the time that was signed' }
  }
}

function nameDay(day: DayNumber, network: string): string {
  try {
    return `${formatDay(day, network)} of ${network}`
  } catch (error) {
    // A damaged number may be too large for a date.
    if (!isInvalidData(error)) throw error
    return `day ${day} of ${network}`
  }
}

/** Outside this period, the records are all stored ones, whose signatures are only read if they are needed as proof. */
function findStagedPeriod(listed: readonly ListedRecord[]): RowRange {
  const stagedRecords = listed.filter(({ ctid }) => ctid?.startsWith(STAGED_PREFIX))
  const intervalMs = listed[0]?.intervalMs ?? 0
  return {
    fromMs: stagedRecords.reduce((earliest, { firstRound }) => Math.min(earliest, firstRound * intervalMs), Infinity),
    toMs: stagedRecords.reduce((latest, { endRound }) => Math.max(latest, endRound * intervalMs), -Infinity),
  }
}
