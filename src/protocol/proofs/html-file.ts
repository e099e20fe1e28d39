import { HOUR_MS } from '../../lib/moment.ts'
import { parseIsoTime, shortId } from '../../lib/text.ts'
import { dayLabel } from '../days/day-record.ts'
import { versionId } from '../members/network-version.ts'
import { type SignedVersionJson, readVersion } from '../members/version-json.ts'
import { isSimulatedNetwork } from '../network.ts'
import { formatPrice, parsePrice } from '../price.ts'
import { statementId } from '../typed-data.ts'
import { type PriceList, signersIn } from './price-list.ts'
import { readPriceList } from './read-price-list.ts'
import {
  readableMembers,
  readableMoments,
  readableNumber,
  readableSigners,
  readableSource,
  readableTime,
} from './readable-text.ts'
import { type SignedPrice, readSignedPrice } from './verify-price.ts'

/** The price or prices of an HTML file, with valid signatures and hashes. */
export type HtmlPrices = { readonly kind: 'price'; readonly price: SignedPrice } | HtmlList

export interface HtmlList {
  readonly kind: 'closes' | 'moments'
  readonly list: PriceList
}

/** Texts of a page that were signed, or follow from it, with names such as `$price`. One text can be several things. */
export type SignedTexts = ReadonlyMap<string, readonly string[]>

export type HtmlFile = HtmlPrices & {
  readonly network: string
  readonly signed: SignedTexts
  /** Those of the network, as the HTTP API has them: nothing of them is trusted. */
  readonly versions: readonly unknown[]
}

/**
 * Reads a file of `gossip-price prove --html`, `prices --html` or `value`, also one that a browser has saved.
 *
 * @returns undefined for another file
 * @throws {RangeError} when it was changed or damaged
 */
export function readHtmlFile(html: string): HtmlFile | undefined {
  const textOf = (id: string): string | undefined => textsIn(html, `id="${id}"`)[0]
  const prices = readPriceList(textOf, textsIn(html, 'class="shown"')) ?? readReceipt(html)
  if (prices === undefined) return undefined
  const { network } = prices.kind === 'price' ? prices.price.statement : prices.list
  if (isSimulatedNetwork(network) && !SIMULATED.test(html)) {
    throw new RangeError('it does not say that its prices are simulated')
  }
  const versions = readVersions(textOf('versions'))
  const read = versions.flatMap((item) => {
    const version = readVersion((item as Partial<SignedVersionJson> | null)?.version)
    return 'fault' in version ? [] : [version]
  })
  const signers = prices.kind === 'price' ? prices.price.signers : signersIn(prices.list)
  const texts: Texts = {
    signers: [readableSigners(signers, read.at(-1)?.members)],
    name: read.flatMap((version) =>
      version.members.map(({ name, signer }) => name || signer).concat(readableMembers(version)),
    ),
    fingerprint: read.map(versionId),
    ...(prices.kind === 'price' ? textsOfPrice(html, prices.price) : textsOfList(prices.list)),
  }
  const signed = new Map<string, readonly string[]>()
  for (const [name, list] of Object.entries(texts)) {
    for (const text of new Set(list)) signed.set(text, [...(signed.get(text) ?? []), `$${name}`])
  }
  const proven = prices.kind === 'price' ? prices : { ...prices, list: provenPart(html, prices.list) }
  return { ...proven, network, versions, signed }
}

/** What files of commit 80a74b8d show below "What it does not prove". They have no records of days without a price. */
const NOT_PROVEN = '<li>That a day without a price had none.</li>'

/** Leaves out the days before the first price of a pair if the page says that it does not prove them. */
function provenPart(html: string, list: PriceList): PriceList {
  const first = list.prices.findIndex(({ prices, shown }) => prices.length > 0 || shown !== 'unproven')
  if (first < 1 || !html.includes(NOT_PROVEN)) return list
  const [before, prices] = [list.prices.slice(0, first), list.prices.slice(first)]
  const about = [prices[0], prices.at(-1)].map((price) => price?.texts[0] ?? '')
  return { ...list, about, prices, unprovenBefore: before.map(({ texts: [day] }) => day) }
}

/** A class of the body, which files of released versions need to show the warning, and this. */
const SIMULATED = /<body[^<>]* class="[^"]*simulated[^]* class="mark[^<>]*>[^<]* simulated/

function readVersions(json = '[]'): readonly unknown[] {
  try {
    return [JSON.parse(json)].flat()
  } catch (cause) {
    throw new RangeError('the versions of its network are malformed', { cause })
  }
}

/** See `src/api/receipt.ts`. */
function readReceipt(html: string): HtmlPrices | undefined {
  const signatures = textsIn(html, 'class="signature"')
  if (signatures.length === 0) return undefined
  const textOf = (id: string): string => textsIn(html, `id="${id}"`).join(' ')
  const statement = {
    network: textOf('network'),
    pair: `${textOf('base')}-${textOf('quote')}`,
    price: parsePrice(textOf('price')),
    round: Number(textOf('round')),
    observedAt: parseIsoTime(textOf('time').replace(' UTC', 'Z').replace(' ', 'T')),
    source: textOf('source'),
    proposer: textOf('proposer'),
  }
  const signers = textsIn(html, 'class="signer"')
  const price = readSignedPrice({
    id: textOf('id'),
    statement,
    signatures: signers.map((signer, index) => ({ signer, signature: signatures[index] ?? '' })),
    signedDay: textOf('signed-day'),
  })
  return { kind: 'price', price }
}

/** By what they are. */
type Texts = Readonly<Record<string, readonly string[]>>

function textsOfPrice(html: string, { statement, signers, record }: SignedPrice): Texts {
  const { pair, price, round, observedAt, source, proposer } = statement
  const [amount, quote = ''] = [formatPrice(price), pair.split('-')[1]]
  const days = record === undefined ? [] : [record.day, record.signedDay]
  return {
    ...textsOfFeed(statement),
    price: [amount, `${readableNumber(amount)} ${quote}`],
    time: textsIn(html, 'id="time"').flatMap((text) => text.split(' ').concat(text, localTimes(observedAt))),
    round: [String(round)],
    source: [source, readableSource([source]), readableSource(source.split('.'))],
    id: [statementId(statement), shortId(statementId(statement))],
    day: days.map((day) => dayLabel(day, statement)),
    signer: [proposer, ...signers, ...(record?.signers ?? [])],
    signature: textsIn(html, 'class="signature"').filter((text) => /^0x[0-9a-f]{130}$/.test(text)),
  }
}

/** What clocks show at a time, in all time zones. */
function localTimes(ms: number): readonly string[] {
  return Array.from({ length: 4 * 27 }, (_, index) => readableTime(ms, (index / 4 - 12) * HOUR_MS))
}

function textsOfList(list: PriceList): Texts {
  const { about, prices, offsets } = list
  // Below printed pages, times have no colons.
  const days = prices.flatMap(({ texts: [at] }) =>
    at.split(' ').concat(at, at.replaceAll(':', ''), readableMoments(at), readableMoments(at.slice(0, 10))),
  )
  return {
    ...textsOfFeed(list),
    zone: about,
    offsets: [offsets, readableMoments(offsets)],
    year: days.map((day) => day.slice(0, 4)),
    day: days,
    signer: [...signersIn(list)],
  }
}

function textsOfFeed({ network, pair }: Pick<PriceList, 'network' | 'pair'>): Texts {
  const [base = '', quote = ''] = pair.split('-')
  return { network: [network], pair: [pair], base: [base], quote: [quote] }
}

/** The texts of all elements with an attribute. */
function textsIn(html: string, attribute: string): readonly string[] {
  const elements = html.matchAll(new RegExp(`<[^<>]* ${attribute}(?: [^<>]*)?>([^<]*)<`, 'g'))
  return Array.from(elements, ([, text = '']) => text.trim())
}
