import { type Result } from '../lib/result.ts'
import { getVersionChangeId } from '../protocol/members/network-version.ts'
import {
  type SignedVersion,
  type VersionChain,
  findContradiction,
  getElectors,
  isSettled,
} from '../protocol/members/version-chain.ts'
import type { Round } from '../protocol/statement.ts'

/**
 * Chooses between the chain of this node and a valid chain from a peer.
 *
 * An attempt that seemed to fail may have succeeded, so two chains can contain the same changes in versions that differ in
 * number and first round. The longer chain wins, and of equally long chains the one with the higher last number.
 *
 * @returns one of the two chains, or the reason why the offered chain is rejected
 */
export function chooseChain(known: VersionChain, offered: VersionChain, round: Round): Result<VersionChain> {
  if (!haveSameChanges(known, offered)) return { error: 'it contradicts a version that is complete here' }
  const [knownTip, offeredTip] = [known.at(-1), offered.at(-1)]
  if (offeredTip === undefined || offered.length < known.length) return known
  // Enough current members have signed a version on top of the offered chain.
  if (knownTip === undefined || offered.length > known.length) return offered
  if (offeredTip.version.number <= knownTip.version.number) return known

  // Former members keep their keys, and could sign their own removal again with a later first round. But one dishonest member
  // can also hide a complete version for weeks, and refusing the honest repeat would then split the network.
  const isLateRepeat = isSettled(known, round) || findContradiction(known, offered) !== undefined
  if (isLateRepeat && !isSignedByCurrentMembers(offeredTip)) {
    return { error: 'the last one repeats an old change, and too few current members have signed it' }
  }
  return offered
}

function haveSameChanges(one: VersionChain, other: VersionChain): boolean {
  return one.every(({ id, version }, index) => {
    const rival = other[index]
    return rival === undefined || rival.id === id || getVersionChangeId(rival.version) === getVersionChangeId(version)
  })
}

/**
 * Whether a version is signed by at least two, and at least a third, of the members that it keeps or adds. No quorum tolerates
 * that many dishonest members, so one of the signers is honest.
 */
function isSignedByCurrentMembers({ version, signatures }: SignedVersion): boolean {
  const members = getElectors(version)
  const signerCount = members.filter((member) => signatures.has(member)).length
  return signerCount >= Math.max(2, Math.ceil(members.length / 3))
}
