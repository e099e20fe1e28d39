import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { describe, it } from 'node:test'
import type { Command } from 'commander'
import { createProgram } from '../../../../src/cli/program.ts'
import { memoize } from '../../../../src/lib/memoize.ts'
import { parseCli } from '../../../helpers/cli/parse-cli.ts'

/** Values for the shell variables in examples. */
const VARIABLES = { FINGERPRINT: `0x${'ab'.repeat(32)}`, FEED: `0x${'ab'.repeat(20)}`, NAME: 'name' }

function withDescendants(command: Command): readonly Command[] {
  const visible = command.createHelp().visibleCommands(command)
  return [command, ...command.commands.filter((child) => visible.includes(child)).flatMap(withDescendants)]
}

function getPath(command: Command): readonly string[] {
  return command.parent === null ? [] : [...getPath(command.parent), command.name()]
}

const readHelp = memoize((command: Command) => parseCli([...getPath(command), '--help'].join(' ')))

/** The arguments of each example in a help text, as a shell splits them. Pipes and redirections are dropped. */
function parseExamples(help: string): readonly (readonly string[])[] {
  const [, block = ''] = /^Examples:\n((?: {2}.*\n?)+)/m.exec(help) ?? []
  const calls = block.replaceAll('\\\n', '').matchAll(/gossip-price ([^|<>;)\n]*)/g)
  return Array.from(calls, ([, args]) => {
    const words = execFileSync('/bin/sh', ['-c', `printf '%s\\n' ${args}`], { encoding: 'utf8', env: VARIABLES })
    return words.trimEnd().split('\n')
  })
}

const commands = withDescendants(await createProgram())

describe('--help', () => {
  it('lists every command under a heading, on one line', async () => {
    const help = await parseCli('--help')
    assert.doesNotMatch(help, /^Commands:/m)
    assert.match(help, /^Run nodes:\n {2}cluster /m)
    assert.ok(help.indexOf('\n  status ') < help.indexOf('\n  resync '))
    for (const command of commands.slice(1)) {
      const summary = command.description()
      assert.match(summary, /^[A-Z].*[^.]$/)
      const listing = await readHelp(command.parent as Command)
      assert.ok(listing.includes(`  ${summary}\n`), `the summary of ${command.name()} fits on one line`)
    }
  })

  it('has examples for every command, and the parser accepts them', async () => {
    for (const command of commands) {
      const examples = parseExamples(await readHelp(command))
      assert.ok(examples.length > 0, `${getPath(command).join(' ')} has examples`)
      for (const args of examples) {
        const program = await createProgram(args)
        for (const subcommand of withDescendants(program)) {
          subcommand.exitOverride()
          if (subcommand !== program) subcommand.action(() => undefined)
        }
        assert.doesNotThrow(() => program.parse([...args], { from: 'user' }), args.join(' '))
      }
    }
  })

  it('lists the exit codes of commands that scripts and services depend on', async () => {
    const names = ['cluster', 'node', 'join', 'network create', 'push', 'health', 'status', 'why', 'verify', 'value']
    for (const name of [...names, 'publish', 'resync', 'evidence check', 'config print']) {
      assert.match(await parseCli(`${name} --help`), /^Exit codes:\n {2}0 +\S/m, name)
    }
  })

  it('fits into 80 columns', async () => {
    for (const command of commands) {
      const tooLong = (await readHelp(command)).split('\n').filter((line) => line.length > 80)
      // The path of the manual depends on the machine.
      assert.deepEqual(
        tooLong.filter((line) => !line.endsWith('docs')),
        [],
      )
    }
  })
})
