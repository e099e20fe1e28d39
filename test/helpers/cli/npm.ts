import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { delimiter, dirname } from 'node:path'
import { text } from 'node:stream/consumers'
import type { CliResult } from './run-cli.ts'

/**
 * Runs a program as a user would in a terminal, with this Node.js first on the PATH. The variables that `npm test` sets for its
 * scripts are not passed on, because they would configure a nested npm. Only those that it needs to reach the registry are.
 */
export async function runProgram(
  [program = '', ...args]: readonly string[],
  { directory, env = {} }: { readonly directory: string; readonly env?: Readonly<Record<string, string>> },
): Promise<CliResult> {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(?:npm_(?!config_registry)|GP_|NODE_(?!EXTRA_CA_CERTS))/.test(name),
  )
  const PATH = `${dirname(process.execPath)}${delimiter}${process.env['PATH']}`
  const child = spawn(program, args, {
    cwd: directory,
    env: { ...Object.fromEntries(inherited), PATH, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const closed = once(child, 'close') as Promise<[number | null]>
  const [stdout, stderr, [exitCode]] = await Promise.all([text(child.stdout), text(child.stderr), closed])
  return { exitCode, stdout, stderr }
}

/** Like {@link runProgram}, but throws unless the program succeeds. Returns its standard output. */
export async function runOrFail(...[command, options]: Parameters<typeof runProgram>): Promise<string> {
  const { exitCode, stdout, stderr } = await runProgram(command, options)
  if (exitCode !== 0) throw new Error(`${command.join(' ')} exited with ${exitCode}:\n${stdout}${stderr}`)
  return stdout
}
