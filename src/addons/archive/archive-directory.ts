import { mkdir, readFile, readdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isInvalidData } from '../../lib/errors.ts'
import { ignoreMissingFile, writeFileAtomically } from '../../lib/files.ts'
import {
  type DayIndex,
  DAYS_DIRECTORY,
  DAY_INDEX_PATH,
  getAncestorsByDay,
  parseDayName,
} from '../../protocol/days/day-files.ts'
import type { DayNumber } from '../../protocol/days/day-record.ts'
import { isPair } from '../../protocol/statement.ts'
import {
  type TimestampSource,
  TIMESTAMPS_DIRECTORY,
  getTimestampPaths,
  readTimestampFiles,
} from '../../protocol/timestamps/day-timestamps.ts'
import { parseArchiveIndex } from './archive.ts'

/** The names of files that say nothing about an archive. */
const IGNORED_NAMES: readonly RegExp[] = [
  // Hidden files, such as `.DS_Store`.
  /^\./,
  // The temporary files of an interrupted write.
  /\.new$/,
  // What Windows Explorer adds to a folder.
  /^(?:desktop\.ini|thumbs\.db)$/i,
  // Windows marks a download with this data stream, which becomes a file in WSL. Its colon may be replaced by U+F03A.
  /[:\uF03A]Zone\.Identifier$/,
]

/** The file with the prices of one pair on one day. */
export interface ArchivedDayFile {
  readonly path: string
  readonly pair: string
  readonly day: DayNumber
}

interface DayFileListing {
  readonly dayFiles: readonly ArchivedDayFile[]
  /** Paths in the days directory that don't belong in an archive. */
  readonly unexpectedPaths: readonly string[]
}

/**
 * Reads and writes the files of an archive: a network's signed days, saved as static files that any web server can host. All
 * paths are relative to the archive's root, and are the same as the URL paths. This class doesn't verify anything.
 */
export class ArchiveDirectory {
  readonly #directory: string

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Returns undefined if the file doesn't exist. */
  async read(path: string): Promise<Buffer | undefined> {
    return readFile(this.resolvePath(path)).catch(ignoreMissingFile)
  }

  /** Writes a file atomically, so that a web server never serves half of it. */
  async write(path: string, content: string | Uint8Array): Promise<void> {
    const file = this.resolvePath(path)
    await mkdir(dirname(file), { recursive: true })
    // The temporary file is specific to this process, because another process may be writing the same file.
    await writeFileAtomically(file, content, { draft: `${file}.${process.pid}.new` })
  }

  async listDayFiles(network: string): Promise<DayFileListing> {
    const dayFiles: ArchivedDayFile[] = []
    const unexpectedPaths: string[] = []
    for (const pair of await this.#listDirectory(DAYS_DIRECTORY)) {
      const pairPath = `${DAYS_DIRECTORY}/${pair}`
      if (pairPath === DAY_INDEX_PATH) continue
      if (!isPair(pair)) {
        unexpectedPaths.push(pairPath)
        continue
      }

      for (const name of await this.#listDirectory(pairPath)) {
        const path = `${pairPath}/${name}`
        const day = name.endsWith('.json') ? parseDayName(removeExtension(name), network) : undefined
        if (day === undefined) unexpectedPaths.push(path)
        else dayFiles.push({ path, pair, day })
      }
    }
    return { dayFiles, unexpectedPaths }
  }

  /** Returns the archive's list of days, or undefined if that file is missing or corrupt. */
  async readIndex(): Promise<DayIndex | undefined> {
    try {
      const bytes = await this.read(DAY_INDEX_PATH)
      return parseArchiveIndex(bytes?.toString() ?? '')
    } catch (error) {
      if (isInvalidData(error)) return undefined
      throw error
    }
  }

  /** Returns a reader for the days' RFC 3161 timestamps. A timestamp is a .json and a .tsr file; a day is listed if either exists. */
  getTimestampSource(network: string, directory = TIMESTAMPS_DIRECTORY): TimestampSource {
    return {
      listDays: async () => {
        const names = await this.#listDirectory(directory)
        const timestampNames = names.filter((name) => name.endsWith('.json') || name.endsWith('.tsr'))
        const days = timestampNames.flatMap((name) => parseDayName(removeExtension(name), network) ?? [])
        return [...new Set(days)].toSorted((a, b) => a - b)
      },
      read: (day) => readTimestampFiles((path) => this.read(path), getTimestampPaths(day, network, directory)),
      readAncestors: async () => {
        const index = await this.readIndex()
        return index?.network === network ? getAncestorsByDay(index) : {}
      },
    }
  }

  /** Converts a path within the archive into a file system path. */
  resolvePath(path: string): string {
    return join(this.#directory, path)
  }

  /** Lists the names in a directory, except {@link IGNORED_NAMES}. */
  async #listDirectory(path: string): Promise<readonly string[]> {
    const names = (await readdir(this.resolvePath(path)).catch(ignoreMissingFile)) ?? []
    return names.filter((name) => !IGNORED_NAMES.some((pattern) => pattern.test(name))).toSorted()
  }
}

function removeExtension(name: string): string {
  return name.replace(/\.\w+$/, '')
}
