/** The fees of an EIP-1559 transaction, in wei per unit of gas. */
export interface Fees {
  /** `maxFeePerGas`: the most that the transaction pays, including the base fee and the tip. */
  readonly limit: bigint
  /** `maxPriorityFeePerGas`: the part that goes to the block producer. */
  readonly tip: bigint
}

/**
 * Whether RPC endpoints accept a transaction as a replacement for a pending one. Most chains require both the limit and the tip
 * to rise by 10%, and some require 12.5%.
 */
export function canReplace(replacement: Fees, pending: Fees): boolean {
  // A rise of 12.5% is a factor of 9/8.
  return replacement.limit * 8n >= pending.limit * 9n && replacement.tip * 8n >= pending.tip * 9n
}

/**
 * Computes fees that are high enough to replace a pending transaction, and no lower than the current market's.
 *
 * @param current - the fees that a new transaction would offer
 * @param isStuck - whether the pending transaction's fees have turned out to be too low
 */
export function computeReplacementFees(current: Fees, pending: Fees, isStuck: boolean): Fees {
  // Block producers may have skipped a stuck transaction because of its tip, so the tip is doubled. Doubling doesn't raise a tip
  // of zero, so 1/32 of the limit is added as well.
  const raisedTip = isStuck ? 2n * pending.tip + current.limit / 32n : addOneEighth(pending.tip)
  // Integer division rounds down, so one wei is added to the tip and to the limit to be sure that they rise enough.
  const tip = maxBigInt(current.tip, raisedTip + 1n)
  // The part of the current limit that is meant for the base fee.
  const baseFeeAllowance = current.limit - current.tip
  const limit = maxBigInt(baseFeeAllowance + tip, addOneEighth(pending.limit) + 1n)
  return { limit, tip }
}

/** Whether two offers differ by at most 10%, which isn't worth signing another transaction. */
export function areSimilarFees(first: Fees, second: Fees): boolean {
  return isWithinTenPercent(first.limit, second.limit) && isWithinTenPercent(first.tip, second.tip)
}

function isWithinTenPercent(a: bigint, b: bigint): boolean {
  return maxBigInt(a, b) * 10n <= minBigInt(a, b) * 11n
}

/** Rounds an amount up to one significant digit, so that it is easy to type. */
export function roundUpFee(wei: bigint): bigint {
  const unit = 10n ** BigInt(wei.toString().length - 1)
  return ((wei + unit - 1n) / unit) * unit
}

function addOneEighth(fee: bigint): bigint {
  return fee + fee / 8n
}

export function minBigInt(a: bigint, b: bigint): bigint {
  return a < b ? a : b
}

export function maxBigInt(a: bigint, b: bigint): bigint {
  return a > b ? a : b
}
