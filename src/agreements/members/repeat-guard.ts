// Keeps former members from invalidating stored prices by moving the start of a change to the network.
//
// Members can sign the same change twice, with different first rounds (*starts*). The second version is a *repeat*. If
// a node switches to it, other members or settings apply to the rounds between the two starts, so the prices of those
// rounds can become invalid.
//
// A genuine repeat does no such harm, because an honest member that has signed both versions signs no price between
// their starts (see signed-starts.ts). If the database has such prices from more of these members than can be
// dishonest, the repeat may have been forged with old keys, and the node refuses it.

import type { RoundRange } from '../../core/consensus/price-rows.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Address } from '../../protocol/address.ts'
import {
  type SignedVersion,
  type TrustRoot,
  type VersionChain,
  getElectors,
  isApprovedByCurrentMembers,
} from '../../protocol/members/version-chain.ts'
import type { Round } from '../../protocol/statement.ts'
import { getFewestWithHonestMember } from '../../protocol/trust/thresholds.ts'
import { NextVersion } from './next-version.ts'

const MAX_REMEMBERED_REPEATS = 64

/** Whether a key has validly signed any stored price in these rounds. It rejects if the database is unavailable. */
export type HasSignedPrice = (signer: Address, rounds: RoundRange) => Promise<boolean>

interface Comparison {
  readonly known: VersionChain
  readonly offered: VersionChain
  readonly position: number
}

/** Checks a repeat that a peer offers against the prices in the database, and remembers the ones that it has refused. */
export class RepeatGuard {
  readonly #root: TrustRoot
  readonly #hasSignedPrice: HasSignedPrice
  /** Peers offer a refused repeat again in every exchange. */
  readonly #refuted = new RecentMap<string, true>({ limit: MAX_REMEMBERED_REPEATS })

  constructor(root: TrustRoot, hasSignedPrice: HasSignedPrice) {
    this.#root = root
    this.#hasSignedPrice = hasSignedPrice
  }

  /**
   * Whether stored prices rule out the switch to an equally long chain with the same changes.
   *
   * @throws if the database is needed, but unavailable
   */
  async refutes(known: VersionChain, offered: VersionChain, currentRound: Round): Promise<boolean> {
    const key = getComparisonKey(known, offered)
    if (this.#refuted.has(key)) return true

    for (const position of known.keys()) {
      if (!(await this.#refutesPosition({ known, offered, position }, currentRound))) continue
      this.#refuted.set(key, true)
      return true
    }
    return false
  }

  /** Compares the two chains' versions of one change, and looks at the prices between their two starts. */
  async #refutesPosition({ known, offered, position }: Comparison, currentRound: Round): Promise<boolean> {
    const [local, rival] = [known[position], offered[position]] as [SignedVersion, SignedVersion]
    const starts = [local.version.firstRound, rival.version.firstRound]
    const rounds = { from: Math.min(...starts) as Round, before: Math.max(...starts) as Round }
    if (rounds.from === rounds.before || rounds.from > currentRound) return false

    const { founder, electors, parent } = new NextVersion({ root: this.#root }, known.slice(0, position))
    // A new network has no earlier members or settings, so moving the start of its first version affects no price.
    if (founder !== undefined || parent === undefined) return false

    const signersOfBoth = electors.filter((elector) => local.signatures.has(elector) && rival.signatures.has(elector))
    const needed = Math.min(signersOfBoth.length, getFewestWithHonestMember(electors.length))
    if (await this.#haveEnoughSignedPrices(signersOfBoth, rounds, needed)) return true

    // That test misses a forgery by members that left long ago: they can sign an old change again, and have signed no
    // prices since. So for an old change, also look for prices from any quorum of members. If honest members had built
    // on both versions, too many of them would have paused for a quorum to sign between the two starts.
    const isEarlierChange = position < known.length - 1
    if (!isEarlierChange || isApprovedByCurrentMembers(offered.at(-1) as SignedVersion)) return false
    const inForce = local.version.firstRound === rounds.from ? local.version : parent
    return this.#haveEnoughSignedPrices(getElectors(inForce), rounds, inForce.minimum)
  }

  async #haveEnoughSignedPrices(signers: readonly Address[], rounds: RoundRange, needed: number): Promise<boolean> {
    let count = 0
    for (const signer of signers) {
      if (await this.#hasSignedPrice(signer, rounds)) count += 1
      if (count === needed) return true
    }
    return false
  }
}

/** The key counts signatures, because a copy of a refused repeat can pass if more members have signed it. */
function getComparisonKey(known: VersionChain, offered: VersionChain): string {
  const repeat = offered.at(-1) as SignedVersion
  const sharedSignerCounts = known.map(({ signatures }, position) => {
    return [...signatures.keys()].filter((signer) => offered[position]?.signatures.has(signer)).length
  })
  return [known.at(-1)?.id, repeat.id, isApprovedByCurrentMembers(repeat), ...sharedSignerCounts].join(' ')
}
