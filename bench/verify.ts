import { OBSERVED_AT, testSigners } from '../test/helpers/protocol/statements.ts'
import { runCommand } from './node-process.ts'
import type { Measurement } from './report.ts'
import { insertSignedRows } from './signed-rows.ts'
import type { Workbench } from './workbench.ts'

const ROUNDS = 5_000
const SIGNERS = testSigners(3)

/** Measures how fast `gossip-price verify` checks rows. */
export async function measureVerify(workbench: Workbench): Promise<Measurement[]> {
  const values: number[] = []
  for (const version of workbench.versions) {
    const url = await workbench.createDatabase(version)
    await insertSignedRows(url, { signers: SIGNERS, rounds: ROUNDS, untilMs: OBSERVED_AT })
    const verify = ['verify', '--database', url]
    const startMs = await runCommand(version, [...verify, '--from', '2100-01-01'])
    const totalMs = await runCommand(version, verify)
    values.push((ROUNDS * SIGNERS.length * 1_000) / (totalMs - startMs))
  }
  const note = `${ROUNDS * SIGNERS.length} rows with ${SIGNERS.length} signatures each; without the start of the command`
  return [{ name: 'rows verified in a CPU second', unit: '', values, target: 2_500, atLeast: true, note }]
}
