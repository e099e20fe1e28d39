import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { describeDatabase } from '../../db/connection/database-target.ts'
import { isMarkedAsEmbedded } from '../../db/embedded/embedded-url.ts'
import { DATA_FILES } from '../../lib/data-files.ts'
import { ignoreMissingFile, writeFileAtomically } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'

/** Contains one line, `USER@HOST:PORT/NAME`. It never contains a password. */
const RECORD_FILE = DATA_FILES.externalDatabase.name

/**
 * Remembers which external database a data directory has written to. Without that record, a node that is restarted without
 * GP_DATABASEURL would switch to an embedded Postgres unnoticed. The operator confirms such a switch by deleting the record.
 */
export interface DatabaseRecord {
  /** Call this whenever the database has responded, so that a mistyped URL is never recorded. It doesn't reject. */
  save(): Promise<void>
  /** Waits until the file is no longer being written. */
  flush(): Promise<void>
  /** Describes an unconfirmed switch to an embedded Postgres. Returns undefined if there is none. */
  getProblem(): string | undefined
}

interface DatabaseRecordOptions {
  readonly dataDir: string
  /** The value of GP_DATABASEURL. */
  readonly configuredUrl: string | undefined
  /** The URL that the node connects to. */
  readonly url: string
}

/** Reads the record, to find out whether the node has switched to an embedded Postgres. */
export async function openDatabaseRecord(logger: Logger, options: DatabaseRecordOptions): Promise<DatabaseRecord> {
  const { dataDir, configuredUrl, url } = options
  const file = resolve(dataDir, RECORD_FILE)
  const database = describeDatabase(url)
  const isEmbedded = configuredUrl === undefined || isMarkedAsEmbedded(configuredUrl)
  let recorded = await readRecord(logger, file)

  let problem: string | undefined
  if (isEmbedded && recorded !== undefined) {
    problem =
      `GP_DATABASEURL is empty or not set, so this node writes to an embedded Postgres (${database}) instead of ${recorded}, ` +
      `which it used before: set the variable and restart the node, or confirm the change by moving away ${file}`
  }

  async function write(): Promise<void> {
    try {
      await writeFileAtomically(file, `${database}\n`)
    } catch (error) {
      recorded = undefined
      logger.warn(`failed to write ${file}, so a restart without GP_DATABASEURL may not be reported`, { error })
    }
  }

  let lastWrite = Promise.resolve()
  return {
    flush: () => lastWrite,
    getProblem: () => (problem !== undefined && existsSync(file) ? problem : undefined),

    async save() {
      if (isEmbedded || recorded === database) return
      if (recorded !== undefined) logger.info(`GP_DATABASEURL has changed from ${recorded} to ${database}`)
      recorded = database
      lastWrite = write()
      await lastWrite
    },
  }
}

/** Returns the recorded database, or undefined if there is no record. An unreadable record must not keep the node from starting. */
async function readRecord(logger: Logger, file: string): Promise<string | undefined> {
  const unknownDatabase = 'an external database'
  try {
    const text = await readFile(file, 'utf8').catch(ignoreMissingFile)
    if (text === undefined) return undefined
    return text.trim() || unknownDatabase
  } catch (error) {
    logger.warn(`failed to read ${file}`, { error })
    return unknownDatabase
  }
}
