// The entry point of the package gossip-price-client. client.d.ts declares and documents these exports for its users.

export { latestPrice } from './latest-price.ts'
export { dailyPrices, prices } from './past-prices.ts'
export { priceAt } from './price-at.ts'
export { PriceError } from './price-error.ts'
export { pricesWithProof } from './prices-with-proof.ts'
export { signaturesForProof } from './round-prices.ts'
export { watchPrices } from './watch-prices.ts'
