import { readBytes } from '../lib/files.ts'
import { EXIT } from '../node/process.ts'
import { type ComparedTables, compareTables } from '../payments/compare-tables.ts'
import { TableError } from '../payments/table.ts'
import type { FileVerdict } from '../protocol/proofs/judge-file.ts'
import { CommandError } from './failure.ts'

/**
 * Compares the tables of `gossip-price value` with the file that proves their prices. The exit code is 1 if they differ.
 *
 * @returns undefined when the prices of the file do not count
 * @throws {CommandError} when they do not belong together
 */
export async function verifyTables(
  names: readonly string[],
  verdict: FileVerdict,
): Promise<ComparedTables | undefined> {
  if (verdict.fault !== undefined) return undefined
  if (verdict.kind !== 'moments') throw new CommandError('--table needs a proof of gossip-price value')
  try {
    const files = names.map((name) => ({ name, bytes: readBytes(name) }))
    const compared = await compareTables(files, verdict.list)
    if (!compared.isRight) process.exitCode = EXIT.failed
    return compared
  } catch (cause) {
    throw cause instanceof TableError ? new CommandError(cause.message, { cause }) : cause
  }
}

/** A line for each row that is not right, and a summary. */
export function describeTables({ rows, sentence }: ComparedTables): readonly string[] {
  const wrong = rows.filter(({ state }) => state !== 'right')
  return [sentence, ...wrong.map(({ state, place, text }) => `  ${state.toUpperCase()}: ${place}: ${text}`)]
}
