import { execFile } from 'node:child_process'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { type CliResult, runCli } from '../cli/run-cli.ts'
import { ROOT } from '../documents.ts'
import { alice, bob, carol } from '../protocol/statements.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

/** Runs a file of `sql/` with psql, for the test network. */
export function runSqlFile(
  url: string,
  name: string,
  { variables = [] as readonly string[], input = '' } = {},
): Promise<CliResult> {
  const options = ['network=test-network', ...variables].map((variable) => `--set=${variable}`)
  return new Promise((resolve, reject) => {
    const psql = execFile(
      'psql',
      ['--no-psqlrc', url, ...options, '-f', join(ROOT, 'sql', name)],
      (_error, stdout, stderr) => resolve({ exitCode: psql.exitCode, stdout, stderr }),
    )
    // Most files read no input, so psql may have exited already.
    psql.stdin?.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE') reject(error)
    })
    psql.stdin?.end(input)
  })
}

/** Runs `verify --json`, whose output is the input of delete-invalid-rows.sql. */
export async function verifyDatabase(t: TestContext, url: string): Promise<CliResult> {
  const signers = [alice, bob, carol].map(({ address }) => address).join()
  const args = ['verify', '--database', url, '--signers', signers, '--threshold', '3', '--json']
  return runCli(args, { directory: await temporaryDirectory(t) })
}
