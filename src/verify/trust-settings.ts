import type { DayRules } from '../protocol/days/day-record.ts'
import type { PriceRulesLookup } from '../protocol/price-rules.ts'
import { type SignerEntry, createSignerSet } from '../protocol/signer-set.ts'
import { type VersionChain, createConstantsByRound, createRulesByRound } from '../protocol/members/version-chain.ts'

/** Whom a reader trusts, as a thread can be told: signers with a quorum that never changes, or the versions of a network. */
export interface TrustSettings {
  /** @default any */
  readonly network?: string | undefined
  /** @default anybody */
  readonly signers?: readonly SignerEntry[] | undefined
  /** @default 1 */
  readonly minimumSigners?: number | undefined
  /** The length of a round, milliseconds. @default any whole number of seconds that fits */
  readonly intervalMs?: number | undefined
  /** In place of signers and quorum: at least one, of this network and with this interval. */
  readonly versions?: VersionChain | undefined
}

export function createPriceRulesLookup({
  network,
  signers,
  minimumSigners,
  intervalMs,
  versions,
}: TrustSettings): PriceRulesLookup {
  const rules = { signers: signers && createSignerSet(signers), minimumSigners, intervalMs }
  const rulesAt = versions === undefined ? () => rules : createRulesByRound(versions)
  const only = versions?.[0]?.version.network ?? network
  return (statement) => ((only ?? statement.network) === statement.network ? rulesAt(statement.round) : undefined)
}

/** Whose signatures of days count. @param listedMs - the length of a round, if the reader has not named one */
export function createTrustedDayRules(trusted: TrustSettings, network: string, listedMs: number): DayRules {
  const { versions, signers = [], minimumSigners = 1, intervalMs = listedMs } = trusted
  if (versions !== undefined) return createConstantsByRound({ chain: () => versions })
  const constants = { signers: createSignerSet(signers), minimumSigners }
  return { network, intervalMs, at: () => constants }
}
