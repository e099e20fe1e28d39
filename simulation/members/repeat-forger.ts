import type { Random } from '../../src/lib/clock.ts'
import type { Address } from '../../src/protocol/address.ts'
import {
  type NetworkChange,
  type NetworkVersion,
  applyChange,
  getVersionChange,
  getVersionId,
} from '../../src/protocol/members/network-version.ts'
import { type SignedVersion, type VersionChain, getElectors } from '../../src/protocol/members/version-chain.ts'
import { type Round, getRoundAt } from '../../src/protocol/statement.ts'
import { drawInteger, drawOne } from '../runtime/random-streams.ts'
import { DRAFT_VERSION, PLACEHOLDER_SIGNATURE } from './agreement-node.ts'
import { WEEK_MS } from './repeat-checks.ts'

const WEEK_ROUNDS = WEEK_MS / DRAFT_VERSION.interval
/** How many rounds a forged start is from the present, or from the start that the victim knows, in either direction. */
const DISTANCES = [0, 1, 3, WEEK_ROUNDS / 7, WEEK_ROUNDS - 1, WEEK_ROUNDS, WEEK_ROUNDS + 1, 3 * WEEK_ROUNDS]

/** Creates the successor of `parent`, with the signatures of those keys that are its electors. A node's decoder drops all others. */
export function signSuccessor(
  parent: NetworkVersion,
  change: NetworkChange,
  { keys, ...attempt }: { readonly keys: readonly Address[]; readonly number: number; readonly firstRound: Round },
): SignedVersion {
  const version = applyChange(parent, change, attempt)
  const signers = getElectors(parent).filter((elector) => keys.includes(elector))
  const signatures = new Map(signers.map((signer) => [signer, PLACEHOLDER_SIGNATURE]))
  return { id: getVersionId(version), version, signatures }
}

/** Dishonest members that use their current and retired keys to sign earlier changes again, without any honest signature. */
export class RepeatForger {
  readonly #random: Random
  readonly #keys: readonly Address[]
  /** Every forged version gets a higher number than all earlier versions, so that nodes would prefer it. */
  #lastNumber = 0

  constructor(random: Random, keys: readonly Address[]) {
    this.#random = random
    this.#keys = keys
  }

  /** Repeats the victim's changes from any position on with other starts, and sometimes appends a change to get a longer chain. */
  drawChain(victimChain: VersionChain, nowMs: number): VersionChain {
    const random = this.#random
    const chain = victimChain.slice(0, drawInteger(random, 1, victimChain.length - 1))
    const originals = victimChain.slice(chain.length)
    if (random() < 0.1) originals.push(...victimChain.slice(-1))

    for (const { version } of originals) {
      const parent = (chain.at(-1) as SignedVersion).version
      const baseRound = drawOne(random, [getRoundAt(nowMs, version.interval), version.firstRound])
      const firstRound = (baseRound + drawOne(random, [-1, 1]) * drawOne(random, DISTANCES)) as Round
      this.#lastNumber = Math.max(this.#lastNumber, version.number) + 1
      chain.push(
        signSuccessor(parent, getVersionChange(version), { keys: this.#keys, number: this.#lastNumber, firstRound }),
      )
    }
    return chain
  }
}
