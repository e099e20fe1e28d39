import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { ROW_RETENTION_MS } from '../../../core/consensus/pending-rows.ts'
import { createSerialQueue } from '../../../lib/async.ts'
import type { Components } from '../../../lib/components.ts'
import { getErrorCode } from '../../../lib/errors.ts'
import { ignoreMissingFile, writeFileAtomically } from '../../../lib/files.ts'
import { ScheduledTask } from '../../../lib/scheduled-task.ts'
import { formatCount } from '../../../lib/text.ts'
import { HOUR_MS, MINUTE_MS } from '../../../lib/time.ts'

/** Has one line, `NETWORK YYYY-MM-DD`, for each day that the node has seen in its database. */
const RECORD_FILE = 'stored-days'

const CHECK_INTERVAL_MS = HOUR_MS
/** The interval while days are missing or the check fails. */
const RECHECK_INTERVAL_MS = MINUTE_MS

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
export class LostDaysMonitor {
  readonly #components: LostDaysComponents
  readonly #options: LostDaysOptions
  readonly #file: string
  readonly #checkTask: ScheduledTask
  readonly #runExclusively = createSerialQueue()
  /** In ascending order. */
  #lostDays: readonly string[] = []
  #hasWarnedAboutFailure = false
  #isStopped = false

  constructor(components: LostDaysComponents, options: LostDaysOptions) {
    this.#components = components
    this.#options = options
    this.#file = resolve(options.dataDir, RECORD_FILE)
    this.#checkTask = new ScheduledTask(components, () => void this.check())
  }

  /** Compares the database with the record now, and regularly from then on. Call it when the database may have lost rows. It doesn't reject. */
  check(): Promise<void> {
    return this.#runExclusively(async () => {
      if (this.#isStopped) return
      let delayMs = RECHECK_INTERVAL_MS
      try {
        this.#report(await this.#findLostDays())
        this.#hasWarnedAboutFailure = false
        if (this.#lostDays.length === 0) delayMs = CHECK_INTERVAL_MS
      } catch (error) {
        this.#logFailure(error)
      }
      if (!this.#isStopped) this.#checkTask.runWithin(delayMs)
    })
  }

  /** Idempotent. */
  stop(): void {
    this.#isStopped = true
    this.#checkTask.cancel()
  }

  /** Returns a message for the operator, or undefined if no days are lost or the operator has accepted the loss. */
  describe(): string | undefined {
    const [first, last] = [this.#lostDays.at(0), this.#lostDays.at(-1)]
    if (first === undefined || !existsSync(this.#file)) return undefined
    const period = first === last ? first : `${formatCount(this.#lostDays.length, 'day')} from ${first} to ${last}`
    return (
      `the database ${this.#options.database} no longer has the prices of ${period}, and nodes only rewrite the last 14 days. ` +
      `Follow "Merge a backup" in docs/database-backups.md, or accept the loss by deleting ${this.#file}`
    )
  }

  /** Also adds any new days to the record. */
  async #findLostDays(): Promise<readonly string[]> {
    const { clock, listStoredDays } = this.#components
    const prefix = `${this.#options.network} `
    const storedDays = new Set(await listStoredDays())
    if (this.#isStopped) return this.#lostDays

    const text = (await readFile(this.#file, 'utf8').catch(ignoreMissingFile)) ?? ''
    const oldLines = new Set(text.split('\n').filter((line) => line !== ''))
    const storedLines = Array.from(storedDays, (day) => prefix + day)
    const lines = [...new Set([...oldLines, ...storedLines])].toSorted()
    if (lines.length > oldLines.size) await writeFileAtomically(this.#file, `${lines.join('\n')}\n`)

    const recordedDays = lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length))
    const firstRewrittenDay = new Date(clock.now().wallMs - ROW_RETENTION_MS)
      .toISOString()
      .slice(0, 'YYYY-MM-DD'.length)
    return recordedDays.filter((day) => day < firstRewrittenDay && !storedDays.has(day))
  }

  /** Logs when more days are lost than before, and when none are anymore. */
  #report(lostDays: readonly string[]): void {
    const { logger } = this.#components
    const previousCount = this.#lostDays.length
    this.#lostDays = lostDays
    const message = this.describe()
    if (message !== undefined && lostDays.length > previousCount) logger.warn(message)
    if (lostDays.length === 0 && previousCount > 0) logger.info(`the database has all days that ${this.#file} lists`)
  }

  #logFailure(error: unknown): void {
    // The table writer reports an unreachable database.
    if (this.#isStopped || this.#hasWarnedAboutFailure || getErrorCode(error) === 'unreachable') return
    this.#hasWarnedAboutFailure = true
    this.#components.logger.warn('cannot check whether the database has lost old prices; will retry', { error })
  }
}
