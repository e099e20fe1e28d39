import { OBSERVED_AT, testSigners } from '../test/helpers/protocol/statements.ts'
import { runCommand } from './node-process.ts'
import type { Measurement } from './report.ts'
import { insertSignedRows } from './signed-rows.ts'
import type { Workbench } from './workbench.ts'

const ROUNDS = 5_000
const SIGNERS = testSigners(3)
const ROWS = ROUNDS * SIGNERS.length

/** Measures how fast `gossip-price verify` checks rows. */
export async function measureVerify(workbench: Workbench): Promise<Measurement[]> {
  const values: number[] = []
  for (const version of workbench.versions) {
    const url = await workbench.createDatabase(version)
    await insertSignedRows(url, { signers: SIGNERS, rounds: ROUNDS, untilMs: OBSERVED_AT })
    const args = ['verify', '--database', url, '--signers', SIGNERS.map(({ address }) => address).join()]
    // No row is from the year 2100, so this run verifies nothing, and measures only the cost of starting the command.
    const startupCpuMs = await runCommand(version, [...args, '--from', '2100-01-01'])
    const totalCpuMs = await runCommand(version, args)
    values.push((ROWS * 1_000) / (totalCpuMs - startupCpuMs))
  }
  const note = `${ROWS} rows with ${SIGNERS.length} signatures each; excludes startup`
  return [{ name: 'rows verified per CPU second', unit: '', values, target: 2_500, atLeast: true, note }]
}
