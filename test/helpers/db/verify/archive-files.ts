import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { serializeDayFile } from '../../../../src/protocol/days/day-files.ts'
import { type RoundContent, hashRoundLeaf, computeRoundPath } from '../../../../src/protocol/days/day-record.ts'
import type { ListedDay } from '../../../../src/protocol/days/verify-day.ts'
import { toHex } from '../../../../src/protocol/hex.ts'

export async function writeFiles(directory: string, files: ReadonlyMap<string, string | Buffer>): Promise<void> {
  for (const [path, content] of files) {
    await mkdir(dirname(join(directory, path)), { recursive: true })
    await writeFile(join(directory, path), content)
  }
}

/** Cuts a day file down to 16 rounds, and extends its Merkle path so that the hashes still lead to the signed record. */
export function keepSixteenRounds(text: string, pair: string): string {
  const { record, pairPath, rounds } = JSON.parse(text) as ListedDay
  const contents = rounds.map(({ round, ids }) => ({ pair, round, ids }))
  // Leaves are sorted by hash, so the 16 lowest form a subtree that is four levels high.
  const kept = contents.toSorted((a, b) => Buffer.compare(hashRoundLeaf(a), hashRoundLeaf(b))).slice(0, 16)
  const pathAbove = computeRoundPath(contents, kept[0] as RoundContent).slice(4)
  return serializeDayFile({
    record,
    pairPath: [...pathAbove.map(toHex), ...pairPath],
    rounds: rounds.filter(({ round }) => kept.some((content) => content.round === round)),
  })
}

export function reverseRounds(text: string): string {
  const file = JSON.parse(text) as ListedDay
  return serializeDayFile({ ...file, rounds: file.rounds.toReversed() })
}
