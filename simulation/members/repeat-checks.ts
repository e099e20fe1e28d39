// The guarantees about repeats from docs/dishonest-members.md. They are written out here, and don't use the node's own rule, so that a
// mistake in that rule can't hide itself.

import { haveSameChanges } from '../../src/agreements/members/chain-choice.ts'
import { DAY_MS } from '../../src/lib/time.ts'
import type { Address } from '../../src/protocol/address.ts'
import {
  type SignedVersion,
  type VersionChain,
  createSettingsByRound,
  getElectors,
  getLastVersionNumber,
} from '../../src/protocol/members/version-chain.ts'
import { type Round, getRoundAt } from '../../src/protocol/statement.ts'

export const WEEK_MS = 7 * DAY_MS
/** Long enough for every version that has been signed to have begun more than a week ago. */
export const LONG_PAUSE_MS = 8 * DAY_MS

/** Whether two honest nodes may keep these different chains, because one ends in a repeat that too few current members have signed. */
export function isAllowedDisagreement(chain: VersionChain, otherChain: VersionChain, nowMs: number): boolean {
  if (chain.length !== otherChain.length || !haveSameChanges(chain, otherChain)) return false
  if (getLastVersionNumber(chain) === getLastVersionNumber(otherChain)) return false

  const tips = [chain.at(-1), otherChain.at(-1)] as SignedVersion[]
  const [repeat] = tips.toSorted((a, b) => b.version.number - a.version.number) as [SignedVersion]
  const { minimum, interval } = repeat.version
  const members = getElectors(repeat.version)
  const signerCount = members.filter((member) => repeat.signatures.has(member)).length

  const couldApproveChange = signerCount >= minimum && 2 * signerCount > members.length
  const areBothOld = tips.every(({ version }) => version.firstRound < getRoundAt(nowMs - WEEK_MS, interval))
  const hasThird = signerCount >= 2 && 3 * signerCount >= members.length
  return !couldApproveChange && !(areBothOld && hasThird)
}

/** Whether all chains are the same, apart from the disagreement that {@link isAllowedDisagreement} describes. */
export function agreeAsRequired(chains: readonly VersionChain[], nowMs: number): boolean {
  return chains.every((chain) =>
    chains.every((other) => chain.at(-1)?.id === other.at(-1)?.id || isAllowedDisagreement(chain, other, nowMs)),
  )
}

/** Returns a round, `fromRound` or later, in which a node with this chain would accept a price that only these keys have signed. */
export function findRoundWithQuorum(
  chain: VersionChain,
  keys: readonly Address[],
  fromRound: Round,
): Round | undefined {
  const settings = createSettingsByRound({ chain: () => chain })
  // The signers and the quorum only change in the first round of a version.
  const laterStarts = chain.map(({ version }) => version.firstRound).filter((round) => round > fromRound)
  return [fromRound, ...laterStarts].find((round) => {
    const countedKeys = keys.filter((key) => settings.signers.allows(key, round))
    return countedKeys.length >= settings.at(round).minimumSigners
  })
}
