import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'pg'
import { startEmbeddedPostgres } from '../src/db/embedded/embedded-postgres.ts'
import { systemClock } from '../src/lib/clock.ts'
import type { Logger } from '../src/lib/logger.ts'
import { findFreePortRange } from '../src/lib/free-port.ts'
import { type Version, runCommand } from './node-process.ts'

/** What all sections share: the versions to measure, one Postgres, and a temporary directory. */
export class Workbench {
  /** This version, and the one to compare it with, if there is one. */
  readonly versions: readonly Version[]
  readonly #stopping: AbortSignal
  readonly #directory = mkdtempSync(join(tmpdir(), 'gossip-price-bench-'))
  #postgres: ReturnType<typeof startEmbeddedPostgres> | undefined
  #created = 0
  /** Below the ports that the system assigns, and away from those that nodes use by default. */
  #nextPort = 18_000

  constructor(versions: readonly Version[], stopping: AbortSignal) {
    this.versions = versions
    this.#stopping = stopping
  }

  /** @throws when the benchmark is stopped */
  async sleep(ms: number): Promise<void> {
    await sleep(Math.max(0, ms), undefined, { signal: this.#stopping })
  }

  /** A path that does not exist yet. */
  newDirectory(): string {
    return join(this.#directory, `${++this.#created}`)
  }

  /** The first of `count` free ports in a row, which nobody else gets. */
  async findPorts(count: number): Promise<number> {
    const first = await findFreePortRange(count, this.#nextPort)
    this.#nextPort = first + count
    return first
  }

  /** Creates a database with the tables of a version, and returns its URL. */
  async createDatabase(version: Version): Promise<string> {
    const directory = join(this.#directory, 'postgres')
    this.#postgres ??= startEmbeddedPostgres({ clock: systemClock, logger }, { directory, database: 'bench' })
    const url = new URL((await this.#postgres).url)
    const name = `bench${++this.#created}`
    await query(url.href, `CREATE DATABASE ${name}`)
    url.pathname = name
    await runCommand(version, ['migrate'], { GP_DATABASEURL: url.href })
    return url.href
  }

  async close(): Promise<void> {
    await (await this.#postgres)?.stop()
    await rm(this.#directory, { recursive: true, force: true })
  }
}

export async function query<Row>(url: string, sql: string, values: readonly unknown[] = []): Promise<Row[]> {
  const client = new Client({ connectionString: url })
  await client.connect()
  try {
    return (await client.query(sql, [...values])).rows as Row[]
  } finally {
    await client.end()
  }
}

const print = (message: string): void => void process.stderr.write(`${message}\n`)
/** Prints warnings and errors. */
export const logger: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: print,
  error: print,
  child: () => logger,
}
