export { latestPrice } from './latest-price.ts'
export { dailyPrices, priceAt, prices, pricesWithProof } from './past-prices.ts'
export { PriceError } from './price-error.ts'
export { watchPrices } from './watch-prices.ts'
