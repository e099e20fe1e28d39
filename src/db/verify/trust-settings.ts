import type { DayRules } from '../../protocol/days/day-record.ts'
import { type VersionChain, createSettingsByRound, createRulesByRound } from '../../protocol/members/version-chain.ts'
import type { PriceRulesLookup } from '../../protocol/price-rules.ts'
import { type SignerEntry, createSignerSet } from '../../protocol/signer-set.ts'

/**
 * Whom the user trusts when verifying a table or an archive: either a list of signers with a fixed quorum, or the signed versions
 * of a network. This is plain data, so that it can be sent to a worker thread.
 */
export interface TrustSettings {
  /** By default, any network is accepted. */
  readonly network?: string | undefined
  /** By default, anyone may sign. */
  readonly signers?: readonly SignerEntry[] | undefined
  /** The quorum, which defaults to 1. */
  readonly minimumSigners?: number | undefined
  /** The length of a round. By default, any length in whole seconds is accepted that puts a price's time in its round. */
  readonly intervalMs?: number | undefined
  /** Overrides `signers` and `minimumSigners`. The chain must not be empty, or contradict `network` or `intervalMs`. */
  readonly versions?: VersionChain | undefined
}

/** Converts the settings to the rules for individual prices. */
export function createPriceRulesLookup(trusted: TrustSettings): PriceRulesLookup {
  const { signers, minimumSigners, intervalMs, versions } = trusted
  const fixedRules = { signers: signers && createSignerSet(signers), minimumSigners, intervalMs }
  const getRules = versions === undefined ? () => fixedRules : createRulesByRound(versions)
  const trustedNetwork = versions?.[0]?.version.network ?? trusted.network

  return ({ network, round }) => {
    if (trustedNetwork !== undefined && network !== trustedNetwork) return undefined
    return getRules(round)
  }
}

/**
 * Converts the settings to the rules for signed days.
 *
 * @param fallbackIntervalMs - the round length to use if the settings don't specify one
 */
export function createTrustedDayRules(trusted: TrustSettings, network: string, fallbackIntervalMs: number): DayRules {
  const { versions, signers = [], minimumSigners = 1, intervalMs = fallbackIntervalMs } = trusted
  if (versions !== undefined) return createSettingsByRound({ chain: () => versions })

  const settings = { signers: createSignerSet(signers), minimumSigners }
  return { network, intervalMs, at: () => settings }
}
