/** What else the asset of a pair is called. */
const NAMES: Readonly<Record<string, readonly string[]>> = {
  ETH: ['ETHER', 'ETHEREUM', 'XETH', 'ETH2.S', 'Ξ', 'イーサリアム'],
  BTC: ['BITCOIN', 'XBT', 'XXBT', '₿', 'ビットコイン'],
}

/** Smaller units, as powers of ten. */
const UNITS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  ETH: { GWEI: -9, WEI: -18 },
  BTC: { MBTC: -3, SAT: -8, SATS: -8, SATOSHI: -8, SATOSHIS: -8 },
}

/** Currencies and assets whose names are no other words, also in lower case. */
const COMMON: ReadonlySet<string> = new Set(
  `$ € £ ¥ 円 USD EUR GBP CHF JPY CAD AUD DOLLAR DOLLARS EURO EUROS USDT USDC EURC DAI BUSD ETH ETHER ETHEREUM WETH STETH
  BTC XBT BITCOIN SATOSHI SATS LTC LITECOIN BCH XRP SOLANA BNB DOGE DOGECOIN XMR MONERO MATIC AVAX TRX XLM`.split(
    /\s+/,
  ),
)
const OFFICIAL: ReadonlySet<string> = new Set([...Intl.supportedValuesOf('currency'), 'SOL'])

/** Whether a word is the name of a currency or of a well-known asset. */
export function isCurrency(word: string): boolean {
  return COMMON.has(word.toUpperCase()) || OFFICIAL.has(word) || /^[a-z]{1,3}(?:ETH|BTC)$/.test(word)
}

/**
 * How the name of a unit relates to an asset: the power of ten that amounts of it are in, or that it is another one. `unclear`
 * names resemble that of the asset, or are no names.
 */
export type AssetMatch = number | 'other' | 'unclear'

/** As `ETH`, `Ethereum (ETH)`, `gwei`, `ETH.F` of Kraken, or the pairs `ETH/EUR` and `ETHUSDT`. */
export function matchAsset(text: string, asset: string): AssetMatch {
  if (text === asset) return 0
  const names = [asset, ...(NAMES[asset] ?? [])]
  const plain = text.toUpperCase().replace(/[\s.:]+$/, '')
  const [, outer = plain, inner = ''] = /^(.*\S) ?\(([^)]+)\)$/.exec(plain) ?? []
  const exponent = UNITS[asset]?.[plain]
  if (exponent !== undefined) return exponent
  if (/CLASSIC|CASH|GOLD|\bSV\b|\bLP\b|POOL|PERP|SWAP/.test(plain)) return 'other'
  // As `Wrapped Ether (WETH)`, and `Ethereum (USDC)` for the network of a token.
  if (isCurrency(inner) && !names.includes(inner)) return names.includes(outer) ? 'unclear' : 'other'
  if (names.some((name) => outer === name || isMisspelt(outer, name) || isPairOf(outer, name))) return 0
  if (/^[A-Z\d]{2,6}$/.test(outer) && names.includes(inner)) return 'other'
  const resembles = (word: string): boolean =>
    names.some((name) => word === name || lettersOf(plain) === lettersOf(name) || isPairIn(word, name)) ||
    names.some((name) => name.length > 6 && word.startsWith(name.slice(0, 5)))
  const isNoName =
    /^[^\p{L}\p{Sc}]*$|^(?:N\/?A|DIT+O|DTO|SAME|NULL|UNKNOWN|CRYPTO)$|[\p{sc=Cyrillic}\p{sc=Greek}\p{Cc}]/u.test(plain)
  return isNoName || plain.split(/[^\p{L}]+/u).some(resembles) ? 'unclear' : 'other'
}

/** Whether a long name has other vowels only, as `Etherium`. */
function isMisspelt(text: string, name: string): boolean {
  return name.length > 6 && text.replace(/(?!^)[AEIOUY]/g, '') === name.replace(/(?!^)[AEIOUY]/g, '')
}

/** Whether a text is the name and what exchanges append: a currency, which Kraken begins with X or Z, or a network. */
function isPairOf(text: string, name: string): boolean {
  const rest = text.startsWith(name) ? text.slice(name.length) : ''
  const isNetwork = /^\.[A-Z]$|^[._-](?:CHAIN|ERC20|MAINNET|ETH|BASE|ARB\w*|OP\w*)$/.test(rest)
  return isNetwork || isCurrency(rest) || isCurrency(rest.replace(/^[/XZ-]/, ''))
}

/** Whether a word can be a pair whose prices are in the asset, as `LINKETH`. The other prefixes are those of tokens. */
function isPairIn(word: string, name: string): boolean {
  const start = word.endsWith(name) ? word.slice(0, -name.length) : ''
  return start.length > 1 && !/^(?:W?ST|CB|WB|WE|EZ|RS|S?FRX)$/.test(start)
}

/** The same for words with exchanged letters. */
function lettersOf(word: string): string {
  return Array.from(word).toSorted().join('')
}

/**
 * What a heading or title says that amounts are of, such as `Amount (ETH)` or `Bitcoin wallet`.
 *
 * @returns the name of the asset or of one of its units, else of another currency; undefined if it has none
 */
export function unitIn(text: string, asset: string): string | undefined {
  const own = wordsOf(text).filter((word) => isAsset(word, asset))
  return own.find((word) => matchAsset(word, asset) !== 0) ?? own[0] ?? otherCurrencyIn(text, asset)
}

/** Whether a heading or title names the asset, or one of its units. */
export function namesAsset(text: string, asset: string): boolean {
  return wordsOf(text).some((word) => isAsset(word, asset))
}

export function isAsset(text: string | undefined, asset: string): boolean {
  return text !== undefined && typeof matchAsset(text, asset) === 'number'
}

/** The currency that a heading names, such as `Value (USD)`, if it is another one than the asset. */
export function otherCurrencyIn(heading: string, asset: string): string | undefined {
  return wordsOf(heading).find((word) => isCurrency(word) && !isAsset(word, asset))
}

/** `amountETH` has two, and `stETH` one. */
function wordsOf(text: string): readonly string[] {
  const spaced = text.replace(/([a-z]{4}|\beth|\busd)([A-Z])/g, '$1 $2').replace(/(amount|value)(usd|eur)/, '$1 $2')
  return spaced.match(/\p{Sc}|\p{L}+/gu) ?? []
}
