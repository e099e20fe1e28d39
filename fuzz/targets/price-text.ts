import { PRICE_LIMIT, formatPrice, isPriceParseError, parsePrice } from '../../src/protocol/price.ts'
import { type Target, encodeUtf8, assertRule, decodeUtf8 } from '../target.ts'

const SEEDS = [
  '3021.455',
  '1',
  '0.000000000000000001',
  '999999999999999999.999999999999999999',
  '0',
  '1000000000000000000',
]

/** Decimal prices, as exchanges return them. */
export const priceText: Target = {
  name: 'price-text',
  description: 'prices as decimal strings',
  format: 'text',
  words: ['.', '0', '00', '.0', '1', '9', '+', 'e', '_', '0'.repeat(20)],
  seeds: () => SEEDS.map(encodeUtf8),
  createDecoder: () => (input) => {
    const price = parsePrice(decodeUtf8(input))
    if (isPriceParseError(price)) return price
    assertRule(price > 0n && price < PRICE_LIMIT, 'a price is above 0 and below the limit')
    assertRule(parsePrice(formatPrice(price)) === price, 'the price survives a round trip')
    return 'valid'
  },
}
