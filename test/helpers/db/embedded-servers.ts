import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { chmod, mkdtemp, readFile, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type EmbeddedPostgres, startEmbeddedPostgres } from '../../../src/db/embedded/embedded-postgres.ts'
import { type Clock, systemClock } from '../../../src/lib/clock.ts'
import { defer, deferLast } from '../defer.ts'
import { prepareData, query } from './postgres-server.ts'
import { findProcesses } from '../cli/processes.ts'
import { RecordingLogger } from '../recorders.ts'
import { until } from '../until.ts'

export const NOBODY = 65_534
export const isRoot = process.getuid?.() === 0
export const onlyForRoot = isRoot ? false : 'only root can start processes as another user'

/** A directory that is removed after the test, once all servers in it have ended. */
export async function temporaryDirectory(t: TestContext, mode = 0o755): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'gossip-price-embedded-'))
  await chmod(directory, mode)
  deferLast(t, async () => {
    await waitForServersToExit(directory)
    await rm(directory, { recursive: true, force: true })
  })
  return directory
}

/** A temporary directory with an initialised data directory. */
export async function createPreparedDirectory(t: TestContext, mode = 0o755): Promise<string> {
  const directory = await temporaryDirectory(t, mode)
  await prepareData(directory)
  return directory
}

export function waitForServersToExit(directory: string): Promise<boolean> {
  return until(async () => (await findProcesses(directory)).length === 0, `no process uses ${directory}`)
}

interface StartOptions {
  readonly port?: number
  readonly database?: string
  readonly logger?: RecordingLogger
  readonly clock?: Clock
}

export async function start(
  t: TestContext,
  directory: string,
  { logger = new RecordingLogger(), clock = systemClock, ...options }: StartOptions = {},
): Promise<EmbeddedPostgres> {
  const postgres = await startEmbeddedPostgres({ logger, clock }, { directory, database: 'prices', ...options })
  defer(t, () => postgres.stop())
  return postgres
}

interface Owner {
  readonly process: ChildProcessByStdio<Writable, Readable, null>
  readonly url: string
  nextLine(): Promise<string>
}

export const OWNER = fileURLToPath(new URL('postgres-owner.ts', import.meta.url))

/** Starts another process that uses the server of the directory. */
export async function startOwner(t: TestContext, directory: string, options: { uid?: number } = {}): Promise<Owner> {
  const { uid } = options
  const child = spawn(process.execPath, [OWNER, directory], {
    stdio: ['pipe', 'pipe', 'inherit'],
    detached: true,
    ...(uid === undefined ? {} : { uid, gid: uid }),
  })
  defer(t, () => child.kill('SIGKILL'))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const nextLine = async (): Promise<string> => String((await lines.next()).value)
  return { process: child, url: await nextLine(), nextLine }
}

export const isUp = (url: string): Promise<boolean> =>
  query(url, 'SELECT').then(
    () => true,
    () => false,
  )

export async function readServerPid(directory: string): Promise<number> {
  return Number.parseInt(await readFile(join(directory, 'data', 'postmaster.pid'), 'utf8'), 10)
}

/** The id of the user that runs the server of the directory. */
export async function readServerUid(directory: string): Promise<number> {
  return (await stat(`/proc/${await readServerPid(directory)}`)).uid
}
