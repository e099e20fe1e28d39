/**
 * Reads the HTML files of releases 0.2 to 0.5, which have no format number. FROZEN: no later release writes such files, so
 * this folder never needs to change. It has its own copy of all the wording that it compares them with.
 */
import { parseIsoTime, tryParseJson } from '../../../lib/text.ts'
import { DAY_MS, type ZoneOffset, formatLocalTime } from '../../../lib/time.ts'
import { isSimulatedNetwork } from '../../../protocol/network.ts'
import { type Price, formatPrice, computeMeanPrice, parsePrice } from '../../../protocol/price.ts'
import {
  type FilePrices,
  type PageDifference,
  type SeveralPrices,
  findFirstPrice,
  getNetwork,
} from '../../../protocol/proofs/file-prices.ts'
import type { ListedPrice, PriceList } from '../../../protocol/proofs/price-list.ts'
import { type ClosesProof, verifyClosesProof } from '../../../protocol/proofs/verify-daily-closes.ts'
import { type MomentsProof, verifyMomentsProof } from '../../../protocol/proofs/verify-moments.ts'
import { verifySignedPrice } from '../../../protocol/proofs/verify-price.ts'
import { formatDayLabel, formatDayNumber, formatIsoTime } from './wording.ts'

export interface LegacyFile {
  readonly prices: FilePrices
  /** The content of `#versions`, which is not verified yet. */
  readonly versions: readonly unknown[]
  /** The strings that a file with several prices must display. Undefined for a receipt. */
  readonly table: LegacyTable | undefined
  /** Set if an element of the class `shown` differs from the signed data. */
  readonly difference: PageDifference | undefined
}

export interface LegacyTable {
  /** The first and the last day, or the time zone. */
  readonly header: readonly string[]
  /** Each row starts with the day or time, followed by the price. */
  readonly rows: readonly (readonly string[])[]
  readonly offsets: readonly ZoneOffset[]
}

/** The class on the body makes the warning visible. */
const SIMULATED_WARNING = /<body[^<>]* class="[^"]*simulated[^]* class="mark[^<>]*>[^<]* simulated/

/** Release 0.3 lists this under "What it does not prove", because its files omit records for days without a price. */
const EMPTY_DAYS_DISCLAIMER = '<li>That a day without a price had none.</li>'

/**
 * Verifies the signed data in a file, which may be a copy that a browser has saved.
 *
 * @returns undefined if it is some other web page
 * @throws {RangeError} if the data was changed or is corrupt
 */
export function readLegacyFile(html: string): LegacyFile | undefined {
  const content = readContent(html)
  if (content === undefined) return undefined
  if (isSimulatedNetwork(getNetwork(content.prices)) && !SIMULATED_WARNING.test(html)) {
    throw new RangeError('it does not say that its prices are simulated')
  }
  const versions = tryParseJson(findTexts(html, 'id="versions"')[0] ?? '[]')
  if (versions === undefined) throw new RangeError('its member list is malformed')
  return { ...content, versions: [versions].flat() }
}

type Content = Omit<LegacyFile, 'versions'>

function readContent(html: string): Content | undefined {
  const [closes] = findTexts(html, 'id="closes"')
  const [moments] = findTexts(html, 'id="moments"')
  try {
    if (closes !== undefined) return readClosesFile(html, tryParseJson(closes) as ClosesProof)
    if (moments !== undefined) return readPaymentsFile(html, tryParseJson(moments) as MomentsProof)
    return readReceipt(html)
  } catch (error) {
    // Untrusted JSON of the wrong shape makes the verifiers fail with a TypeError.
    throw error instanceof TypeError ? new RangeError('its data is malformed', { cause: error }) : error
  }
}

/** A receipt has no separate copy of its data: the displayed values are verified. */
function readReceipt(html: string): Content | undefined {
  const signatures = findTexts(html, 'class="signature"')
  if (signatures.length === 0) return undefined
  const findText = (id: string): string => findTexts(html, `id="${id}"`).join(' ')
  const statement = {
    network: findText('network'),
    pair: `${findText('base')}-${findText('quote')}`,
    price: parsePrice(findText('price')),
    round: Number(findText('round')),
    observedAt: parseIsoTime(findText('time').replace(' UTC', 'Z').replace(' ', 'T')),
    source: findText('source'),
    proposer: findText('proposer'),
  }
  const signers = findTexts(html, 'class="signer"')
  const price = verifySignedPrice({
    id: findText('id'),
    statement,
    signatures: signers.map((signer, index) => ({ signer, signature: signatures[index] ?? '' })),
    signedDay: findText('signed-day'),
  })
  const validSigners = new Set<string>([...price.signers, ...(price.record?.signers ?? [])])
  const invalidSigner = signers.find((signer) => !validSigners.has(signer))
  if (invalidSigner !== undefined) throw new RangeError(`the signature of ${invalidSigner.slice(0, 42)} is invalid`)
  return { prices: { kind: 'price', price }, table: undefined, difference: undefined }
}

function readClosesFile(html: string, proof: ClosesProof): Content {
  const prices: SeveralPrices = { kind: 'closes', list: verifyClosesProof(proof) }
  const { list } = prices
  const anyPrice = findFirstPrice(prices)?.statement
  const buildTable = (formatDay: (day: number) => string): LegacyTable => {
    const rows = proof.days.map(({ day, isUnproven }, index) => {
      const close = list.prices[index]?.prices[0]?.statement
      if (close === undefined) return [formatDay(day), isUnproven === true ? 'not signed' : 'no price', '–']
      return [formatDay(day), formatPrice(close.price), formatIsoTime(close.observedAt).slice(11, 19)]
    })
    return { header: [rows[0]?.[0] ?? '', rows.at(-1)?.[0] ?? ''], rows, offsets: [] }
  }
  // Release 0.3 labels simulated days by their rounds.
  const byRounds = buildTable((day) => formatDayNumber(day, list.network))
  const table = anyPrice === undefined ? byRounds : buildTable((day) => formatDayLabel(day, anyPrice))
  const displayed = findTexts(html, 'class="shown"')
  const difference = compareTable(displayed, list, byRounds) && compareTable(displayed, list, table)
  const provenList = html.includes(EMPTY_DAYS_DISCLAIMER) ? dropLeadingUnprovenDays(list) : list
  return { prices: { kind: 'closes', list: provenList }, table, difference }
}

function dropLeadingUnprovenDays(list: PriceList): PriceList {
  const first = list.prices.findIndex(({ prices, shown }) => prices.length > 0 || shown !== 'unproven')
  if (first < 1) return list
  const prices = list.prices.slice(first)
  const about = [prices[0], prices.at(-1)].map((entry) => entry?.texts[0] ?? '')
  return { ...list, about, prices, unprovenBefore: list.prices.slice(0, first).map(({ texts: [day] }) => day) }
}

function readPaymentsFile(html: string, proof: MomentsProof): Content {
  const displayed = findTexts(html, 'class="shown"')
  const content = readPayments(proof, displayed)
  if (content.difference === undefined || proof.offsets !== undefined) return content
  // Release 0.4 didn't store the offsets, and the time zone's rules may have changed since the file was written.
  const offsets = deriveOffsets(proof, displayed)
  const retried = offsets.length === 0 ? content : readPayments({ ...proof, offsets }, displayed)
  return retried.difference === undefined ? retried : content
}

function readPayments(proof: MomentsProof, displayed: readonly string[]): Content {
  const list = verifyMomentsProof(proof)
  const offsets = proof.timeZone === 'UTC' ? undefined : proof.offsets
  const formatTime = (ms: number): string => formatLocalTime(ms, offsets ?? proof.timeZone)
  const rows = list.prices.map((entry) => buildPaymentRow(entry, formatTime))
  const table = { header: [proof.timeZone], rows, offsets: offsets ?? [] }
  return { prices: { kind: 'moments', list }, table, difference: compareTable(displayed, list, table) }
}

function buildPaymentRow({ at, rule, prices }: ListedPrice, formatTime: (ms: number) => string): readonly string[] {
  const requested = typeof at === 'number' ? formatTime(at) : at
  const [first] = prices
  if (rule === 'mean' || first === undefined) {
    return [
      requested,
      formatPrice(computeMeanPrice(prices.map(({ statement }) => statement.price)) as Price),
      'mean',
      '–',
    ]
  }
  return [requested, formatPrice(first.statement.price), formatTime(first.statement.observedAt), first.id.slice(0, 10)]
}

function deriveOffsets({ moments }: MomentsProof, displayed: readonly string[]): readonly ZoneOffset[] {
  return moments.flatMap((entry, index) => {
    if (entry.rule !== undefined) return []
    // After the pair, the network and the time zone, each row has four strings.
    const localMs = parseIsoTime(`${displayed[3 + 4 * index]?.replace(' ', 'T')}.000Z`)
    if (localMs === undefined) return []
    return { from: entry.at - DAY_MS, offset: localMs - Math.floor(entry.at / 1_000) * 1_000 }
  })
}

function compareTable(displayed: readonly string[], list: PriceList, table: LegacyTable): PageDifference | undefined {
  const signed = [list.pair, list.network, ...table.header, ...table.rows.flat()]
  const changed = signed.findIndex((text, index) => text !== displayed[index])
  if (changed < 0 && displayed.length === signed.length) return undefined
  const index = changed < 0 ? signed.length : changed
  return { kind: 'changed-fact', fact: 'value', displayed: displayed[index] ?? '', signed: signed[index] ?? '' }
}

/** Returns the text of each element that has an attribute, such as `id="price"`. */
export function findTexts(html: string, attribute: string): readonly string[] {
  const elements = html.matchAll(new RegExp(`<[^<>]* ${attribute}(?: [^<>]*)?>([^<]*)<`, 'g'))
  return Array.from(elements, ([, text = '']) => text.trim())
}
