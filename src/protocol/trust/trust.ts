/**
 * Turns a user's choice of signers into the rules of a verifier. Commands, clients, web pages and `push` all start here.
 * The signers and the quorum are required, so that a forgotten one is a type error instead of accepting everything.
 */
import { type DayRules, type DayTiming, MAX_ROUND } from '../days/day-record.ts'
import type { VersionChain } from '../members/version-chain.ts'
import type { PriceRulesLookup, RulesByRound } from '../price-rules.ts'
import { ANYONE, type SignerEntry, createSignerSet } from '../signer-set.ts'
import { createRulesByRound } from './round-rules.ts'
import { getLowestLikelyStaticQuorum } from './unknown-quorum.ts'

/** Whom the user trusts. This is plain data, so that it can be sent to a worker thread. */
export type TrustSettings = TrustedSigners | TrustedVersions

/** A list of signers with a fixed quorum. */
export interface TrustedSigners {
  /** An empty list trusts nobody. */
  readonly signers: readonly SignerEntry[] | 'anyone'
  /** The quorum. */
  readonly minimumSigners: number
  /** Set if this is a statically configured network's quorum today, and not one that the user has chosen. It may have been lower. */
  readonly isTodaysQuorum?: boolean
  /** By default, any network is accepted. */
  readonly network?: string | undefined
  /** The length of a round. By default, any length in whole seconds is accepted that puts a price's time in its round. */
  readonly intervalMs?: number | undefined
  readonly versions?: undefined
}

/** The signed versions of a network, which determine the signers and the quorum of each round. See {@link trustVersions}. */
export interface TrustedVersions {
  readonly versions: VersionChain
  readonly network: string
  readonly intervalMs: number
}

export interface Trust {
  /** Undefined if any network is accepted. */
  readonly network: string | undefined
  /** The network versions that follow from the user's fingerprint, if there is one. */
  readonly versions: VersionChain | undefined
  /** Returns the rules for a round of the trusted network. */
  readonly at: RulesByRound
  /** Like `at`, but returns undefined for a price from another network. */
  readonly getRules: PriceRulesLookup
}

/** Accepts one signature by any key, which only shows that data is intact. Tell the user that the signers weren't checked. */
export const TRUST_ANYONE: TrustedSigners = { signers: 'anyone', minimumSigners: 1 }

/** @param versions - a chain that has been verified against the user's fingerprint */
export function trustVersions(versions: VersionChain): TrustedVersions {
  const first = versions[0]?.version
  if (first === undefined) throw new Error('an empty chain of versions has no signers to trust')
  return { versions, network: first.network, intervalMs: first.interval }
}

export function createTrust(settings: TrustSettings): Trust {
  const { network, versions } = settings
  const at = settings.versions === undefined ? createFixedRules(settings) : createRulesByRound(settings.versions)
  const getRules: PriceRulesLookup = (price) => {
    const isAcceptedNetwork = network === undefined || price.network === network
    return isAcceptedNetwork ? at(price.round) : undefined
  }
  return { network, versions, at, getRules }
}

function createFixedRules({ signers, minimumSigners, isTodaysQuorum, intervalMs }: TrustedSigners): RulesByRound {
  const rules = { signers: signers === 'anyone' ? ANYONE : createSignerSet(signers), minimumSigners, intervalMs }
  if (isTodaysQuorum !== true) return () => rules
  return (round) => ({ ...rules, lowestLikelyQuorum: getLowestLikelyStaticQuorum(rules.signers, round) })
}

/**
 * Converts the rules for prices to those for signed days.
 *
 * @param timing - its round length applies only if the rules don't specify one
 */
export function toDayRules(getRules: RulesByRound, { network, intervalMs }: DayTiming): DayRules {
  return { network, intervalMs: getRules(MAX_ROUND).intervalMs ?? intervalMs, at: getRules }
}
