/** Which signers and which quorum count in a round. quorum-history.ts covers the rounds that no signed version describes. */
import { memoize } from '../../lib/memoize.ts'
import type { Address } from '../address.ts'
import { type NetworkVersion, findMemberName, getVersionSettings } from '../members/network-version.ts'
import type { SignedVersion, VersionChain } from '../members/version-chain.ts'
import type { NetworkSettings, SettingsByRound } from '../network.ts'
import type { PriceRules, PriceRulesLookup, RulesByRound } from '../price-rules.ts'
import { type Round, getRoundAt } from '../statement.ts'
import { assumeEarlierQuorum } from './quorum-history.ts'

interface SettingsSources {
  /** Returns the current chain. It may be empty only if `configured` is set. */
  readonly chain: () => VersionChain
  /** The static configuration that applied before the first version. */
  readonly configured?: NetworkSettings | undefined
}

/**
 * Creates a view of a network's settings by round, which follows the chain as it grows. Rounds before the first version use the
 * static configuration if there was one, and otherwise {@link getSettingsBefore}.
 */
export function createSettingsByRound({ chain: getChain, configured }: SettingsSources): SettingsByRound {
  const getNewestSettings = (): NetworkSettings => {
    const last = getChain().at(-1)
    if (last !== undefined) return getVersionSettings(last.version)
    if (configured === undefined) throw new Error('a network without a version has no settings')
    return configured
  }

  const { network, intervalMs, maximumSigners } = getNewestSettings()
  return {
    network,
    intervalMs,
    maximumSigners,
    isEarlierQuorumAssumed: configured === undefined,
    // The newest version also lists former members, so it covers all rounds.
    signers: {
      get open() {
        return getNewestSettings().signers.open
      },
      get entries() {
        return getNewestSettings().signers.entries
      },
      allows: (signer, round) => getNewestSettings().signers.allows(signer, round),
      getSizeAt: (round) => getNewestSettings().signers.getSizeAt(round),
      getSignersAt: (round) => getNewestSettings().signers.getSignersAt(round),
    },
    at(round) {
      const version = findVersionAt(getChain(), round)
      if (version !== undefined) return getVersionSettings(version)
      return configured ?? getSettingsBefore(getFirstVersion(getChain()))
    },
    getSignerName: (signer) => findMemberName(getChain().at(-1)?.version, signer),
    hasVersions: () => getChain().length > 0,
  }
}

/** Creates a function that returns the rules for verifying the prices of a round. The chain must not be empty. */
export function createRulesByRound(chain: VersionChain): RulesByRound {
  return (round) => {
    const version = findVersionAt(chain, round)
    if (version === undefined) return getRulesBefore(getFirstVersion(chain))
    const feed = getVersionSettings(version)
    const { intervalMs, signers, minimumSigners } = feed
    return { intervalMs, signers, minimumSigners, feed }
  }
}

/** Returns the settings to assume for the rounds before a network's first version. */
const getSettingsBefore = /* @__PURE__ */ memoize((first: NetworkVersion): NetworkSettings => {
  const settings = getVersionSettings(first)
  const { minimumSigners } = assumeEarlierQuorum(first)
  return minimumSigners === settings.minimumSigners ? settings : { ...settings, minimumSigners }
})

/** The pairs and the source (the `feed`) aren't checked before the first version, because no signed record of them exists. */
const getRulesBefore = /* @__PURE__ */ memoize((first: NetworkVersion): PriceRules => {
  const { intervalMs, signers } = getVersionSettings(first)
  return { intervalMs, signers, ...assumeEarlierQuorum(first) }
})

/**
 * Drops the quorum from the rules of the rounds that no version covers. This is only for records that other nodes have completed, which
 * may have had any GP_MINIMUMSIGNERCOUNT. A record still needs more than two thirds of the signers, which rules out a second one.
 */
export function ignoreUnsignedQuorum<Rules extends Pick<PriceRules, 'minimumSigners'>>(
  getRules: (round: Round) => Rules,
  getVersions: () => VersionChain,
): (round: Round) => Rules {
  return (round) =>
    findVersionAt(getVersions(), round) === undefined ? { ...getRules(round), minimumSigners: 1 } : getRules(round)
}

/** Returns the version that applies in a round, or undefined if the round is before the first version. */
export function findVersionAt(chain: VersionChain, round: Round): NetworkVersion | undefined {
  return chain.findLast(({ version }) => version.firstRound <= round)?.version
}

function getFirstVersion(chain: VersionChain): NetworkVersion {
  return (chain[0] as SignedVersion).version
}

/**
 * Returns the rules by which a node judges the rows of its network.
 *
 * @param isSignedRound - whether members have signed the settings of a round. Otherwise they come from today's variables, which
 *   don't tell what the pairs and the source were at the time
 */
export function createRowRules(
  settings: SettingsByRound,
  isSignedRound: (round: Round) => boolean = () => false,
): PriceRulesLookup {
  return ({ network, round }) => {
    if (network !== settings.network) return undefined
    const { intervalMs, signers } = settings
    const roundSettings = settings.at(round)
    const feed = isSignedRound(round) ? roundSettings : undefined
    return { intervalMs, signers, minimumSigners: roundSettings.minimumSigners, feed }
  }
}

/** Returns how many other signers make a quorum with this node. Today's signers count, because former ones may be gone forever. */
export function countOthersInQuorum(settings: SettingsByRound, localSigner: Address, nowMs: number): number {
  const round = getRoundAt(nowMs, settings.intervalMs)
  const { minimumSigners } = settings.at(round)
  return settings.signers.allows(localSigner, round) ? minimumSigners - 1 : minimumSigners
}
