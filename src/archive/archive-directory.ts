import { mkdir, readFile, readdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isInvalidData } from '../lib/errors.ts'
import { ignoreMissingFile, writeFileAtomically } from '../lib/files.ts'
import {
  type DayIndex,
  DAYS_DIRECTORY,
  DAY_INDEX_PATH,
  parseDayName,
  getHistoryByDay,
} from '../protocol/days/day-files.ts'
import type { DayNumber } from '../protocol/days/day-record.ts'
import {
  TIMESTAMPS_DIRECTORY,
  type TimestampSource,
  readTimestampFiles,
  getTimestampPaths,
} from '../protocol/timestamps/day-timestamps.ts'
import { isPair } from '../protocol/statement.ts'
import { parseArchiveIndex } from '../verify/archive.ts'

/** A file with the prices of a pair in a day. */
export interface ArchivedDayFile {
  readonly path: string
  readonly pair: string
  readonly day: DayNumber
}

/** The files of an archive in a directory, by their addresses at a web server. */
export class ArchiveDirectory {
  readonly #directory: string

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Undefined if there is no such file. */
  async read(path: string): Promise<Buffer | undefined> {
    return readFile(this.resolvePath(path)).catch(ignoreMissingFile)
  }

  /** Whole or not at all. */
  async write(path: string, content: string | Uint8Array): Promise<void> {
    const file = this.resolvePath(path)
    await mkdir(dirname(file), { recursive: true })
    // Another command may write the same file.
    await writeFileAtomically(file, content, { draft: `${file}.${process.pid}.new` })
  }

  /** The files of all days of a network, and paths that no archive has. */
  async listDayFiles(
    network: string,
  ): Promise<{ readonly days: readonly ArchivedDayFile[]; readonly others: readonly string[] }> {
    const days: ArchivedDayFile[] = []
    const others: string[] = []
    for (const pair of await this.#list(DAYS_DIRECTORY)) {
      if (`${DAYS_DIRECTORY}/${pair}` === DAY_INDEX_PATH) continue
      if (!isPair(pair)) others.push(`${DAYS_DIRECTORY}/${pair}`)
      for (const name of isPair(pair) ? await this.#list(`${DAYS_DIRECTORY}/${pair}`) : []) {
        const path = `${DAYS_DIRECTORY}/${pair}/${name}`
        const day = name.endsWith('.json') ? parseDayName(name.slice(0, -5), network) : undefined
        if (day === undefined) others.push(path)
        else days.push({ path, pair, day })
      }
    }
    return { days, others }
  }

  /** It is not verified. Undefined if it is missing or damaged. */
  async readIndex(): Promise<DayIndex | undefined> {
    try {
      return parseArchiveIndex((await this.read(DAY_INDEX_PATH))?.toString() ?? '')
    } catch (error) {
      if (isInvalidData(error)) return undefined
      throw error
    }
  }

  /** Its days are those of which a file of a stamp is there: the other one can be missing. */
  getTimestampSource(network: string, directory = TIMESTAMPS_DIRECTORY): TimestampSource {
    return {
      listDays: async () => {
        const names = (await this.#list(directory)).filter((name) => /\.(?:json|tsr)$/.test(name))
        const days = names.flatMap((name) => parseDayName(name.replace(/\.\w+$/, ''), network) ?? [])
        return [...new Set(days)].toSorted((a, b) => a - b)
      },
      read: (day) => readTimestampFiles((path) => this.read(path), getTimestampPaths(day, network, directory)),
      readHistory: async () => {
        const index = await this.readIndex()
        return index?.network === network ? getHistoryByDay(index) : {}
      },
    }
  }

  resolvePath(path: string): string {
    return join(this.#directory, path)
  }

  /** Without hidden files, and those of an interrupted command. */
  async #list(path: string): Promise<readonly string[]> {
    const names = (await readdir(this.resolvePath(path)).catch(ignoreMissingFile)) ?? []
    return names.filter((name) => !name.startsWith('.') && !name.endsWith('.new')).toSorted()
  }
}
