import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { chmodSync, cpSync, globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import type { CliResult } from '../cli/run-cli.ts'
import { ROOT, readRepositoryFile } from '../documents.ts'
import { skipUnless } from '../required-tools.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

const SCRIPTS = [
  'docker/backup.sh',
  'docker/restore.sh',
  'docker/retire-keys.sh',
  'docker/lib',
  'sql/restore-database.sh',
  'sql/restore-roles.awk',
  'schema.sql',
]

export const SURVIVING_DATABASE = {
  'clone/.env': 'POSTGRES_PASSWORD=first',
  'engine/postgres': 'POSTGRES_PASSWORD=first',
}

export const NEEDS_TERMINAL = {
  skip: skipUnless(spawnSync('script', ['--version']).status === 0, 'needs script from util-linux'),
}

export const onTerminal = (command: string): string => `script -qec '${command}' /dev/null`

export const toAddress = (digit: string): string => `0x${digit.repeat(40)}`

/** Returns the files in the volumes of a cluster with one node per hex digit. */
export function createVolumes(...digits: readonly string[]): Record<string, string> {
  const files: Record<string, string> = { 'engine/signers/signers.txt': digits.map(toAddress).join('\n') }
  for (const [index, digit] of digits.entries()) {
    files[`engine/data/node${index + 1}/signing-key.json`] = JSON.stringify({ address: digit.repeat(40) })
    files[`engine/data/node${index + 1}/signing-key.password`] = digit
  }
  return files
}

/** Creates a directory with `clone`, which has the backup scripts, and `engine`, which is the state of fake-docker.sh. */
export async function createFakeEngine(t: TestContext, initialFiles: Readonly<Record<string, string>> = {}) {
  const root = join(await temporaryDirectory(t), 'with space')
  const list = (pattern: string): string[] => globSync(pattern, { cwd: root }).toSorted()
  const find = (pattern: string): string => join(root, list(pattern)[0] ?? assert.fail(`there is no ${pattern}`))

  function write(files: Readonly<Record<string, string>>): void {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(root, name)), { recursive: true })
      writeFileSync(join(root, name), content)
    }
  }

  /** Puts a shell script first on the PATH. */
  function addProgram(name: string, script: string): void {
    write({ [`bin/${name}`]: `#!/bin/sh\n${script}` })
    chmodSync(find(`bin/${name}`), 0o755)
  }

  function run(command: string, failing = ''): Promise<CliResult> {
    write({ 'engine/calls': '' })
    const env = { PATH: `${root}/bin:${process.env['PATH']}`, ENGINE: `${root}/engine`, TMPDIR: root, FAILING: failing }
    return new Promise((resolve) => {
      const shell = execFile('/bin/sh', ['-c', command], { cwd: root, env }, (_error, stdout, stderr) =>
        resolve({ exitCode: shell.exitCode, stdout, stderr }),
      )
      shell.stdin?.end()
    })
  }

  async function succeed(command: string): Promise<string> {
    const { exitCode, stdout, stderr } = await run(command)
    assert.equal(exitCode, 0, stdout + stderr)
    return stdout
  }

  write({
    'clone/package.json': readRepositoryFile('package.json'),
    'clone/docker-compose.yaml': 'backed up',
    'clone/.env': 'GP_NETWORK=backed-up\n',
    ...createVolumes('a', 'b'),
    ...initialFiles,
  })
  addProgram('docker', readRepositoryFile('test/helpers/docker/fake-docker.sh'))
  // The real program would wait for everything else that is being written to this disk.
  addProgram('sync', '')
  for (const path of SCRIPTS) cpSync(join(ROOT, path), join(root, 'clone', path), { recursive: true })

  return {
    list,
    write,
    run,
    succeed,
    addProgram,
    read: (pattern: string) => readFileSync(find(pattern), 'utf8'),
    readMode: (pattern: string) => statSync(find(pattern)).mode & 0o777,
    remove: (pattern: string) => rmSync(find(pattern), { recursive: true }),
  }
}
