import { InvalidDataError } from '../../lib/errors.ts'
import { memoize } from '../../lib/memoize.ts'
import { equalBytes } from '../hex.ts'
import { keccak256 } from '../keccak.ts'

/**
 * Merkle trees as `MerkleProof` of OpenZeppelin verifies them in contracts: leaves are hashed twice and in ascending order,
 * and so are the two hashes below each node.
 */

/** @param value - ABI-encoded */
export function hashLeaf(value: Uint8Array): Uint8Array {
  // V8 would have to move a new array to a buffer of its own first, which takes half as long as a hash.
  leaf.set(keccak256(value))
  return keccak256(leaf)
}

const leaf = new Uint8Array(32)

/** The root over some hashes, in any order; at least one. */
export function computeMerkleRoot(hashes: readonly Uint8Array[]): Uint8Array {
  return buildTree(hashes).at(-1) as Uint8Array
}

/**
 * The hashes that lead from one of these hashes to their root: see {@link computeRootFromPath}.
 *
 * @throws {InvalidDataError} when it is none of them
 */
export function computeMerklePath(hashes: readonly Uint8Array[], from: Uint8Array): readonly Uint8Array[] {
  const nodes = buildTreeCached(hashes)
  const path: Uint8Array[] = []
  let index = nodes.findIndex((node) => equalBytes(node, from))
  if (index === -1 || index >= hashes.length) throw new InvalidDataError('the tree does not contain this hash')
  for (; index < nodes.length - 1; index = hashes.length + (index >> 1)) path.push(nodes[index ^ 1] as Uint8Array)
  return path
}

/** The root of a tree that contains a hash. */
export function computeRootFromPath(hash: Uint8Array, path: readonly Uint8Array[]): Uint8Array {
  return path.reduce(hashPair, hash)
}

/** First the given hashes, then the hash of each two in turn, until one is left: the root. */
function buildTree(hashes: readonly Uint8Array[]): readonly Uint8Array[] {
  const nodes = hashes.toSorted(compareHashes)
  for (let index = 0; index < nodes.length - 1; index += 2) {
    nodes.push(hashPair(nodes[index] as Uint8Array, nodes[index + 1] as Uint8Array))
  }
  return nodes
}

/** Only for paths: V8 frees the values of a `WeakMap` late, and most trees are needed once, for their root. */
const buildTreeCached = /* @__PURE__ */ memoize(buildTree)

function hashPair(a: Uint8Array, b: Uint8Array): Uint8Array {
  const isAscending = compareHashes(a, b) < 0
  joined.set(isAscending ? a : b)
  joined.set(isAscending ? b : a, 32)
  return keccak256(joined)
}

const joined = new Uint8Array(64)

function compareHashes(a: Uint8Array, b: Uint8Array): number {
  for (let index = 0; index < 32; index++) {
    const difference = (a[index] ?? 0) - (b[index] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}
