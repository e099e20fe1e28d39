import type { Result } from '../../lib/result.ts'
import { getVersionChangeId } from '../../protocol/members/network-version.ts'
import {
  type SignedVersion,
  type VersionChain,
  findContradiction,
  getElectors,
  isPastRepeatWindow,
} from '../../protocol/members/version-chain.ts'
import type { Round } from '../../protocol/statement.ts'

/**
 * Chooses between this node's chain of network versions and a valid chain that a peer offers.
 *
 * A version lists the network's members and settings. An attempt to agree on a version can succeed without all members noticing, and
 * they then sign the same change again, with a higher number and a later first round. That second version is called a *repeat*.
 *
 * The longer chain wins. If both chains are equally long, the one whose last version has the higher number wins.
 *
 * @returns one of the two chains, or the reason why the offered chain is rejected
 */
export function chooseChain(known: VersionChain, offered: VersionChain, round: Round): Result<VersionChain> {
  if (!haveSameChanges(known, offered)) return { error: 'it contradicts a version that is complete on this node' }

  const knownTip = known.at(-1)
  const offeredTip = offered.at(-1)
  if (offeredTip === undefined || offered.length < known.length) return known
  // A longer chain is always safe to adopt, because even if it contains a repeat, enough members have signed a version after it.
  if (knownTip === undefined || offered.length > known.length) return offered
  if (offeredTip.version.number <= knownTip.version.number) return known

  // A late repeat needs extra proof, because former members keep their keys and could postpone their removal by signing the change
  // again with a later first round. But it can't simply be rejected: one dishonest member can hide a fully signed version for weeks,
  // and rejecting the repeat that honest members have signed in the meantime would split the network.
  const isLateRepeat = isPastRepeatWindow(known, round) || findContradiction(known, offered) !== undefined
  if (isLateRepeat && !isSignedByCurrentMembers(offeredTip)) {
    return { error: 'the last version repeats an old change, and too few current members have signed it' }
  }
  return offered
}

/** Whether two chains contain the same changes, up to the length of the shorter chain. */
function haveSameChanges(chain: VersionChain, otherChain: VersionChain): boolean {
  return chain.every(({ id, version }, index) => {
    const rival = otherChain[index]
    if (rival === undefined || rival.id === id) return true
    return getVersionChangeId(rival.version) === getVersionChangeId(version)
  })
}

/**
 * Whether a version is signed by at least two, and at least a third, of the members that it lists as current. No quorum tolerates
 * that many dishonest members, so at least one of the signers is honest.
 */
function isSignedByCurrentMembers({ version, signatures }: SignedVersion): boolean {
  const members = getElectors(version)
  const signerCount = members.filter((member) => signatures.has(member)).length
  return signerCount >= Math.max(2, Math.ceil(members.length / 3))
}
