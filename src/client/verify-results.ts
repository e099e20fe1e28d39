import { groupBy } from '../lib/group-by.ts'
import { createBrowserTimeSlice } from '../lib/time-slices.ts'
import { findMedianStatement } from './median.ts'
import type { NodeResult } from './node-result.ts'
import { type ListedStatement, validateSignatures } from './verify-statement.ts'

/** A statement (a signed price), and the result of the node that listed it. */
interface Listing {
  readonly result: NodeResult
  readonly listed: ListedStatement
}

/**
 * Verifies the signatures that can affect a price, and removes invalid statements from the results.
 *
 * If all nodes list the same statements for a round, only the median is verified. This is safe: if any node is honest,
 * the other statements are valid too, and if none is, the nodes could just as well have omitted statements.
 *
 * @param onProgress - called with the fraction of the rounds that has been verified
 */
export async function verifySignatures(
  results: readonly NodeResult[],
  signal: AbortSignal | undefined,
  onProgress: ((fraction: number) => void) | undefined,
): Promise<void> {
  const allListings = results.flatMap((result) =>
    Array.from(result.statements.values(), (listed) => ({ result, listed })),
  )
  const newestFirst = [...groupBy(allListings, ({ listed }) => listed.round)].toSorted(([a], [b]) => b - a)
  // Each node's newest round is verified in full, because any one statement can prove that the node has reached that
  // round. This set contains the nodes for which that is done.
  const newestRoundVerified = new Set<NodeResult>()
  const yieldToEventLoop = createBrowserTimeSlice()

  for (const [index, [round, listings]] of newestFirst.entries()) {
    if (signal?.aborted === true) return

    // A node that has covered this round takes part in the comparison even if it lists nothing for the round.
    const participants = results.filter(
      (result) => result.completeFrom <= round || listings.some((listing) => listing.result === result),
    )
    const isMedianEnough =
      participants.every((result) => newestRoundVerified.has(result)) && isUnanimous(participants, listings)
    const isVerified = isMedianEnough && verifyMedian(listings)
    if (!isVerified) {
      for (const listing of listings) {
        const isValid = verifyOrRemove(listing)
        if (isValid) newestRoundVerified.add(listing.result)
      }
    }

    onProgress?.((index + 1) / newestFirst.length)
    await yieldToEventLoop()
  }
}

/** Checks whether all of the nodes list the same statements with the same flags. */
function isUnanimous(participants: readonly NodeResult[], listings: readonly Listing[]): boolean {
  const distinctLists = new Set<string>()
  for (const participant of participants) {
    const keys = listings
      .filter(({ result }) => result === participant)
      .map(({ listed }) => `${listed.id} ${listed.disputed} ${listed.provisional}`)
    distinctLists.add(keys.toSorted().join())
  }
  return distinctLists.size === 1
}

/** Returns true if the round has a median with valid signatures. */
function verifyMedian(listings: readonly Listing[]): boolean {
  const median = findMedianStatement(listings.map(({ listed }) => listed))
  const medianListing = listings.find(({ listed }) => listed === median)
  return medianListing !== undefined && verifyOrRemove(medianListing)
}

/** Returns true if the statement's signatures are valid. Otherwise removes the statement and records the problem. */
function verifyOrRemove({ result, listed }: Listing): boolean {
  const invalid = validateSignatures(listed)
  if (invalid === undefined) return true

  result.statements.delete(listed.id)
  result.problem = { node: result.node, code: 'invalid', message: invalid.error }
  result.completeFrom = Math.max(result.completeFrom, listed.round + 1)
  return false
}
