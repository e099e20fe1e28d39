import { type SpawnOptions, execFile } from 'node:child_process'
import { stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { type Binaries, EmbeddedPostgresError } from './binaries.ts'

export const run = promisify(execFile)

interface Owner {
  readonly uid: number
  readonly gid: number
}

/** Who runs Postgres, which refuses to run as root. */
export interface ServerUser {
  /** Undefined for the user of this process. */
  readonly owner: Owner | undefined
  /** Arguments and options for `spawn` that run a command as this user. */
  command(file: string, args: readonly string[]): [file: string, args: string[], options: SpawnOptions]
}

/**
 * This user, unless it is root: then the owner of the data or of its directory, or else `nobody`. In directories that are
 * closed to that user, as below /root, it gets the capability to enter them.
 *
 * @throws {EmbeddedPostgresError} cannot-run
 */
export async function findServerUser(
  { postgres }: Binaries,
  { directory, data }: { readonly directory: string; readonly data: string },
): Promise<ServerUser> {
  // Without PGPORT, PGDATA and the like, which are meant for other servers.
  const env = { PATH: process.env['PATH'], LC_ALL: 'C', TZ: 'UTC' }
  if (process.getuid?.() !== 0) return { owner: undefined, command: (file, args) => [file, [...args], { env }] }
  const owner = (await ownerOf(data)) ?? (await ownerOf(directory)) ?? (await nobody())
  const plain: ServerUser = { owner, command: (file, args) => [file, [...args], { ...owner, env }] }
  const ids = [`--reuid=${owner.uid}`, `--regid=${owner.gid}`, '--clear-groups']
  // Without no_setuid_fixup access(), by which Postgres looks for its own program, ignores the capability.
  const rights = ['--inh-caps=+dac_override', '--ambient-caps=+dac_override', '--securebits=+no_setuid_fixup']
  const withCapability: ServerUser = {
    owner,
    command: (file, args) => ['setpriv', [...ids, ...rights, '--', file, ...args], { env }],
  }
  let reason: unknown
  for (const user of [plain, withCapability]) {
    try {
      await run(...user.command('/bin/sh', ['-c', 'cd "$1" && "$2" --version', 'sh', directory, postgres]))
      return user
    } catch (error) {
      reason = error
    }
  }
  throw new EmbeddedPostgresError(
    'cannot-run',
    `Postgres does not run as root, and user ${owner.uid} cannot run it in ${directory} (${whatFailed(reason)}): start this ` +
      `program as a user who can read ${dirname(postgres)} and write ${directory}, or set GP_DATABASEURL to the URL of a Postgres.`,
    { cause: reason },
  )
}

/** Explains why a program of Postgres failed. @param what - the beginning of the message */
export function failureOf(what: string, cause: unknown): EmbeddedPostgresError {
  const reason = whatFailed(cause)
  const uid = /effective user ID (\d+)/.exec(reason)?.[1]
  if (uid === undefined) return new EmbeddedPostgresError('start-failed', `${what}: ${reason}`, { cause })
  return new EmbeddedPostgresError(
    'cannot-run',
    `${what}, because user id ${uid} has no name on this system: set GP_DATABASEURL to the URL of a Postgres (15 or newer), or run this program as a user in /etc/passwd.`,
    { cause },
  )
}

/** What a program wrote to its standard error, or why it did not run. */
function whatFailed(error: unknown): string {
  const written = error instanceof Error && 'stderr' in error ? String(error.stderr).trim() : ''
  return written === '' ? String(error) : written
}

/** Undefined for root, and for what does not exist. */
async function ownerOf(path: string): Promise<Owner | undefined> {
  const stats = await stat(path).catch(() => undefined)
  return stats === undefined || stats.uid === 0 ? undefined : { uid: stats.uid, gid: stats.gid }
}

async function nobody(): Promise<Owner> {
  const [uid, gid] = await Promise.all(['-u', '-g'].map((flag) => run('id', [flag, 'nobody'])))
  return { uid: Number(uid?.stdout), gid: Number(gid?.stdout) }
}
