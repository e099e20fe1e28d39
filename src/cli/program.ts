import { Command } from 'commander'
import { expandHome } from '../config/home-path.ts'
import { withoutInvisible } from '../lib/text.ts'
import { EXIT } from '../node/process.ts'
import { VERSION } from '../version.ts'
import { CommandError, describeFailure, exitCodeOf } from './failure.ts'
import { helpText } from './flags.ts'

interface CommandModule {
  /** The text below its options: see {@link helpText}. */
  readonly HELP?: string
  readonly register: (command: Command) => void
}

/** What each command does, and its module. */
const COMMANDS: Readonly<Record<string, readonly [description: string, load: () => Promise<CommandModule>]>> = {
  cluster: ['run a network on this machine, with nothing installed but Node', () => import('./cluster.ts')],
  node: [
    'run one node, of the network that it has joined or that GP_* variables describe (gossip-price config table lists them)',
    () => import('./node.ts'),
  ],
  network: ['create a network, invite others, and change its settings', () => import('./network.ts')],
  join: ['join a network by an invitation, and ask to become a member', () => import('./join.ts')],
  members: ['show the members of the network, who asks to join, and proposed changes', () => import('./members.ts')],
  prices: ['print the price of each round, newest first', () => import('./prices.ts')],
  resync: ["restore this node's database from the committed history of other nodes", () => import('./resync.ts')],
  status: ['show the state of the network; on a terminal it is updated until q or Ctrl-C', () => import('./status.ts')],
  why: ['explain why a price is in the table, or is not: who signed, who did not, and why', () => import('./why.ts')],
  value: ['find the value of each payment in a file, with proof', () => import('./value.ts')],
  verify: [
    'verify every row of the table again, or prices in files; exit code 1 when one is false',
    () => import('./verify.ts'),
  ],
  prove: ['print a proof of one price that any Ethereum library can verify', () => import('./prove.ts')],
  'check-page': ['write a web page on which anybody can check files with prices', () => import('./check-page.ts')],
  publish: ['write the signed days of a network as files, which any web server can have', () => import('./publish.ts')],
  deploy: ['deploy a price feed of a network on a blockchain', () => import('./deploy.ts')],
  push: ['keep price feeds on a blockchain up to date', () => import('./push.ts')],
  psql: ['open a database shell', () => import('./psql.ts')],
  keys: ['generate, show, import and export signing keys', () => import('./keys.ts')],
  evidence: [
    'list, print and check proofs that a signer signed two prices for one round',
    () => import('./evidence.ts'),
  ],
  config: ['show the configuration and all variables', () => import('./config.ts')],
  migrate: [
    'create or update the tables of a database; safe to run several times at once',
    () => import('./migrate.ts'),
  ],
  version: ['print the version, and the commit if it is known', () => import('./version.ts')],
  health: ['check whether a node is ready; exit code 1 and the reasons if it is not', () => import('./health.ts')],
  'simulate-prices': [
    'serve simulated prices over HTTP, in the formats of all exchanges',
    () => import('./simulate-prices.ts'),
  ],
}

/**
 * Runs the command in `argv`. Errors end the process with a message and an exit code other than 0.
 *
 * @param argv - as `process.argv`: the interpreter and the script come first
 */
export async function run(argv: readonly string[]): Promise<void> {
  // A full disk must not look like a false row.
  watchOutput(argv[2] === 'verify' ? EXIT.notVerified : EXIT.failed)
  process.on('uncaughtException', failAndExit)
  process.on('unhandledRejection', failAndExit)
  try {
    // The command, or `help` and the command.
    const program = await createProgram(argv.slice(2, 4))
    await program.parseAsync(expandPaths(argv))
  } catch (error) {
    fail(error)
  }
}

/** The command line. @param names - the commands to load; others are only listed, so that help is quick. @default all */
export async function createProgram(names: readonly string[] = Object.keys(COMMANDS)): Promise<Command> {
  const program = new Command('gossip-price')
    .description('A libp2p gossip network of price-signing nodes.')
    .version(VERSION)
    .showHelpAfterError('(see --help)')
  for (const [name, [description, load]] of Object.entries(COMMANDS)) {
    const command = program.command(name).description(description)
    if (!names.includes(name)) continue
    const { HELP, register } = await load()
    if (HELP !== undefined) command.addHelpText('after', helpText(HELP))
    register(command)
  }
  return program
}

/** Shells replace `~` at the beginning of a word only, not in `--data-dir=~/prices`. */
function expandPaths(argv: readonly string[]): readonly string[] {
  return argv.map((argument) => {
    const [, before = '', path = ''] = /^((?:--[\w-]+=)?@?)(.*)$/s.exec(withoutInvisible(argument)) ?? []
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
    process.stderr.write(describeFailure(failure, { stack: false }))
  })
}

function fail(error: unknown): void {
  process.stderr.write(describeFailure(error, { stack: process.env['GP_LOGLEVEL'] === 'debug' }))
  process.exitCode = exitCodeOf(error)
}

function failAndExit(error: unknown): void {
  fail(error)
  process.exit()
}
