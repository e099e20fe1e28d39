import { DAY_MS, HOUR_MS, type ZoneOffset } from '../../lib/moment.ts'
import { asSentence, parseIsoTime, parseJson, shortId } from '../../lib/text.ts'
import { signersFault } from '../days/day-proof.ts'
import { type DayRules, dayLabel } from '../days/day-record.ts'
import { versionId } from '../members/network-version.ts'
import { type SignedVersionJson, readVersion } from '../members/version-json.ts'
import { isSimulatedNetwork } from '../network.ts'
import { formatPrice, parsePrice } from '../price.ts'
import { type DatedRecord, type StampReader, dateRecords, describeStamps } from '../stamps/verify-stamps.ts'
import { type PriceList, signersIn } from './price-list.ts'
import {
  readableMembers,
  readableMoments,
  readableNumber,
  readableSigners,
  readableSource,
  readableTime,
} from './readable-text.ts'
import { readCloses } from './verify-daily-closes.ts'
import { type MomentsProof, readMoments } from './verify-moments.ts'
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
  const kind = (['closes', 'moments'] as const).find((id) => textOf(id) !== undefined)
  const prices = kind ? readPriceList(kind, textOf(kind) ?? '', textsIn(html, 'class="shown"')) : readReceipt(html)
  if (prices === undefined) return undefined
  const { network } = prices.kind === 'price' ? prices.price.statement : prices.list
  if (isSimulatedNetwork(network) && !SIMULATED.test(html)) {
    throw new RangeError('it does not say that its prices are simulated')
  }
  const json = parseJson(textOf('versions') ?? '[]')
  if (json === undefined) throw new RangeError('the versions of its network are malformed')
  const versions: readonly unknown[] = [json].flat()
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

/**
 * Reads the proofs of several prices, and compares what their file shows with what was signed.
 *
 * @param shown - the texts of all elements of the class `shown`; undefined for proofs without a page
 * @throws {RangeError} when it was changed or damaged
 */
export function readPriceList(kind: HtmlList['kind'], json: string, shown?: readonly string[]): HtmlList {
  try {
    const proof: unknown = JSON.parse(json)
    const list = kind === 'closes' ? readCloses(proof) : readMoments(proof)
    const difference = shown && differenceOf(list, shown)
    if (shown === undefined || difference === undefined) return { kind, list }
    const offsets = kind === 'moments' ? offsetsShown(proof as MomentsProof, shown) : []
    const former = offsets.length === 0 ? list : readMoments({ ...(proof as MomentsProof), offsets })
    if (differenceOf(former, shown) === undefined) return { kind, list: former }
    throw new RangeError(difference)
  } catch (error) {
    throw error instanceof RangeError ? error : new RangeError('its proofs are malformed', { cause: error })
  }
}

function differenceOf(list: PriceList, shown: readonly string[]): string | undefined {
  const { pair, network, about, prices, formerNames } = list
  const texts = [pair, network, ...about, ...prices.flatMap((price) => price.texts)]
  const changed = texts.findIndex((text, index) => text !== shown[index] && formerNames?.get(text) !== shown[index])
  if (changed >= 0) return `it shows "${shown[changed] ?? ''}" where "${texts[changed] ?? ''}" was signed`
  return shown.length > texts.length ? 'it shows more than was signed' : undefined
}

/**
 * Derives the UTC offsets from the times that a file displays, because release 0.4 didn't store them. The time zone's
 * rules may have changed since the file was written.
 */
function offsetsShown({ offsets, moments }: MomentsProof, shown: readonly string[]): readonly ZoneOffset[] {
  if (offsets !== undefined) return []
  return moments.flatMap((moment, index) => {
    if (moment.rule !== undefined) return []
    // After the pair, the network and the time zone, each moment has four texts.
    const shownMs = parseIsoTime(`${shown[3 + 4 * index]?.replace(' ', 'T')}.000Z`)
    const offset = shownMs && shownMs - Math.floor(moment.at / 1_000) * 1_000
    return offset === undefined ? [] : { from: moment.at - DAY_MS, offset }
  })
}

/** Release 0.3 lists this under "What it does not prove", because its files omit records for days without a price. */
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

function textsOfPrice(html: string, { id, statement, signers, record }: SignedPrice): Texts {
  const { pair, price, round, observedAt, source, proposer } = statement
  const [amount, quote = ''] = [formatPrice(price), pair.split('-')[1]]
  const days = record === undefined ? [] : [record.day, record.signedDay]
  return {
    ...textsOfFeed(statement),
    price: [amount, `${readableNumber(amount)} ${quote}`],
    time: textsIn(html, 'id="time"').flatMap((text) => text.split(' ').concat(text, localTimes(observedAt))),
    round: [String(round)],
    source: [source, readableSource([source]), readableSource(source.split('.'))],
    id: [id, shortId(id)],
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

/** The first price in a file, from which its network and the length of rounds follow. */
export function firstPrice(file: HtmlPrices): SignedPrice | undefined {
  return file.kind === 'price' ? file.price : file.list.prices.flatMap(({ prices }) => prices)[0]
}

/** Verifies the time-stamps in a file. @returns the records of its days, as far as they count for the reader */
export function datePrices(file: HtmlPrices, rules: DayRules, trust: StampReader): Promise<readonly DatedRecord[]> {
  const all =
    file.kind === 'price' ? [file.price.record ?? []].flat() : file.list.prices.flatMap(({ provenBy }) => provenBy)
  const counted = all.filter(({ signedDay, signers }) => signersFault({ day: signedDay }, signers, rules) === undefined)
  return dateRecords(counted, rules, trust)
}

export const READABLE_STAMPS = { one: 'the prices', several: 'the prices', timeText: readableTime }

/** What the page of a file says of its stamps. It has no text that the file could choose. */
export function stampSentences(records: readonly DatedRecord[]): string {
  const { texts, faults } = describeStamps(records, READABLE_STAMPS)
  const fault = faults.length === 0 ? [] : ['a time-stamp in this file cannot be confirmed here']
  return [...fault, ...texts].map(asSentence).join(' ')
}
