import type { MomentRule } from '../../protocol/proofs/verify-moments.ts'
import type { OtherRow, Payment, PaymentTable } from '../mapping/apply-mapping.ts'
import { type PaymentPrice, isExactTimeRule } from './day-prices.ts'
import type { OfficialRate } from './official-rates.ts'

/** A payment whose price has been found. */
export interface ValuedPayment {
  readonly table: PaymentTable
  readonly payment: Payment
  /** Specifies which price applies: the last one before the payment's time, or its day's close or mean. */
  readonly rule: MomentRule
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
  readonly table: PaymentTable
}

/** Returns a key that is the same for all payments that get the same price: their exact time, or their day and its rule. */
export function getRuleKey(rule: MomentRule): string | number {
  return isExactTimeRule(rule) ? rule.at : `${rule.day} ${rule.rule}`
}
