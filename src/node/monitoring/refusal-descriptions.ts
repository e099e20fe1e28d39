import { exceedsDeviation, formatDeviation } from '../../core/consensus/deviation.ts'
import { type Side, describeMissingEvidence, findUncoveredSide } from '../../core/consensus/price-evidence.ts'
import { formatList } from '../../lib/text.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { formatPrice } from '../../protocol/price.ts'
import type { Refusal, RefusalReason } from '../../protocol/refusal.ts'
import type { PriceStatement } from '../../protocol/statement.ts'

/** Explains each refusal reason with a phrase that follows the signer's name, as in "alice observed another price". */
export const REFUSAL_DESCRIPTIONS: Readonly<Record<RefusalReason, string>> = {
  deviation: 'observed another price',
  'outside-window': 'considered the statement too old or too new, according to its own clock',
  'feed-down': 'had no price of its own',
  'slot-signed': 'had already signed a different price from this proposer',
  'slot-contested': 'had received two different prices from this proposer',
  'old-round': 'had already closed the round',
  'no-memory': 'has no complete signing history yet, and is waiting for a full round',
  disk: 'could not write to its disk',
  paused: 'had paused for a network change',
}

/**
 * Whether a signer refused a price only because it failed the range check. Such a refusal has the reason `deviation`, because older
 * releases wouldn't understand a new reason. It can be recognized by its `ownPrice`, which is within the allowed deviation.
 */
export function isEdgeRefusal({ ownPrice }: Refusal, statement: PriceStatement, settings: SettingsByRound): boolean {
  const { maxDeviation } = settings.at(statement.round)
  return ownPrice !== undefined && !exceedsDeviation(statement.price, { price: ownPrice, maxDeviation })
}

/** Returns the side of the price on which the signer had no evidence, or undefined if it refused for another reason. */
export function findMissingEvidence(
  refusal: Refusal,
  statement: PriceStatement,
  settings: SettingsByRound,
): Side | undefined {
  const { ownPrice } = refusal
  if (ownPrice === undefined || !isEdgeRefusal(refusal, statement, settings)) return undefined
  return findUncoveredSide(statement.price, ownPrice)
}

/** Like {@link describeRefusal}, but without prices, so that similar refusals can be grouped. */
export function summarizeRefusal(refusal: Refusal, statement: PriceStatement, settings: SettingsByRound): string {
  if (findMissingEvidence(refusal, statement, settings) === undefined) return REFUSAL_DESCRIPTIONS[refusal.reason]
  return 'had too little evidence that honest signers saw such a price'
}

/** Explains a refusal with a phrase that follows the signer's name. It includes the signer's local price, if that is known. */
export function describeRefusal(refusal: Refusal, statement: PriceStatement, settings: SettingsByRound): string {
  const { reason, ownPrice } = refusal
  if (ownPrice === undefined) return REFUSAL_DESCRIPTIONS[reason]

  const observed = `observed ${formatPrice(ownPrice)}`
  const side = findMissingEvidence(refusal, statement, settings)
  if (side !== undefined) return `${observed} and had ${describeMissingEvidence(side)}`
  if (isEdgeRefusal(refusal, statement, settings)) {
    return `${observed} and found this price at the edge of the round's proposals`
  }
  return `${observed} (deviation ${formatDeviation(statement.price, ownPrice)})`
}

/** A signer that didn't sign a statement, because it either refused or didn't respond. */
interface MissingSigner {
  readonly name: string
  /** Why its signature is missing, for example `no response`. */
  readonly explanation: string
}

/** Groups signers by their explanation, for example `had no price of its own: 0x12… and 0x34…; no response: 0x56…`. */
export function formatMissingSigners(missingSigners: readonly MissingSigner[]): string {
  const clauses: string[] = []
  for (const [explanation, group] of Map.groupBy(missingSigners, (signer) => signer.explanation)) {
    const names = formatList(group.map(({ name }) => name))
    clauses.push(`${explanation}: ${names}`)
  }
  return clauses.join('; ')
}
