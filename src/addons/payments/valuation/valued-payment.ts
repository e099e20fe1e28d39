import type { MomentRule } from '../../../protocol/proofs/moment-rule.ts'
import type { OtherRow, Payment, PaymentSheet } from '../mapping/apply-mapping.ts'
import { type PaymentPrice, isExactTimeRule } from './day-prices.ts'
import type { OfficialRate } from './official-rates.ts'

/** A payment whose price has been found. */
export interface ValuedPayment {
  readonly sheet: PaymentSheet
  readonly payment: Payment
  /** Specifies which price applies: the last one before the payment's time, or its day's close or mean. */
  readonly priceRequest: MomentRule
  readonly price: PaymentPrice
  /** The amount times the price, as a decimal string that is rounded to the currency's decimal places. */
  readonly value: string
  /** With `--rates`, the value in the user's accounting currency. */
  readonly converted: string | undefined
  /** The official exchange rate that was used for `converted`. */
  readonly rate: OfficialRate | undefined
}

/** A row that has no value, either because it is not a payment or because no price was found for it. */
export interface UnvaluedRow extends OtherRow {
  readonly sheet: PaymentSheet
}

/** Returns a key that is the same for all requests for the same price: the exact time, or the day with `close` or `mean`. */
export function getPriceRequestKey(request: MomentRule): string | number {
  return isExactTimeRule(request) ? request.at : `${request.day} ${request.rule}`
}
