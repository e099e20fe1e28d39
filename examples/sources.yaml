# Where each pair's price comes from. See docs/source-file.md. To try it:
#
#   export COINGECKO_API_KEY=... COINMARKETCAP_API_KEY=...
#   GP_SOURCE=acme GP_SOURCEFILE=sources.yaml GP_PAIRS=ETH-USD,ETH-BRL,MNT-USD,SOL-USD gossip-price sources
#
# A vendor needs its key only while some pair below lists it.
#
# With 10-minute rounds, four nodes on one key need 17,280 requests per month from CoinGecko, and 34,560 from CoinMarketCap. That is
# more than a free plan of 10,000 allows: give each node a key of its own, or use a paid plan or longer rounds.

# The built-in exchanges (coinbase, kraken, bitstamp and gemini) need no entry here.
sources:
  # This is the demo plan. A paid plan has the host pro-api.coingecko.com, and the header x-cg-pro-api-key.
  coingecko:
    # All pairs share this one request. Add a new coin both here and under symbols.
    url: https://api.coingecko.com/api/v3/simple/price?ids=ethereum,mantle,solana&vs_currencies=usd,brl&include_last_updated_at=true&precision=full
    headers:
      x-cg-demo-api-key: ${COINGECKO_API_KEY}
    pricePath: '{base}.{quote}'
    timePath: '{base}.last_updated_at'
    # Both vendors identify a coin by an id, because many coins share a code.
    symbols: { ETH: ethereum, MNT: mantle, SOL: solana }
    # Use the limit of your plan, divided among the nodes that share the key.
    rateLimit: { requestsPerMinute: 30, burst: 5 }

  coinmarketcap:
    # Each pair has its own request, because the response is a list: with several coins, an index could select the wrong one.
    url: https://pro-api.coinmarketcap.com/v3/cryptocurrency/quotes/latest?id={BASE}&convert={QUOTE}
    headers:
      X-CMC_PRO_API_KEY: ${COINMARKETCAP_API_KEY}
    pricePath: 'data.0.quote.0.price'
    timePath: 'data.0.quote.0.last_updated'
    symbols: { ETH: 1027, MNT: 27075 }
    rateLimit: { requestsPerMinute: 30, burst: 5 }

# A pair's price is the median of its sources, and more than half of them must respond. Nodes sign only the pairs in GP_PAIRS.
pairs:
  ETH-USD: [coinbase, kraken, bitstamp, gemini]

  ETH-BRL: [coinbase, coingecko, coinmarketcap]

  MNT-USD:
    # At Coinbase, MNT is Mongolia's currency.
    - { source: coinbase, symbols: { MNT: MANTLE } }
    - coingecko
    - coinmarketcap

  SOL-USD:
    # Kraken is asked for SOL-USDT, and that price is multiplied by the pair below.
    - { source: kraken, multiplyBy: USDT-USD }
    - coinbase
    - coingecko

  USDT-USD: [coinbase, kraken, bitstamp]
