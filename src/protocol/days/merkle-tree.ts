/**
 * Merkle trees that contracts can verify with OpenZeppelin's `MerkleProof`. Leaves are hashed twice and sorted. The two children
 * of a node are also sorted before they are hashed, so a path doesn't need to specify left or right.
 */
import { InvalidDataError } from '../../lib/errors.ts'
import { memoize } from '../../lib/memoize.ts'
import type { YieldIfDue } from '../../lib/time-slices.ts'
import { equalBytes } from '../hex.ts'
import { keccak256 } from '../keccak.ts'

const HASH_BYTES = 32

// These buffers are reused for speed. V8 allocates small arrays on its own heap, and must move each one out of that heap before
// it can be hashed. Allocating a new array for each hash would therefore add about 50% to the time.
const leafBuffer = new Uint8Array(HASH_BYTES)
const pairBuffer = new Uint8Array(2 * HASH_BYTES)

/** Computes the leaf for an ABI-encoded value. */
export function hashLeaf(encodedValue: Uint8Array): Uint8Array {
  leafBuffer.set(keccak256(encodedValue))
  return keccak256(leafBuffer)
}

/** Computes the root of one or more leaves. Their order doesn't matter. */
export function computeMerkleRoot(leaves: readonly Uint8Array[]): Uint8Array {
  return buildTree(leaves).at(-1) as Uint8Array
}

/** Like {@link computeMerkleRoot}, but lets other tasks run in between. */
export async function computeMerkleRootInSlices(
  leaves: readonly Uint8Array[],
  yieldIfDue: YieldIfDue,
): Promise<Uint8Array> {
  const nodes = leaves.toSorted(compareHashes)
  for (let pairIndex = 0; pairIndex < leaves.length - 1; pairIndex++) {
    await yieldIfDue()
    appendParent(nodes, pairIndex)
  }
  return nodes.at(-1) as Uint8Array
}

/**
 * Computes the Merkle path of a leaf: the sibling hashes that {@link computeRootFromPath} needs to get from it to the root.
 *
 * @throws {InvalidDataError} if `leaf` is not one of `leaves`
 */
export function computeMerklePath(leaves: readonly Uint8Array[], leaf: Uint8Array): readonly Uint8Array[] {
  const nodes = buildTreeCached(leaves)
  let index = nodes.findIndex((node) => equalBytes(node, leaf))
  if (index === -1 || index >= leaves.length) throw new InvalidDataError('the tree does not contain this hash')

  const path: Uint8Array[] = []
  const rootIndex = nodes.length - 1
  while (index < rootIndex) {
    // Siblings have the indexes 2n and 2n + 1. Their parent is the n-th node after the leaves.
    const siblingIndex = index ^ 1
    path.push(nodes[siblingIndex] as Uint8Array)
    index = leaves.length + (index >> 1)
  }
  return path
}

/** Follows a Merkle path from a leaf, and returns the root that it leads to. */
export function computeRootFromPath(leaf: Uint8Array, path: readonly Uint8Array[]): Uint8Array {
  return path.reduce(hashPair, leaf)
}

/**
 * Returns all nodes of a tree in one array, which starts with the sorted leaves. The nodes are then paired up from the front, and
 * the parent of each pair is appended, until only one node has no parent. That last node is the root.
 */
function buildTree(leaves: readonly Uint8Array[]): readonly Uint8Array[] {
  const nodes = leaves.toSorted(compareHashes)
  for (let pairIndex = 0; pairIndex < leaves.length - 1; pairIndex++) appendParent(nodes, pairIndex)
  return nodes
}

function appendParent(nodes: Uint8Array[], pairIndex: number): void {
  nodes.push(hashPair(nodes[2 * pairIndex] as Uint8Array, nodes[2 * pairIndex + 1] as Uint8Array))
}

/**
 * Only {@link computeMerklePath} caches trees. Most trees are built just once, to get their root, and caching those would be
 * wasteful because V8 is slow to free a `WeakMap`'s values.
 */
const buildTreeCached = /* @__PURE__ */ memoize(buildTree)

function hashPair(a: Uint8Array, b: Uint8Array): Uint8Array {
  if (compareHashes(a, b) < 0) {
    pairBuffer.set(a)
    pairBuffer.set(b, HASH_BYTES)
  } else {
    pairBuffer.set(b)
    pairBuffer.set(a, HASH_BYTES)
  }
  return keccak256(pairBuffer)
}

function compareHashes(a: Uint8Array, b: Uint8Array): number {
  for (let index = 0; index < HASH_BYTES; index++) {
    const difference = (a[index] ?? 0) - (b[index] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}
