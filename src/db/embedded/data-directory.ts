import { type SpawnOptions, execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { chmod, chown, mkdir, readFile, readdir, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { getErrorCode } from '../../lib/errors.ts'
import { quoteForShell, ignoreMissingFile, writeFileAtomically } from '../../lib/files.ts'
import { type Binaries, EmbeddedPostgresError } from './binaries.ts'

/** What the directory of an embedded Postgres holds. */
export function getServerPaths(directory: string) {
  return {
    directory,
    data: join(directory, 'data'),
    password: join(directory, 'password'),
    log: join(directory, 'postgres.log'),
    lease: join(directory, 'users.pipe'),
    /** Locked while a server is being started. */
    lock: join(directory, 'start.lock'),
    /** Programs of Postgres, if they cannot run where they are installed. */
    programs: join(directory, 'programs'),
    /** Rows of another major version, until they are imported. */
    rows: join(directory, 'rows'),
  } as const
}

export type ServerPaths = ReturnType<typeof getServerPaths>

export const SUPERUSER = 'postgres'

export const runProgram = promisify(execFile)

interface Owner {
  readonly uid: number
  readonly gid: number
}

/** Who runs Postgres, which refuses to run as root. */
export interface ServerUser {
  /** Undefined for the user of this process. */
  readonly owner: Owner | undefined
  /** Arguments and options for `spawn` that run a command as this user. */
  wrapCommand(file: string, args: readonly string[]): [file: string, args: string[], options: SpawnOptions]
}

/**
 * This user, unless it is root: then the owner of the data or of its directory, or else `nobody`. In directories that are
 * closed to that user, as below /root, it gets the capability to enter them.
 *
 * @throws {EmbeddedPostgresError} cannot-run
 */
export async function findServerUser(
  { postgres }: Binaries,
  { directory, data }: Pick<ServerPaths, 'directory' | 'data'>,
): Promise<ServerUser> {
  // Without PGPORT, PGDATA and the like, which are meant for other servers.
  const env = { PATH: process.env['PATH'], LC_ALL: 'C', TZ: 'UTC' }
  if (process.getuid?.() !== 0) return { owner: undefined, wrapCommand: (file, args) => [file, [...args], { env }] }
  const owner = (await findNonRootOwner(data)) ?? (await findNonRootOwner(directory)) ?? (await getNobodyUser())
  const plain: ServerUser = { owner, wrapCommand: (file, args) => [file, [...args], { ...owner, env }] }
  const ids = [`--reuid=${owner.uid}`, `--regid=${owner.gid}`, '--clear-groups']
  // Without no_setuid_fixup access(), by which Postgres looks for its own program, ignores the capability.
  const rights = ['--inh-caps=+dac_override', '--ambient-caps=+dac_override', '--securebits=+no_setuid_fixup']
  const withCapability: ServerUser = {
    owner,
    wrapCommand: (file, args) => ['setpriv', [...ids, ...rights, '--', file, ...args], { env }],
  }
  let reason: unknown
  for (const user of [plain, withCapability]) {
    try {
      await runProgram(...user.wrapCommand('/bin/sh', ['-c', 'cd "$1" && "$2" --version', 'sh', directory, postgres]))
      return user
    } catch (error) {
      reason = error
    }
  }
  throw new EmbeddedPostgresError(
    'cannot-run',
    `Postgres does not run as root, and user ${owner.uid} cannot run it in ${directory} (${getFailureOutput(reason)}): start this ` +
      `program as a user who can read ${dirname(postgres)} and write ${directory}, or set GP_DATABASEURL to the URL of a Postgres.`,
    { cause: reason },
  )
}

/** Explains why a program of Postgres failed. @param what - the beginning of the message */
export function toStartError(what: string, cause: unknown): EmbeddedPostgresError {
  const reason = getFailureOutput(cause)
  const uid = /effective user ID (\d+)/.exec(reason)?.[1]
  if (uid === undefined) return new EmbeddedPostgresError('start-failed', `${what}: ${reason}`, { cause })
  return new EmbeddedPostgresError(
    'cannot-run',
    `${what}, because user id ${uid} has no name on this system: set GP_DATABASEURL to the URL of a Postgres (15 or newer), or run this program as a user in /etc/passwd.`,
    { cause },
  )
}

/** What a program wrote to its standard error, or why it did not run. */
function getFailureOutput(error: unknown): string {
  const written = error instanceof Error && 'stderr' in error ? String(error.stderr).trim() : ''
  return written === '' ? String(error) : written
}

/** Undefined for root, and for what does not exist. */
async function findNonRootOwner(path: string): Promise<Owner | undefined> {
  const stats = await stat(path).catch(() => undefined)
  return stats === undefined || stats.uid === 0 ? undefined : { uid: stats.uid, gid: stats.gid }
}

async function getNobodyUser(): Promise<Owner> {
  const [uid, gid] = await Promise.all(['-u', '-g'].map((flag) => runProgram('id', [flag, 'nobody'])))
  return { uid: Number(uid?.stdout), gid: Number(gid?.stdout) }
}

/**
 * The superuser's password, kept in a file that only its owner can read.
 *
 * @throws {EmbeddedPostgresError} password-lost
 */
export async function readPassword({ data, password }: ServerPaths): Promise<string> {
  const kept = await readFile(password, 'utf8').catch(ignoreMissingFile)
  if (kept !== undefined) return kept.trim()
  throw new EmbeddedPostgresError(
    'password-lost',
    `${data} holds a database whose password is missing: put ${password} back, or remove both to begin anew.`,
  )
}

/**
 * Initialises the data where there are none: UTF-8, C locale, SCRAM for every connection. The caller holds the lock.
 *
 * @throws {EmbeddedPostgresError} start-failed, with what initdb said
 */
export async function ensureDataDirectory(paths: ServerPaths, binaries: Binaries, user: ServerUser): Promise<void> {
  const { directory, data, password } = paths
  if (existsSync(data)) return
  const { owner } = user
  // A start that was killed leaves its draft behind.
  const draft = `${data}.making`
  for (const name of await readdir(directory)) {
    if (name.startsWith('data.making')) await rm(join(directory, name), { recursive: true })
  }
  if (!existsSync(password))
    await writeFileAtomically(password, `${randomBytes(24).toString('hex')}\n`, { mode: 0o600 })
  await mkdir(draft, { mode: 0o700 })
  const passwordCopy = join(draft, 'password')
  await writeFile(passwordCopy, await readFile(password), { mode: 0o600 })
  if (owner !== undefined) for (const path of [draft, passwordCopy]) await chown(path, owner.uid, owner.gid)
  const initdb = user.wrapCommand(binaries.initdb, [
    `--pgdata=${join(draft, 'data')}`,
    `--username=${SUPERUSER}`,
    `--pwfile=${passwordCopy}`,
    '--auth=scram-sha-256',
    '--encoding=UTF8',
    '--locale=C',
    '--no-instructions',
  ])
  try {
    await runProgram(...initdb)
    await rename(join(draft, 'data'), data)
  } catch (cause) {
    throw toStartError(`Postgres could not initialise ${data}`, cause)
  } finally {
    await rm(draft, { recursive: true, force: true })
  }
}

/**
 * Requires that this user can read the data, if there are any.
 *
 * @throws {EmbeddedPostgresError} cannot-run
 */
export async function requireDataOwnership({ data }: ServerPaths): Promise<void> {
  const uid = process.getuid?.()
  const owner = (await stat(data).catch(ignoreMissingFile))?.uid
  if (owner === undefined || owner === uid || uid === 0) return
  const hint = `run it as that user, or run as root: chown -R ${uid} ${quoteForShell(dirname(data))}`
  throw new EmbeddedPostgresError(
    'cannot-run',
    `${data} belongs to user id ${owner}, and this program runs as ${uid}: ${hint}`,
  )
}

/**
 * Requires a disk that keeps owners and permissions, without which Postgres does not start. exFAT and many network shares
 * ignore or refuse them.
 *
 * @throws {EmbeddedPostgresError} cannot-run
 */
export async function requirePermissionSupport({ directory }: ServerPaths, { owner }: ServerUser): Promise<void> {
  const file = join(directory, 'permissions')
  await writeFile(file, '')
  try {
    if (owner !== undefined) await chown(file, owner.uid, owner.gid)
    await chmod(file, 0o640)
    const { uid, mode } = await stat(file)
    if ((mode & 0o777) === 0o640 && (owner === undefined || uid === owner.uid)) return
  } catch (error) {
    if (!['EPERM', 'ENOTSUP', 'EINVAL'].includes(getErrorCode(error))) throw error
  } finally {
    await rm(file)
  }
  throw new EmbeddedPostgresError(
    'cannot-run',
    `Postgres needs owners and permissions of files, and the disk of ${directory} has none, as with exFAT and many network shares: use a data directory on another disk, or set GP_DATABASEURL to the URL of a Postgres (15 or newer).`,
  )
}

/** Bits that Postgres refuses: it lets the group read at most. */
const REFUSED_MODE = 0o027

/** Corrects owner and permissions of existing data, which Postgres checks, and which a restored backup may have lost. */
export async function repairDataPermissions({ data }: ServerPaths, { owner }: ServerUser): Promise<void> {
  const stats = await stat(data).catch(ignoreMissingFile)
  if (stats === undefined) return
  if (owner !== undefined && stats.uid !== owner.uid)
    await runProgram('chown', ['-R', `${owner.uid}:${owner.gid}`, data])
  if ((stats.mode & REFUSED_MODE) !== 0) await chmod(data, 0o700)
}
