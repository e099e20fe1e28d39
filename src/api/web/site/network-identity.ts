import type { Network } from './api-types.ts'

/**
 * Whether two descriptions can be of the same network. Its fingerprint can't tell, because that also changes with the
 * members and settings, and goes back and forth if a load balancer asks nodes that differ.
 */
export function mayBeSameNetwork(previous: Network, current: Network): boolean {
  const hasSameRounds = previous.constants?.intervalMs === current.constants?.intervalMs
  if (previous.network !== current.network || !hasSameRounds) return false
  if (previous.signers === null || current.signers === null) return previous.signers === current.signers
  const addresses = new Set(previous.signers.map(getAddress))
  return current.signers.some((entry) => addresses.has(getAddress(entry)))
}

/** An entry may end with a range of rounds. */
function getAddress(signerEntry: string): string {
  return signerEntry.replace(/@.*/, '')
}
