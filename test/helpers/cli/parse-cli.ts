import type { Command } from 'commander'
import { createProgram } from '../../../src/cli/program.ts'

/** Returns the parser's output for arguments that run no command: help or an error. */
export async function parseCli(args: string): Promise<string> {
  let text = ''
  const write = (part: string): void => void (text += part)
  const prepare = (command: Command): void => {
    command.exitOverride().configureOutput({ writeOut: write, writeErr: write })
    command.commands.forEach(prepare)
  }
  const program = await createProgram()
  prepare(program)
  try {
    program.parse(['node', 'gossip-price', ...args.split(' ')])
  } catch {
    // Instead of exiting the process.
  }
  return text
}
