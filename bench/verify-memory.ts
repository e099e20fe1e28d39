import { appendFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { ROW_FORMAT, createListFormatter } from '../src/cli/commands/read/prices-formats.ts'
import { measureCommand } from './command-usage.ts'
import { SIGNERS, attest, createRecentDays } from './days-server.ts'
import type { Measurement } from './report.ts'
import type { Workbench } from './workbench.ts'

/** A file repeats the rows of these days. They have far more signatures than `verify` caches. */
const DAYS = 7
const SMALL_FILE_MB = 25
const LARGE_FILE_MB = 250
const MAX_MEMORY_RATIO = 1.5

/** Measures whether the memory of `gossip-price verify` grows with the size of a file that has one proof per line. */
export async function measureVerifyMemory(workbench: Workbench): Promise<Measurement[]> {
  const directory = workbench.createDirectoryPath()
  mkdirSync(directory)
  const lines = createLines()

  async function measurePeaks(sizeMb: number): Promise<number[]> {
    const file = join(directory, `${sizeMb}.json`)
    for (let bytes = 0; bytes < sizeMb * 1e6; bytes += lines.length) appendFileSync(file, lines)
    const args = ['verify', file, '--signers', SIGNERS.map(({ address }) => address).join()]
    const peaksMb: number[] = []
    for (const version of workbench.versions) peaksMb.push((await measureCommand(version, args)).peakMemoryMb)
    return peaksMb
  }

  const small = await measurePeaks(SMALL_FILE_MB)
  const large = await measurePeaks(LARGE_FILE_MB)
  const ratios = large.map((peakMb, index) => peakMb / (small[index] ?? Number.NaN))
  return [
    { name: `peak memory, ${SMALL_FILE_MB} MB`, unit: 'MB', values: small },
    { name: `peak memory, ${LARGE_FILE_MB} MB`, unit: 'MB', values: large },
    { name: 'large file to small file', unit: '', values: ratios, target: MAX_MEMORY_RATIO },
  ]
}

/** Returns what `gossip-price prices --json` would print. */
function createLines(): string {
  const rows = Array.from(createRecentDays(DAYS).statements.values(), (statement) => ({
    attestation: attest(statement, ...SIGNERS),
    excluded: false,
    lastSignedAtMs: statement.observedAt,
    createdAtMs: statement.observedAt,
  }))
  return createListFormatter(ROW_FORMAT, { json: true })(rows)
}
