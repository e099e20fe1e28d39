/** Parses the argument of `prove` and `why` that selects a statement (a signed price): its id, an id prefix, or "latest". */

import { escapeUnprintable } from '../../lib/text.ts'
import { CommandError } from '../errors.ts'
import { createParser } from './parsers.ts'

export const STATEMENT_REF_HELP = 'the id of a price (its first 6 digits are enough), or "latest"'

export const parseStatementRef = createParser('0x followed by 6 to 64 hexadecimal digits, or latest', (text) => {
  const isValid = text === 'latest' || /^0x[0-9a-fA-F]{6,64}$/.test(text)
  return isValid ? text.toLowerCase() : undefined
})

/**
 * Resolves "latest" to a single price.
 *
 * @param latestPrices - the latest price of each network and pair that matches the user's options
 * @param formatOptions - returns the command line options that would select one price. The error message lists them as choices.
 * @throws {CommandError} unless there is exactly one price
 */
export function requireSingleLatest<Price>(
  latestPrices: readonly Price[],
  formatOptions: (price: Price) => string,
): Price {
  const [first, ...others] = latestPrices
  if (first === undefined) throw new CommandError('there is no such price yet: see gossip-price status')
  if (others.length === 0) return first

  const choices = latestPrices.map((price) => escapeUnprintable(formatOptions(price)))
  throw new CommandError(`there are several latest prices, choose one:\n  ${choices.join('\n  ')}`)
}
