import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { ROW_RETENTION_MS } from '../../../core/consensus/pending-row-store.ts'
import type { Components } from '../../../lib/components.ts'
import { DATA_FILES } from '../../../lib/data-files.ts'
import { ignoreMissingFile, writeFileAtomically } from '../../../lib/files.ts'
import { MERGE_A_BACKUP } from '../../../lib/manual-links.ts'
import { formatCount } from '../../../lib/text.ts'
import { HOUR_MS } from '../../../lib/time.ts'
import { type DatabaseCheck, createDatabaseCheck } from './database-check.ts'

/** Has one line, `NETWORK YYYY-MM-DD`, for each day that the node has seen in its database. */
const RECORD_FILE = DATA_FILES.storedDays.name

interface LostDaysComponents extends Pick<Components, 'clock' | 'logger'> {
  /** Lists the UTC days, as `YYYY-MM-DD`, for which the database has prices or a signed record. */
  readonly listStoredDays: () => Promise<readonly string[]>
}

interface LostDaysOptions {
  readonly dataDir: string
  readonly network: string
  /** The database's name, for messages. */
  readonly database: string
}

/**
 * Warns if the database no longer has days that it used to have, for example after a failed restore. The database can't reveal that
 * itself, so the days are recorded in the data directory. The operator accepts a loss by deleting the record.
 *
 * Days that were removed with sql/delete-old-days.sql don't count as lost, because that script keeps their signed records. Prices
 * that are missing from a signed day are reported by the `IncompleteRoundsMonitor`.
 */
export function createLostDaysCheck(components: LostDaysComponents, options: LostDaysOptions): DatabaseCheck {
  const { clock, listStoredDays } = components
  const file = resolve(options.dataDir, RECORD_FILE)

  /** Returns the days in ascending order. Also adds any new days to the record. */
  async function findLostDays(signal: AbortSignal): Promise<readonly string[]> {
    const prefix = `${options.network} `
    const storedDays = new Set(await listStoredDays())
    signal.throwIfAborted()

    const text = (await readFile(file, 'utf8').catch(ignoreMissingFile)) ?? ''
    const oldLines = new Set(text.split('\n').filter((line) => line !== ''))
    const storedLines = Array.from(storedDays, (day) => prefix + day)
    const lines = [...new Set([...oldLines, ...storedLines])].toSorted()
    if (lines.length > oldLines.size) await writeFileAtomically(file, `${lines.join('\n')}\n`)

    const recordedDays = lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length))
    const firstRewrittenDay = new Date(clock.now().wallMs - ROW_RETENTION_MS)
      .toISOString()
      .slice(0, 'YYYY-MM-DD'.length)
    return recordedDays.filter((day) => day < firstRewrittenDay && !storedDays.has(day))
  }

  async function findProblem(signal: AbortSignal): Promise<string | undefined> {
    const days = await findLostDays(signal)
    if (days.length === 0) return undefined
    const period = days.length === 1 ? days[0] : `${formatCount(days.length, 'day')} from ${days[0]} to ${days.at(-1)}`
    return (
      `the database ${options.database} no longer has the prices of ${period}, and nodes only rewrite the last 14 days. ` +
      `Either ${MERGE_A_BACKUP}, or accept the loss by moving away ${file}`
    )
  }

  const check = createDatabaseCheck(components, {
    question: 'the database has lost old prices',
    intervalMs: HOUR_MS,
    runsWithHealthCheck: false,
    findProblem,
  })
  return {
    ...check,
    getProblem() {
      const problem = check.getProblem()
      return problem !== undefined && existsSync(file) ? problem : undefined
    },
  }
}
