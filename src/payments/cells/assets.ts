import { compileTerms } from './vocabulary.ts'

/** Other names for the assets that networks commonly sign. */
const NAMES: Readonly<Record<string, readonly string[]>> = {
  ETH: ['ETHER', 'ETHEREUM', 'XETH', 'ETH2.S', 'Ξ', 'イーサリアム'],
  BTC: ['BITCOIN', 'XBT', 'XXBT', '₿', 'ビットコイン'],
}

/** Smaller units, as powers of ten. */
const UNITS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  ETH: { GWEI: -9, WEI: -18 },
  BTC: { MBTC: -3, SAT: -8, SATS: -8, SATOSHI: -8, SATOSHIS: -8 },
}

/** Currencies and assets whose names are not ordinary words, so that they are also recognized in lower case. */
const COMMON_CURRENCIES: ReadonlySet<string> = new Set(
  `$ € £ ¥ 円 USD EUR GBP CHF JPY CAD AUD DOLLAR DOLLARS EURO EUROS USDT USDC EURC DAI BUSD FDUSD TUSD USDP GUSD PYUSD ETH ETHER
  ETHEREUM WETH STETH BTC XBT BITCOIN SATOSHI SATS LTC LITECOIN BCH XRP SOLANA BNB DOGE DOGECOIN XMR MONERO MATIC AVAX TRX XLM`.split(
    /\s+/,
  ),
)
const FIAT_CURRENCIES: ReadonlySet<string> = new Set(Intl.supportedValuesOf('currency'))

/** Products that are named after an asset, but have a price of their own. */
const DERIVATIVES = compileTerms('*classic*, *cash*, *gold*, sv, lp, *pool*, *perp*, *swap*')
/** Tokens such as stETH look like a trading pair without a separator. */
const TOKEN_PREFIXES = new Set(['ST', 'WST', 'CB', 'WB', 'WE', 'EZ', 'RS', 'FRX', 'SFRX'])
const PLACEHOLDERS = new Set(['NA', 'N/A', 'DITO', 'DITTO', 'DTO', 'SAME', 'NULL', 'UNKNOWN', 'CRYPTO'])
/** What programs append to a ticker: Kraken's `.F`, Koinly's `;3`, or a network. */
const TICKER_SUFFIX = /^\.[A-Z]$|^;\d+$|^[._-](?:CHAIN|ERC20|MAINNET|ETH|BASE|ARB\w*|OP\w*)$/

export function isFiatCurrency(code: string): boolean {
  return FIAT_CURRENCIES.has(code)
}

/** Whether a word is the name of a currency or of a well-known asset. */
export function isCurrency(word: string): boolean {
  return (
    COMMON_CURRENCIES.has(word.toUpperCase()) ||
    isFiatCurrency(word) ||
    word === 'SOL' ||
    /^[a-z]{1,3}(?:ETH|BTC)$/.test(word)
  )
}

/**
 * How a name relates to an asset. A number means that it is the asset, and gives its unit as a power of ten. An `unclear` name
 * resembles the asset's, or is not a name at all.
 */
export type AssetMatch = number | 'other' | 'unclear'

/** Recognizes names such as `ETH`, `Ethereum (ETH)`, `gwei` and `ETH.F`, and pairs such as `ETH/EUR` and `ETHUSDT`. */
export function matchAsset(text: string, asset: string): AssetMatch {
  if (text === asset) return 0
  const names = listNames(asset)
  const upper = text.toUpperCase().replace(/[\s.:]+$/, '')
  const exponent = UNITS[asset]?.[upper]
  if (exponent !== undefined) return exponent
  if (DERIVATIVES.test(upper.toLowerCase())) return 'other'

  const [, outer = upper, bracketed = ''] = /^(.*\S) ?\(([^)]+)\)$/.exec(upper) ?? []
  // `Wrapped Ether (WETH)` is a token, and `Ethereum (USDC)` may give a token's network.
  if (isCurrency(bracketed) && !names.includes(bracketed)) return names.includes(outer) ? 'unclear' : 'other'
  if (names.some((name) => outer === name || isMisspelled(outer, name) || startsPair(outer, name))) return 0
  if (/^[A-Z\d]{2,6}$/.test(outer) && names.includes(bracketed)) return 'other'

  const hasForeignLetters = /[\p{sc=Cyrillic}\p{sc=Greek}\p{Cc}]/u.test(upper)
  if (hasForeignLetters || PLACEHOLDERS.has(upper) || !/[\p{L}\p{Sc}]/u.test(upper)) return 'unclear'
  const words = upper.split(/[^\p{L}]+/u)
  const resembles = (name: string): boolean =>
    (upper.length === name.length && sortLetters(upper) === sortLetters(name)) ||
    words.some((word) => word === name || (name.length > 6 && word.startsWith(name.slice(0, 5))))
  return names.some(resembles) || words.some((word) => isQuotedIn(word, asset)) ? 'unclear' : 'other'
}

export function isAsset(text: string | undefined, asset: string): boolean {
  return text !== undefined && typeof matchAsset(text, asset) === 'number'
}

/** Whether a text can be a trading pair whose prices are in the asset, such as `LINK-ETH` or `LINKETH`. */
export function isQuotedIn(text: string, asset: string): boolean {
  if (!/^[\w/-]{5,20}$/.test(text)) return false
  const upper = text.toUpperCase()
  return listNames(asset).some((name) => {
    const start = upper.endsWith(name) ? upper.slice(0, -name.length) : ''
    // Without a separator, only upper case tells a pair from a name such as Elizabeth.
    const isPair = text === upper || /[/_-]$/.test(start)
    return isPair && start.length > 1 && !TOKEN_PREFIXES.has(start)
  })
}

/** Whether a text looks like any trading pair, such as `SOL_USDT` or `SOLUSDT`. */
export function isTradingPair(text: string): boolean {
  const [, first = '', second = ''] = /^([A-Z\d]{2,10})[/_-]([A-Z]{3,5})$/.exec(text) ?? []
  return isCurrency(first) || isCurrency(second) || /^[A-Z\d]{2,10}(?:USD[TC]?|EUR|BTC)$/.test(text)
}

function listNames(asset: string): readonly string[] {
  return [asset, ...(NAMES[asset] ?? [])]
}

/** Whether a long name differs only in its vowels, like `Etherium`. */
function isMisspelled(text: string, name: string): boolean {
  return name.length > 6 && removeVowels(text) === removeVowels(name)
}

function removeVowels(word: string): string {
  return word.replace(/(?!^)[AEIOUY]/g, '')
}

/** Whether a text is the name followed by a suffix or a currency. Kraken prefixes currencies with X or Z. */
function startsPair(text: string, name: string): boolean {
  const rest = text.startsWith(name) ? text.slice(name.length) : ''
  return TICKER_SUFFIX.test(rest) || isCurrency(rest) || isCurrency(rest.replace(/^[/_XZ-]/, ''))
}

function sortLetters(word: string): string {
  return Array.from(word).toSorted().join('')
}

/** Finds the unit in a header or title, such as `Amount (gwei)` or `Bitcoin wallet`. The asset takes precedence over other currencies. */
export function findUnit(text: string, asset: string): string | undefined {
  const names = splitWords(text).filter((word) => isAsset(word, asset))
  return names.find((word) => matchAsset(word, asset) !== 0) ?? names[0] ?? findOtherCurrency(text, asset)
}

/** Whether a header or title mentions the asset or one of its units. */
export function mentionsAsset(text: string, asset: string): boolean {
  return splitWords(text).some((word) => isAsset(word, asset))
}

/** Finds a currency other than the asset in a header, such as `Value (USD)`. */
export function findOtherCurrency(header: string, asset: string): string | undefined {
  return splitWords(header).find((word) => isCurrency(word) && !isAsset(word, asset))
}

/** `amountETH` is two words, but `stETH` is one. */
function splitWords(text: string): readonly string[] {
  const spaced = text.replace(/([a-z]{4}|\beth|\busd)([A-Z])/g, '$1 $2').replace(/(amount|value)(usd|eur)/, '$1 $2')
  return spaced.match(/\p{Sc}|\p{L}+/gu) ?? []
}
