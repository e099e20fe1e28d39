/** Compares the page of a file without a format number with its signed data. FROZEN: see `read-legacy-file.ts`. */
import type { Address } from '../../../protocol/address.ts'
import { type Member, type NetworkVersion, getVersionId } from '../../../protocol/members/network-version.ts'
import { formatPrice } from '../../../protocol/price.ts'
import { type FilePrices, type PageDifference, getNetwork } from '../../../protocol/proofs/file-prices.ts'
import { getListSigners } from '../../../protocol/proofs/price-list.ts'
import type { SignedPrice } from '../../../protocol/proofs/verify-price.ts'
import type { DatedRecord } from '../../../protocol/timestamps/verify-timestamps.ts'
import { type Placeholders, collapseWhitespace, findUnknownContent, readText } from './page-parts.ts'
import { type LegacyFile, type LegacyTable, findTexts } from './read-legacy-file.ts'
import * as wording from './wording.ts'

const HOUR_MS = 3_600_000
const MAX_QUOTATION_LENGTH = 200

interface VerifiedContext {
  /** The verified versions in the file, oldest first. */
  readonly versions: readonly NetworkVersion[]
  readonly records: readonly DatedRecord[]
}

/** The strings that each placeholder stands for. */
type Values = Readonly<Record<string, readonly string[]>>

/** @returns undefined if the page displays the signed data and nothing else */
export function compareLegacyPage(
  html: string,
  file: LegacyFile,
  { versions, records }: VerifiedContext,
): PageDifference | undefined {
  const changedFact = file.difference ?? findChangedFact(html, file, versions.at(-1)?.members ?? [])
  if (changedFact !== undefined) return changedFact
  // A copy that a browser has saved may repeat what has just been verified about the timestamps.
  const note = wording.formatTimestampNote(records, getNetwork(file.prices))
  const page = html.replace(`id="stamps">${note}<`, 'id="stamps"><')
  const unknown = findUnknownContent(page, buildPlaceholders(html, file, versions))
  if (unknown === undefined) return undefined
  return { kind: 'other-content', added: [collapseWhitespace(unknown).slice(0, MAX_QUOTATION_LENGTH)], removed: [] }
}

const RECEIPT_HEADLINE =
  /<h1>\s*(?:Simulated:\s*)?1 <span>(?<asset>[^<]*)<\/span> was\s*<strong>(?<price>[^<]*)<\/strong>\s*(?:at <span>(?<source>[^<]*)<\/span>\s*)?on <span>(?<time>[^<]*)</
const LIST_HEADLINE =
  /<h1>[^<]* of 1 <span>(?<asset>[^<]*)<\/span> in\s*<span>(?<currency>[^<]*)<\/span>[^<]* from <span>(?<start>[^<]*)<\/span> to <span>(?<end>[^<]*)</
const SIGNED_BY = /<p>Signed by <b>([^<]*)<\/b><span id="claim"/g
const NAMED_SIGNER = /<span class="name">([^<]*)<\/span>\s*<span class="signer(?: confirmed)?">([^<]*)</g
const PRICE_CELLS = /<td hidden(?:="")? class="shown">([^<]*)<\/td>\s*<td>([^<]*)</g

/** A fact's name, its HTML on the page, and the strings that would be correct. */
type DisplayedFact = readonly [fact: string, html: string, correct: readonly string[]]

/** Release 0.5 repeats signed values in a form for people. Earlier releases display only the values that are verified. */
function findChangedFact(html: string, file: LegacyFile, members: readonly Member[]): PageDifference | undefined {
  const { prices } = file
  const headline = (prices.kind === 'price' ? RECEIPT_HEADLINE : LIST_HEADLINE).exec(html)?.groups
  if (headline === undefined) return undefined
  const correct = buildHeadlineValues(file)
  const signers = wording.formatSigners(listSigners(prices), members)
  const findName = (signer: string): string => members.findLast((member) => member.signer === signer)?.name ?? ''
  const facts = [
    ...Object.entries(headline).flatMap(([fact, text]): DisplayedFact[] =>
      text === undefined ? [] : [[fact, text, correct[fact] ?? []]],
    ),
    ...Array.from(html.matchAll(SIGNED_BY), ([, text = '']): DisplayedFact => ['signers', text, [signers]]),
    ...Array.from(html.matchAll(NAMED_SIGNER), ([, name = '', signer = '']): DisplayedFact => {
      return ['signer name', name, [findName(signer)]]
    }),
    ...Array.from(html.matchAll(PRICE_CELLS), ([, decimal = '', text = '']): DisplayedFact => {
      return ['price', text, [wording.formatAmount(decimal)]]
    }),
  ]
  const changed = facts.find(([, text, values]) => !values.map(collapseWhitespace).includes(readText(text)))
  if (changed === undefined) return undefined
  const [fact, text, [signed = '']] = changed
  return { kind: 'changed-fact', fact, displayed: readText(text).slice(0, MAX_QUOTATION_LENGTH), signed }
}

function buildHeadlineValues({ prices, table }: LegacyFile): Values {
  const { pair } = prices.kind === 'price' ? prices.price.statement : prices.list
  const [base = '', quote = ''] = pair.split('-')
  if (prices.kind === 'price') {
    const { price, source, observedAt } = prices.price.statement
    return {
      asset: [base],
      price: [`${wording.formatAmount(formatPrice(price))} ${quote}`],
      source: [wording.formatSource(source.split('.')), wording.formatSource([source])],
      time: [wording.formatLongTime(observedAt)],
    }
  }
  const formatDay = ([at = '']: readonly string[] = []): readonly string[] => [
    wording.spellOutDates(prices.kind === 'closes' ? at : at.slice(0, 10)),
  ]
  return { asset: [base], currency: [quote], start: formatDay(table?.rows[0]), end: formatDay(table?.rows.at(-1)) }
}

function listSigners(prices: FilePrices): Iterable<Address> {
  return prices.kind === 'price' ? prices.price.signers : getListSigners(prices.list)
}

/** The order of the values matters, because a string in a sentence is replaced with its last placeholder. */
export function buildPlaceholders(html: string, file: LegacyFile, versions: readonly NetworkVersion[]): Placeholders {
  const { prices, table } = file
  const { network, pair } = prices.kind === 'price' ? prices.price.statement : prices.list
  const [base = '', quote = ''] = pair.split('-')
  const values: Values = {
    signers: [wording.formatSigners(listSigners(prices), versions.at(-1)?.members ?? [])],
    name: versions.flatMap(listNames),
    fingerprint: versions.map(getVersionId),
    network: [network],
    pair: [pair],
    base: [base],
    quote: [quote],
    ...(prices.kind === 'price' && buildReceiptValues(html, prices.price)),
    ...(table !== undefined && { ...buildTableValues(table), signer: [...listSigners(prices)] }),
  }
  const placeholders = new Map<string, readonly string[]>()
  for (const [name, texts] of Object.entries(values)) {
    for (const text of new Set(texts.map(collapseWhitespace))) {
      placeholders.set(text, [...(placeholders.get(text) ?? []), `$${name}`])
    }
  }
  return placeholders
}

function listNames({ members }: NetworkVersion): readonly string[] {
  const present = members.filter(({ toRound }) => toRound === 0).map(({ signer }) => signer)
  return [...members.map(({ name, signer }) => name || signer), wording.formatSigners(present, members)]
}

function buildReceiptValues(html: string, { id, statement, signers, record }: SignedPrice): Values {
  const { pair, price, round, observedAt, source, proposer } = statement
  const decimal = formatPrice(price)
  const days = record === undefined ? [] : [record.day, record.signedDay]
  // The script added the reader's local time, in any time zone from UTC-12:00 to UTC+14:45.
  const localTimes = Array.from({ length: 4 * 27 }, (_, quarter) =>
    wording.formatLongTime(observedAt, (quarter / 4 - 12) * HOUR_MS),
  )
  return {
    price: [decimal, `${wording.formatAmount(decimal)} ${pair.split('-')[1]}`],
    time: findTexts(html, 'id="time"').flatMap((text) => text.split(' ').concat(text, localTimes)),
    round: [String(round)],
    source: [source, wording.formatSource([source]), wording.formatSource(source.split('.'))],
    id: [id, id.slice(0, 10)],
    day: days.map((day) => wording.formatDayLabel(day, statement)),
    signer: [proposer, ...signers, ...(record?.signers ?? [])],
    signature: findTexts(html, 'class="signature"').filter((text) => /^0x[0-9a-f]{130}$/.test(text)),
  }
}

function buildTableValues({ header, rows, offsets }: LegacyTable): Values {
  // In the footer of printed pages, times have no colons.
  const days = rows.flatMap(([at = '']) =>
    at.split(' ').concat(at, at.replaceAll(':', ''), wording.spellOutDates(at), wording.spellOutDates(at.slice(0, 10))),
  )
  const changes = offsets.filter(({ offset }, index) => offset !== offsets[index - 1]?.offset)
  const periods = changes.map(({ from, offset }, index) => {
    const start = index === 0 ? '' : `from ${wording.formatIsoTime(from)} on `
    return `${start}${wording.formatOffset(offset)}`
  })
  return {
    zone: header,
    offsets: [periods.join(', '), wording.spellOutDates(periods.join(', '))],
    year: days.map((day) => day.slice(0, 4)),
    day: days,
  }
}
