// The entry point of `npm run simulate:without -- NAME [options]`. It removes all checks whose names contain NAME together, and then
// runs `npm run simulate -- liar` with the options.

import { randomBytes } from 'node:crypto'
import process from 'node:process'
import { createProgressBar } from '../../src/cli/output/progress-bar.ts'
import { installCheckSwitches } from './check-switches.ts'
import { selectChecks } from './removable-checks.ts'

const [name, ...liarArgs] = process.argv.slice(2)
if (name === undefined) throw new Error('specify the checks to remove: npm run simulate:without -- NAME [options]')

const switches = installCheckSwitches()
switches.removed = selectChecks([name])
const { runLiarCommand } = await import('../cli/liar-command.ts')

for (const check of switches.removed) console.log(`removed: ${check.name}`)
console.log(`to repeat a seed, replace "simulate -- liar" with "simulate:without -- '${name}'" in the commands below`)
const components = {
  write: (text: string) => process.stdout.write(text),
  writeError: (text: string) => process.stderr.write(text),
  createProgressBar: () => createProgressBar(process.stderr, { logIfNotTerminal: true }),
  generateSeed: () => randomBytes(4).readUInt32BE(),
}
process.exitCode = await runLiarCommand(components, liarArgs)
