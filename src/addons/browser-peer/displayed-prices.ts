/** Decides which prices the browser peer's page shows, and whether the latest one gets a check mark. */

import { choosePair } from '../../api/web/site/page-link.ts'
import { sortDefaultPairFirst } from '../../protocol/members/network-version.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { getMaxPriceAgeMs } from '../../protocol/price-rules.ts'
import { type Attestation, getRoundAt } from '../../protocol/statement.ts'
import type { CompleteRounds } from './complete-rounds.ts'
import type { PriceStore } from './price-store.ts'
import type { PinnedNetwork } from './trusted-network.ts'

export const MAX_TABLE_ROWS = 10

interface PriceSources {
  readonly pinnedNetwork: Pick<PinnedNetwork, 'versions'>
  readonly settings: SettingsByRound
  readonly store: PriceStore
  readonly completeRounds: CompleteRounds
}

export interface DisplayedPrices {
  /** The default pair comes first. */
  readonly pairs: readonly string[]
  readonly pair: string
  /** The prices of the pair's newest complete rounds, newest first. */
  readonly prices: readonly Attestation[]
  /** Whether there is a price that clients would still accept. Only such a price gets a check mark. */
  readonly isCurrent: boolean
}

export function selectDisplayedPrices(
  { pinnedNetwork, settings, store, completeRounds }: PriceSources,
  requestedPair: string | null,
  nowMs: number,
): DisplayedPrices {
  const firstVersion = pinnedNetwork.versions[0]?.version
  const pairs = sortDefaultPairFirst(settings.at(getRoundAt(nowMs, settings.intervalMs)).pairs, firstVersion)
  const pair = choosePair(pairs, requestedPair, firstVersion?.pairs) ?? ''
  const prices = store.getLatestRoundPrices(pair, MAX_TABLE_ROWS, completeRounds)

  const latest = prices[0]?.statement
  const isCurrent = latest !== undefined && nowMs - latest.observedAt <= getMaxPriceAgeMs(settings.at(latest.round))
  return { pairs, pair, prices, isCurrent }
}

/** Returns what the page says about the latest price below it, and in the tab's title. */
export function describeLatestPrice(
  { pair, isCurrent }: DisplayedPrices,
  { price, signedBy }: { readonly price: string; readonly signedBy: string },
): { readonly proof: string; readonly title: string } {
  const proof = `Signed by ${signedBy}, verified in your browser`
  const title = `${price} · ${pair}`
  return isCurrent ? { proof: `✓ ${proof}`, title } : { proof, title: `Outdated: ${title}` }
}
