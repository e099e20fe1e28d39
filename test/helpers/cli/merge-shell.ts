import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { TestDatabase } from '../db/postgres.ts'
import { SIGNERS } from '../protocol/timestamped-days.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { runCli } from './run-cli.ts'

/** Runs commands against a database, in a temporary directory that is also the data directory. */
export async function openMergeShell(t: TestContext, { url }: Pick<TestDatabase, 'url'>, variables = {}) {
  const directory = await temporaryDirectory(t)
  const env = { GP_DATABASEURL: url, GP_DATADIR: directory, ...variables }
  const run = (...args: string[]) => runCli(args, { directory, env })
  async function mergeFile(content: string | Buffer, ...flags: string[]) {
    await writeFile(join(directory, 'source'), content)
    return await run('merge', 'source', ...SIGNERS, ...flags)
  }
  return { directory, env, run, mergeFile }
}
