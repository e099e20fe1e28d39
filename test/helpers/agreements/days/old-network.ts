// Writes the signed days that a network would have after running for a long time. The days have no prices.

import { join } from 'node:path'
import { getDayRounds } from '../../../../src/agreements/days/open-days.ts'
import { createDaySigningHistory } from '../../../../src/db/disk/sqlite-signed-days.ts'
import { openOrReplaceDatabase } from '../../../../src/db/disk/sqlite-file.ts'
import { type StoredDay, toStoredDayJson } from '../../../../src/protocol/days/day-json.ts'
import {
  ANCESTOR_DELAY_DAYS,
  type DayNumber,
  type DayTiming,
  type UnsignedDay,
  getFirstRoundOfDay,
} from '../../../../src/protocol/days/day-record.ts'
import { query } from '../../db/postgres-server.ts'
import { ManualClock } from '../../manual-clock.ts'
import { signDay } from '../../protocol/signed-days.ts'
import type { TestSigner } from '../../protocol/statements.ts'
import { RecordingLogger } from '../../recorders.ts'

/** Hashing the ancestors of every record takes quadratic time, and a starting node checks only the newest records' ancestors. */
const DAYS_WITH_TRUE_HISTORY = 50

interface OldNetwork extends DayTiming {
  readonly dayCount: number
  readonly lastDay: number
  readonly signers: readonly TestSigner[]
  /** A database with the schema, but without this network. */
  readonly databaseUrl: string
  /** The data directory of the first signer. Its `node.sqlite` gets every record with its whole list, as release 1.5 saves them. */
  readonly dataDir: string
}

export async function writeOldNetwork(options: OldNetwork): Promise<void> {
  const { network, intervalMs, databaseUrl, dataDir } = options
  const { address } = options.signers[0] as TestSigner
  const insertRow = `
    INSERT INTO signed_days (network, day, id, first_round, end_round, document, history_days, signatures, rounds)
    SELECT $1, day, id, "from", before, record, "historyDays", signatures, rounds
    FROM jsonb_to_recordset($2) AS (
      day bigint, id text, "from" bigint, before bigint, record jsonb, "historyDays" jsonb, signatures jsonb, rounds jsonb
    )`
  const insertDocument = 'INSERT INTO signed_days VALUES (?, ?, ?, ?)'

  await query(databaseUrl, 'INSERT INTO networks VALUES ($1, $2)', [network, intervalMs / 1_000])
  const components = { clock: new ManualClock(), logger: new RecordingLogger() }
  using disk = openOrReplaceDatabase(components, join(dataDir, 'node.sqlite'))
  createDaySigningHistory(disk, { signer: address, network })

  for (const days of signInBatches(options)) {
    const rows = days.map((day) => ({
      ...toStoredDayJson(day),
      ...getDayRounds(day.record.day, options),
      day: day.record.day,
      id: day.id,
    }))
    await query(databaseUrl, insertRow, [network, JSON.stringify(rows)])
    disk.transaction(() => {
      for (const { id, record, historyDays } of days) {
        disk.run(insertDocument, address, network, record.day, JSON.stringify({ id, record, historyDays }))
      }
    })
  }
}

/** Returns a few days at a time, because the lists of all days can take gigabytes. */
function* signInBatches(options: OldNetwork): Generator<readonly StoredDay[]> {
  const { network, dayCount, lastDay, signers } = options
  const earlier: UnsignedDay[] = []
  let batch: StoredDay[] = []
  for (let day = (lastDay - dayCount + 1) as DayNumber; day <= lastDay; day++) {
    const ancestors = earlier.slice(0, 1 - ANCESTOR_DELAY_DAYS)
    const history = day > lastDay - DAYS_WITH_TRUE_HISTORY ? ancestors : ancestors.slice(-1)
    const rounds = [{ pair: 'ETH-USD', round: getFirstRoundOfDay(day, options), ids: [] }]
    const signed = signDay(day, rounds, { network, signers, history })
    earlier.push({ ...signed, historyDays: [] })
    batch.push({ ...signed, historyDays: ancestors.map(({ record }) => record.day) })
    if (batch.length === 100 || day === lastDay) {
      yield batch
      batch = []
    }
  }
}
