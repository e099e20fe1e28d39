// The entry point of `npm run simulate:sensitivity [-- NAME...]`, which measures how many bugs the liar would find. It removes
// one check at a time, and reports the first seed that then violates an invariant. Arguments select the checks whose names
// contain them.

import process from 'node:process'
import { installCheckSwitches } from './check-switches.ts'
import { type RemovableCheck, selectChecks } from './removable-checks.ts'

const SEED_COUNT = 200

const checks = selectChecks(process.argv.slice(2))
const switches = installCheckSwitches()
const { simulateLiar } = await import('../liar/liar-simulation.ts')

/** The number of seeds in which each check was triggered, for the checks whose removal has not been noticed yet. */
const triggerCounts = new Map(checks.map((check) => [check, 0]))

for (let seed = 1; seed <= SEED_COUNT && triggerCounts.size > 0; seed++) {
  // A run is deterministic, so it can't change if a check is removed that it never triggers.
  const triggered = await findTriggeredChecks(seed)
  for (const [check, count] of triggerCounts) {
    if (!triggered.has(check)) continue
    triggerCounts.set(check, count + 1)
    switches.removed = [check]
    const { violation } = await simulateLiar(seed)
    if (violation === undefined) continue

    console.log(`noticed  ${check.name}: seed ${seed}, ${violation.code}: ${violation.message}`)
    triggerCounts.delete(check)
  }
  if (seed % 10 === 0) console.error(`${seed} of ${SEED_COUNT} seeds done`)
}

for (const [{ name }, count] of triggerCounts) console.log(`missed   ${name}: triggered in ${count} seeds`)
console.log(
  `${checks.length - triggerCounts.size} of ${checks.length} removals were noticed within ${SEED_COUNT} seeds`,
)

/** Runs a seed with all checks in place. */
async function findTriggeredChecks(seed: number): Promise<ReadonlySet<RemovableCheck>> {
  switches.removed = []
  switches.triggered.clear()
  const { violation } = await simulateLiar(seed)
  if (violation !== undefined) throw new Error(`seed ${seed} fails even with all checks in place`, { cause: violation })
  return new Set(switches.triggered)
}
