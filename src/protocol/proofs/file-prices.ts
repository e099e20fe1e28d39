import type { PriceList } from './price-list.ts'
import type { SignedPrice } from './verify-price.ts'

/** The prices in a proof file. Their signatures and hashes are valid, but nobody has checked who the signers are. */
export type FilePrices = SinglePrice | SeveralPrices

export interface SinglePrice {
  readonly kind: 'price'
  readonly price: SignedPrice
}

/** The daily closes of a date range (`closes`), or the prices at the times of some payments (`moments`). */
export interface SeveralPrices {
  readonly kind: 'closes' | 'moments'
  readonly list: PriceList
}

/** How the page of an HTML file, or the readable fields of JSON, differ from what the signed data should produce. */
export type PageDifference =
  /** The page displays a different value than the signed one. Either value is empty if there is none. */
  | { readonly kind: 'changed-fact'; readonly fact: string; readonly displayed: string; readonly signed: string }
  /** Other content was added or removed. Each string is a quotation of text or markup. */
  | { readonly kind: 'other-content'; readonly added: readonly string[]; readonly removed: readonly string[] }
  /** The page looks correct to our parser, but a browser may read the quoted markup differently. */
  | { readonly kind: 'ambiguous-markup'; readonly markup: string }
  /** The page can't be compared, because a later release wrote it. */
  | { readonly kind: 'newer-format'; readonly format: number }
  /** The page would be correct if its long lines had not been wrapped, as mail servers do. */
  | { readonly kind: 'wrapped-lines' }

/** Returns the first price in a file. Callers use it to determine the file's network and round length. */
export function findFirstPrice(file: FilePrices): SignedPrice | undefined {
  if (file.kind === 'price') return file.price
  const { prices: entries } = file.list
  const firstEntryWithPrice = entries.find((entry) => entry.prices.length > 0)
  return firstEntryWithPrice?.prices[0]
}

export function getNetwork(file: FilePrices): string {
  return file.kind === 'price' ? file.price.statement.network : file.list.network
}
