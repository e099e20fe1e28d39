import { exceedsDeviation, formatDeviation } from '../core/consensus/deviation.ts'
import { formatList } from '../lib/text.ts'
import type { ConstantsByRound } from '../protocol/network.ts'
import { formatPrice } from '../protocol/price.ts'
import type { Refusal, RefusalReason } from '../protocol/refusal.ts'
import type { PriceStatement } from '../protocol/statement.ts'

/** What a signer did that refused a statement, to follow its name. */
export const REFUSAL_DESCRIPTIONS: Readonly<Record<RefusalReason, string>> = {
  deviation: 'observed another price',
  'outside-window': 'considered the statement too old or too new, according to its own clock',
  'feed-down': 'had no price of its own',
  'slot-signed': 'had already signed a different price from this proposer',
  'slot-contested': 'had received two different prices from this proposer',
  'old-round': 'no longer signs rounds this old',
  'no-memory': 'has no complete signing history yet, and is waiting for a full round',
  disk: 'could not write to its disk',
}

/**
 * Whether a signer refused a price only because it is at the edge of the round's proposals. That has no refusal reason of
 * its own, which released nodes wouldn't know: it is a `deviation` from a local price that is within the allowed deviation.
 */
export function isEdgeRefusal({ ownPrice }: Refusal, statement: PriceStatement, constants: ConstantsByRound): boolean {
  const { maxDeviation } = constants.at(statement.round)
  return ownPrice !== undefined && !exceedsDeviation(statement.price, { price: ownPrice, maxDeviation })
}

/** Why a signer refused a statement, to follow its name. */
export function describeRefusal(refusal: Refusal, statement: PriceStatement, constants: ConstantsByRound): string {
  const { reason, ownPrice } = refusal
  if (ownPrice === undefined) return REFUSAL_DESCRIPTIONS[reason]
  const observed = `observed ${formatPrice(ownPrice)}`
  if (isEdgeRefusal(refusal, statement, constants)) {
    return `${observed} and found this price at the edge of the round's proposals`
  }
  return `${observed} (deviation ${formatDeviation(statement.price, ownPrice)})`
}

/** What signers did instead of signing, and who: `had no price of its own: 0x12…, 0x34…; no response: 0x56…`. */
export function formatAbsences(absences: readonly { readonly did: string; readonly name: string }[]): string {
  const groups = Map.groupBy(absences, ({ did }) => did)
  return Array.from(groups, ([did, those]) => `${did}: ${formatList(those.map(({ name }) => name))}`).join('; ')
}
