import { type RoundContent, computePairRoot, computePairRoots } from '../../../src/protocol/days/day-record.ts'
import { computeMerklePath } from '../../../src/protocol/days/merkle-tree.ts'

/** Computes the Merkle path from the root of a pair's subtree to the record's `prices`. */
export function computePairPath(rounds: readonly RoundContent[], pair: string): readonly Uint8Array[] {
  const pairRounds = rounds.filter((content) => content.pair === pair)
  return computeMerklePath(computePairRoots(rounds), computePairRoot(pairRounds))
}
