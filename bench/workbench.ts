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
import { type Version, readTreeCpuMs, runCommand } from './node-process.ts'

/** What all sections share: the versions to measure, one Postgres, and a temporary directory. */
export class Workbench {
  /** This version, followed by the other version with `--compare`. */
  readonly versions: readonly Version[]
  readonly #stopping: AbortSignal
  readonly #directory = mkdtempSync(join(tmpdir(), 'gossip-price-bench-'))
  #postgres: ReturnType<typeof startEmbeddedPostgres> | undefined
  /** A counter that gives each directory and database a unique name. */
  #lastId = 0
  /** Starts below the system's ephemeral ports, and away from the nodes' default ports. */
  #nextPort = 18_000

  constructor(versions: readonly Version[], stopping: AbortSignal) {
    this.versions = versions
    this.#stopping = stopping
  }

  /** @throws if the benchmark is interrupted */
  async sleep(ms: number): Promise<void> {
    await sleep(Math.max(0, ms), undefined, { signal: this.#stopping })
  }

  /** Returns a new path inside the temporary directory. The caller creates the directory. */
  createDirectoryPath(): string {
    this.#lastId++
    return join(this.#directory, `${this.#lastId}`)
  }

  /** Returns the first of `count` consecutive free ports. No later call returns any of them. */
  async findPorts(count: number): Promise<number> {
    const first = await findFreePortRange(count, this.#nextPort)
    this.#nextPort = first + count
    return first
  }

  /** Creates a database, runs the version's migrations on it, and returns its URL. */
  async createDatabase(version: Version): Promise<string> {
    const directory = join(this.#directory, 'postgres')
    this.#postgres ??= startEmbeddedPostgres({ clock: systemClock, logger }, { directory, database: 'bench' })
    const postgres = await this.#postgres

    this.#lastId++
    const name = `bench${this.#lastId}`
    const url = new URL(postgres.url)
    await query(url.href, `CREATE DATABASE ${name}`)
    url.pathname = name
    await runCommand(version, ['migrate'], { GP_DATABASEURL: url.href })
    return url.href
  }

  async close(): Promise<void> {
    const postgres = await this.#postgres
    await postgres?.stop()
    await rm(this.#directory, { recursive: true, force: true })
  }
}

/** Runs one SQL statement on a new connection. */
export async function query<Row>(url: string, sql: string, values: readonly unknown[] = []): Promise<Row[]> {
  const client = new Client({ connectionString: url })
  await client.connect()
  try {
    const result = await client.query(sql, [...values])
    return result.rows as Row[]
  } finally {
    await client.end()
  }
}

/** Returns the CPU time that all processes of a Postgres server have used so far. */
export async function readPostgresCpuMs(url: string): Promise<number> {
  const sql = `SELECT split_part(pg_read_file('postmaster.pid'), E'\\n', 1)::int AS pid`
  const [server] = await query<{ pid: number }>(url, sql)
  if (server === undefined) throw new Error('Postgres is not running')
  return readTreeCpuMs(server.pid)
}

function print(message: string): void {
  process.stderr.write(`${message}\n`)
}

/** A logger that prints only warnings and errors. */
export const logger: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: print,
  error: print,
  bug: print,
  child: () => logger,
}
