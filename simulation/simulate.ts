// The entry point of `npm run simulate`. docs/contributing/simulator.md describes the simulator.

import { randomBytes } from 'node:crypto'
import { availableParallelism } from 'node:os'
import process from 'node:process'
import { createProgressBar } from '../src/cli/output/progress-bar.ts'
import { supportsColor } from '../src/cli/output/terminal.ts'
import { type CommandComponents, runCommand } from './cli/command.ts'
import { runLiarCommand } from './cli/liar-command.ts'
import { runMembersCommand } from './cli/members-command.ts'
import { WorkerPool } from './worker-pool.ts'

const components: CommandComponents = {
  write: (text) => process.stdout.write(text),
  writeError: (text) => process.stderr.write(text),
  createProgressBar: () => createProgressBar(process.stderr, { logIfNotTerminal: true }),
  useColor: supportsColor(process.stdout),
  nowMs: () => performance.now(),
  generateSeed: () => randomBytes(4).readUInt32BE(),
  cores: availableParallelism(),
  startWorkers: (count) => new WorkerPool(count),
}

const args = process.argv.slice(2)
if (args[0] === 'members') process.exitCode = await runMembersCommand(components, args.slice(1))
else if (args[0] === 'liar') process.exitCode = await runLiarCommand(components, args.slice(1))
else process.exitCode = await runCommand(components, args)
