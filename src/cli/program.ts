import { join } from 'node:path'
import { Command } from 'commander'
import { expandHome } from '../config/home-path.ts'
import { stripInvisible } from '../lib/text.ts'
import { EXIT_CODES } from '../node/stop-signals.ts'
import { PACKAGE_DIRECTORY, VERSION } from '../version.ts'
import { COMMAND_GROUPS } from './command-groups.ts'
import { CommandError, formatError, getExitCode } from './errors.ts'
import { createHelpFormatter } from './output/help.ts'

const HELP = `
Run "gossip-price COMMAND --help" to see the options and examples of a command.

Examples:
  gossip-price cluster --simulate --interval 10
  gossip-price prices
  gossip-price verify

Exit codes:
  0   Success.
  1   The command failed, or a check found a problem.
  2   verify could not complete its check.
  78  The configuration is invalid. Retrying won't help until you fix it.

The manual is in ${join(PACKAGE_DIRECTORY, 'docs')}`

/**
 * Runs the command in `argv`. Errors end the process with a message and an exit code other than 0.
 *
 * @param argv - as `process.argv`: the interpreter and the script come first
 */
export async function run(argv: readonly string[]): Promise<void> {
  // A full disk must not look like a false row.
  watchOutput(argv[2] === 'verify' ? EXIT_CODES.notVerified : EXIT_CODES.failed)
  process.on('uncaughtException', failAndExit)
  process.on('unhandledRejection', failAndExit)
  try {
    const program = await createProgram(argv.slice(2))
    await program.parseAsync(expandPaths(argv))
  } catch (error) {
    fail(error)
  }
}

/**
 * Builds the command line parser.
 *
 * @param words - Only the commands that occur among these words are loaded. The others are just listed, which keeps startup
 *   fast. By default, all commands are loaded.
 */
export async function createProgram(words?: readonly string[]): Promise<Command> {
  const program = new Command('gossip-price')
    .description('Runs a libp2p network of nodes that fetch prices, sign them together and store them in Postgres.')
    .version(VERSION, '-V, --version', 'print the version number')
    .helpOption('-h, --help', 'show this help')
    .configureHelp({ subcommandTerm: (command) => command.name() })
    .showHelpAfterError('(see --help)')
    .addHelpText('after', createHelpFormatter(HELP))
  for (const [heading, commands] of Object.entries(COMMAND_GROUPS)) {
    program.commandsGroup(heading)
    for (const [name, [summary, load]] of Object.entries(commands)) {
      const command = program.command(name).description(summary)
      if (words?.includes(name) === false) continue
      const module = await load()
      command.addHelpText('after', createHelpFormatter(module.HELP))
      module.register(command)
    }
  }
  return program.helpCommand('help [command]', 'Show help for a command')
}

/** Shells replace `~` at the beginning of a word only, not in `--data-dir=~/prices`. */
function expandPaths(argv: readonly string[]): readonly string[] {
  return argv.map((argument) => {
    const [, before = '', path = ''] = /^((?:--[\w-]+=)?@?)(.*)$/s.exec(stripInvisible(argument)) ?? []
    return `${before}${expandHome(path)}`
  })
}

/**
 * Ends with `exitCode` when output cannot be written, since half of a listing must not look like all of it. A reader that
 * stops reading (`| head`) is not an error, and no reason to end a node.
 */
function watchOutput(exitCode: number): void {
  let isReported = false
  process.stderr.on('error', () => undefined)
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE' || isReported) return
    isReported = true
    process.exitCode ??= exitCode
    const failure = new CommandError(`the output cannot be written: ${error.message}`, { cause: error })
    process.stderr.write(formatError(failure, { stack: false }))
  })
}

function fail(error: unknown): void {
  process.stderr.write(formatError(error, { stack: process.env['GP_LOGLEVEL'] === 'debug' }))
  process.exitCode = getExitCode(error)
}

function failAndExit(error: unknown): void {
  fail(error)
  process.exit()
}
