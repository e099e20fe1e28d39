import { mkdir, readFile, readdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { isInvalidData } from '../lib/errors.ts'
import { unlessMissing, writeWhole } from '../lib/files.ts'
import { type DayIndex, DAYS, DAY_INDEX, dayOfName, historyByDay } from '../protocol/days/day-files.ts'
import type { DayNumber } from '../protocol/days/day-record.ts'
import { STAMPS, type StampSource, readStampFiles, stampFiles } from '../protocol/stamps/day-stamps.ts'
import { isPair } from '../protocol/statement.ts'
import { readIndex } from '../verify/archive.ts'

/** A file with the prices of a pair in a day. */
export interface ArchivedDay {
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
    return readFile(this.pathOf(path)).catch(unlessMissing)
  }

  /** Whole or not at all. */
  async write(path: string, content: string | Uint8Array): Promise<void> {
    const file = this.pathOf(path)
    await mkdir(dirname(file), { recursive: true })
    // Another command may write the same file.
    await writeWhole(file, content, { draft: `${file}.${process.pid}.new` })
  }

  /** The files of all days of a network, and paths that no archive has. */
  async days(network: string): Promise<{ readonly days: readonly ArchivedDay[]; readonly others: readonly string[] }> {
    const days: ArchivedDay[] = []
    const others: string[] = []
    for (const pair of await this.#list(DAYS)) {
      if (`${DAYS}/${pair}` === DAY_INDEX) continue
      if (!isPair(pair)) others.push(`${DAYS}/${pair}`)
      for (const name of isPair(pair) ? await this.#list(`${DAYS}/${pair}`) : []) {
        const path = `${DAYS}/${pair}/${name}`
        const day = name.endsWith('.json') ? dayOfName(name.slice(0, -5), network) : undefined
        if (day === undefined) others.push(path)
        else days.push({ path, pair, day })
      }
    }
    return { days, others }
  }

  /** It is not verified. Undefined if it is missing or damaged. */
  async index(): Promise<DayIndex | undefined> {
    try {
      return readIndex((await this.read(DAY_INDEX))?.toString() ?? '')
    } catch (error) {
      if (isInvalidData(error)) return undefined
      throw error
    }
  }

  /** Its days are those of which a file of a stamp is there: the other one can be missing. */
  stamps(network: string, directory = STAMPS): StampSource {
    return {
      days: async () => {
        const names = (await this.#list(directory)).filter((name) => /\.(?:json|tsr)$/.test(name))
        const days = names.flatMap((name) => dayOfName(name.replace(/\.\w+$/, ''), network) ?? [])
        return [...new Set(days)].toSorted((a, b) => a - b)
      },
      read: (day) => readStampFiles((path) => this.read(path), stampFiles(day, network, directory)),
      history: async () => {
        const index = await this.index()
        return index?.network === network ? historyByDay(index) : {}
      },
    }
  }

  pathOf(path: string): string {
    return join(this.#directory, path)
  }

  /** Without hidden files, and those of an interrupted command. */
  async #list(path: string): Promise<readonly string[]> {
    const names = (await readdir(this.pathOf(path)).catch(unlessMissing)) ?? []
    return names.filter((name) => !name.startsWith('.') && !name.endsWith('.new')).toSorted()
  }
}
