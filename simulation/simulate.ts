import { randomBytes } from 'node:crypto'
import { availableParallelism } from 'node:os'
import process from 'node:process'
import { createProgressBar } from '../src/cli/output/progress-bar.ts'
import { supportsColor } from '../src/cli/output/terminal.ts'
import { runCommand } from './cli/command.ts'
import { runMembersCommand } from './cli/members-command.ts'
import { WorkerPool } from './worker-pool.ts'

const args = process.argv.slice(2)
const isMembers = args[0] === 'members'

process.exitCode = await (isMembers ? runMembersCommand : runCommand)(
  {
    write: (text) => process.stdout.write(text),
    writeError: (text) => process.stderr.write(text),
    createProgressBar: () => createProgressBar(process.stderr, { lines: true }),
    colour: supportsColor(process.stdout),
    nowMs: () => performance.now(),
    generateSeed: () => randomBytes(4).readUInt32BE(),
    cores: availableParallelism(),
    startWorkers: (count) => new WorkerPool(count),
  },
  isMembers ? args.slice(1) : args,
)
