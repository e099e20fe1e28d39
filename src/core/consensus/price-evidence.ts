// The evidence rule: a signer co-signs a price only if it knows that honest signers saw prices on both sides of it. Nothing in this
// file depends on how long the signer has waited, so no delay can get a false price signed.
//
// "The honest range" in docs/protocol.md specifies the rule, and docs/contributing/decisions-protocol.md explains why it works.

import type { NetworkSettings } from '../../protocol/network.ts'
import type { Price } from '../../protocol/price.ts'
import type { PriceStatement } from '../../protocol/statement.ts'
import { countToleratedLiars } from '../../protocol/trust/thresholds.ts'

/** Prices that differ by up to 0.1% count as equal. That tolerance is a price divided by this number. */
const TOLERANCE_DIVISOR = 1_000n

const SIDES = ['below', 'above'] as const

/** A price within the tolerance is on both sides. */
export type Side = (typeof SIDES)[number]

/** What a signer knows about the prices of one pair in one round. */
export interface PriceEvidence {
  /** The signer's own proposal, and the prices that it has fetched since the round began, within a minute of the statement. */
  readonly localPrices: readonly Price[]
  /** The proposals of all signers, any of whom may be dishonest. */
  readonly proposals: readonly PriceStatement[]
}

type Quorum = Pick<NetworkSettings, 'minimumSigners'>

/** Whether honest signers must have seen a price at or below this one, and a price at or above it. */
export function hasEvidence(price: Price, { localPrices, proposals }: PriceEvidence, quorum: Quorum): boolean {
  return SIDES.every(
    (side) =>
      localPrices.some((localPrice) => isOnSide(localPrice, side, price)) ||
      countProposersOnSide(proposals, side, price) > countToleratedLiars(quorum),
  )
}

/** Counts the signers that proposed at or below the price, and those at or above it, and returns the smaller number. */
export function countSupporters(price: Price, proposals: readonly PriceStatement[]): number {
  return Math.min(...SIDES.map((side) => countProposersOnSide(proposals, side, price)))
}

/** Counts distinct proposers, so that a signer with two conflicting proposals is counted only once. */
export function countProposers(statements: readonly PriceStatement[]): number {
  return new Set(statements.map(({ proposer }) => proposer)).size
}

/** Returns the side of a price for which a local price is no evidence, or undefined if the two are within the tolerance. */
export function findUncoveredSide(price: Price, localPrice: Price): Side | undefined {
  return SIDES.find((side) => !isOnSide(localPrice, side, price))
}

function countProposersOnSide(proposals: readonly PriceStatement[], side: Side, price: Price): number {
  return countProposers(proposals.filter((proposal) => isOnSide(proposal.price, side, price)))
}

function isOnSide(other: Price, side: Side, price: Price): boolean {
  // The conditions are `other × 0.999 <= price` and `other × 1.001 >= price`. Both are multiplied by 1,000, because prices are integers.
  if (side === 'below') return other * (TOLERANCE_DIVISOR - 1n) <= price * TOLERANCE_DIVISOR
  return other * (TOLERANCE_DIVISOR + 1n) >= price * TOLERANCE_DIVISOR
}

/** Explains a refusal of a price that is within the allowed deviation, for the log and for `why`. */
export function describeMissingEvidence(side: Side): string {
  return `too little evidence that an honest signer saw a price this ${side === 'below' ? 'low' : 'high'}`
}
