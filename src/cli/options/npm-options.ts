// Explains how npm changes a script's arguments. Without `--`, it keeps the options for itself, and passes them on only as
// `npm_config_*` variables. It also runs the script in the root of the clone, which changes the meaning of relative paths.

import type { Command, Option } from 'commander'
import type { Environment } from '../../config/variables.ts'
import { toFullPath } from '../../lib/full-path.ts'
import { formatList } from '../../lib/text.ts'

/**
 * Returns a warning if npm seems to have kept options of the command that `args` select. A setting in `.npmrc` looks the
 * same, so we can neither refuse to run nor apply the option. The warning contains no values, which may be secrets.
 */
export function describeOptionsKeptByNpm(
  program: Command,
  args: readonly string[],
  env: Environment,
): string | undefined {
  const script = getOurScript(env)
  if (script === undefined) return undefined

  const commands = findSelectedCommands(program, args)
  const passedFlags = new Set(args.map((arg) => arg.split('=')[0]))
  const isMissing = ({ long, short }: Option): boolean => !passedFlags.has(long) && !passedFlags.has(short)
  // If no subcommand is given, one of them may run by default.
  const subcommands = commands.at(-1)?.commands ?? []
  const kept = [...commands, ...subcommands]
    .flatMap(({ options }) => options)
    .filter((option) => isSetInNpm(option, env) && isMissing(option))
  if (kept.length === 0) return undefined

  const flags = new Set(kept.map((option) => `--${option.name()}`))
  // Every script except `gossip-price` already contains the name of its command.
  const names = commands.slice(script === 'gossip-price' ? 0 : 1).map((command) => command.name())
  const usages = new Set(kept.map((option) => `--${option.name()}${option.required ? ' VALUE' : ''}`))
  const example = [script === 'start' ? 'npm start' : `npm run ${script}`, '--', ...names, ...usages].join(' ')
  return `ignoring ${formatList([...flags], Infinity)}, which npm kept for itself. Put -- before the options: ${example}`
}

/** Returns a note for an error message that shows the clone's root, if the user has typed the command somewhere else. */
export function describeDirectoryChangedByNpm(message: string, env: Environment): string | undefined {
  const typedIn = env['INIT_CWD']
  if (getOurScript(env) === undefined || typedIn === undefined) return undefined
  const root = toFullPath('.')
  if (typedIn === root || !message.includes(root)) return undefined
  return `npm runs every command in ${root}, so relative paths start there. For a file in ${typedIn}, use its full path.`
}

/** Returns the name of the npm script that has started this process, if it is one of ours. */
function getOurScript(env: Environment): string | undefined {
  const script = env['npm_lifecycle_event']
  return env['npm_package_name'] === 'gossip-price' && script !== 'npx' ? script : undefined
}

/** Returns the command, followed by its subcommand if there is one. */
function findSelectedCommands(parent: Command, [name, ...rest]: readonly string[]): readonly Command[] {
  const command = parent.commands.find((candidate) => candidate.name() === name)
  return command === undefined ? [] : [command, ...findSelectedCommands(command, rest)]
}

function isSetInNpm(option: Option, env: Environment): boolean {
  if (option.long === '--verbose') return env['npm_config_loglevel'] === 'verbose'
  const value = env[`npm_config_${option.name().replaceAll('-', '_')}`] ?? ''
  return value !== '' && value !== 'false'
}
