import { parseJson } from '../../lib/text.ts'
import type { DayRules } from '../days/day-record.ts'
import { hashText } from '../eip712.ts'
import { toHex } from '../hex.ts'
import { SIMULATED_SUFFIX } from '../network.ts'
import type { PriceFault, PriceRules, RulesOfRound } from '../price-rules.ts'
import type { DatedRecord, StampReader } from '../stamps/verify-stamps.ts'
import { type PriceTypedData, typedMembers } from '../typed-data.ts'
import {
  type HtmlList,
  type HtmlPrices,
  datePrices,
  firstPrice,
  readHtmlFile,
  readPriceList,
  stampSentences,
} from './html-file.ts'
import { foreignPart } from './page-parts.ts'
import { type ListVerdict, judgeList } from './price-list.ts'
import { INCOMPLETE, NoPriceError, describeOther } from './other-files.ts'
import type { MomentsProof } from './verify-moments.ts'
import {
  type PriceVerdict,
  type ReaderRules,
  type SignedPrice,
  type SignedPriceText,
  dayRules,
  judgePrice,
  readSignedPrice,
} from './verify-price.ts'

/** `gossip-price verify FILE` and the page `/check` judge files by this code. */

/** Who reads a file. */
export interface FileReader {
  /** Takes the versions of its network that a file has: nothing of them is trusted. */
  readonly expectedWith: (versions: readonly unknown[]) => Expected | Promise<Expected>
  /** Of the pages that the present version writes: see `codeHashes`. */
  readonly pageCode: readonly string[]
  readonly stampTrust: StampReader
}

/** What a reader expects of prices. */
export interface Expected {
  readonly expected: RulesOfRound
  /** The network of proofs that do not name theirs. */
  readonly network: string | undefined
}

export type FileVerdict = InvalidFile | ValidFile

/** Nothing in it counts for the reader. */
export interface InvalidFile {
  readonly fault: { readonly code?: PriceFault['code'] | 'other-network' | 'no-price'; readonly message: string }
  /** What others have signed; undefined if it was changed or damaged. */
  readonly prices?: HtmlPrices
}

/** Its prices count for the reader. */
export type ValidFile = {
  readonly fault?: undefined
  /** The part of its page that can show other prices, since no known version writes it; undefined for an honest page. */
  readonly foreign?: string | undefined
  readonly rules: PriceRules
  readonly dayRules: DayRules
  /** The records of its days, and since when they are certain. */
  readonly dated: readonly DatedRecord[]
} & (
  | { readonly kind: 'price'; readonly price: SignedPrice; readonly verdict: PriceVerdict }
  | (HtmlList & { readonly verdict: ListVerdict })
)

/**
 * Verifies the prices in a file, or in a line of one.
 *
 * @throws {NoPriceError} when it has none
 */
export async function judgeFile(
  text: string,
  { expectedWith, pageCode, stampTrust }: FileReader,
): Promise<FileVerdict> {
  try {
    if (text.trimStart().startsWith('<')) {
      const read = readHtmlFile(text)
      if (read !== undefined) {
        const { expected } = await expectedWith(read.versions)
        const verdict = await judge(read, expected, stampTrust)
        if (verdict.fault !== undefined) return verdict
        // A copy that a browser has saved may say of stamps what is verified here.
        const page = text.replace(`id="stamps">${stampSentences(verdict.dated)}<`, 'id="stamps"><')
        return { ...verdict, foreign: foreignPart(page, read.signed, pageCode) }
      }
    } else {
      const { expected, network } = await expectedWith([])
      const prices = readJson(text, network)
      if (prices !== undefined) return await judge(prices, expected, stampTrust)
    }
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    // It was changed or damaged, or the end of the page is missing.
    return { fault: /^\s*<(?![^]*<\/html>)/i.test(text) ? { message: INCOMPLETE } : error }
  }
  throw new NoPriceError(describeOther(text))
}

/** Whether prices with valid signatures count for a reader. */
async function judge(prices: HtmlPrices, expected: RulesOfRound, stampTrust: StampReader): Promise<FileVerdict> {
  const any = firstPrice(prices)
  if (any === undefined) return { fault: { code: 'no-price', message: 'it has no price' } }
  const { network } = any.statement
  const rules = expected(any.statement)
  if (rules === undefined)
    return { fault: { code: 'other-network', message: `it is from the network ${network}` }, prices }
  const rulesAt: ReaderRules = (round) => expected({ network, round }) ?? rules
  const days = dayRules(any.statement, rulesAt)
  const valid = async () => ({ rules, dayRules: days, dated: await datePrices(prices, days, stampTrust) })
  if (prices.kind === 'price') {
    const verdict = judgePrice(prices.price, rulesAt)
    return verdict.fault === undefined ? { ...prices, verdict, ...(await valid()) } : { fault: verdict.fault, prices }
  }
  const verdict = judgeList(prices.list, rulesAt)
  if (verdict.fault === undefined) return { ...prices, verdict, ...(await valid()) }
  return { fault: { code: 'below-threshold', message: verdict.fault }, prices }
}

/** Members of JSON whose types are not known yet. */
type Members<Name extends string> = Readonly<Record<Name, unknown>>

interface ProofJson extends Members<'network' | 'id' | 'priceInteger' | keyof PriceTypedData['message']> {
  /** Without it, its members are those of the proof itself. */
  readonly typedData?: { readonly domain?: Members<'salt'>; readonly message: Members<keyof PriceTypedData['message']> }
  readonly signatures: readonly Members<'signer' | 'signature'>[]
  readonly signedDay?: unknown
}

/**
 * What `gossip-price prove` and `prices --json` print, or the HTTP API returns with a proof; also the proofs of several prices,
 * as their files have them.
 *
 * @param meant - the network of a proof that does not name its own
 */
function readJson(text: string, meant: string | undefined): HtmlPrices | undefined {
  const json = parseJson(text)
  const { moments, days } = (json ?? {}) as Partial<MomentsProof>
  if (Array.isArray(days)) return readPriceList(moments === undefined ? 'closes' : 'moments', text)
  const proof = readProof(json, meant)
  return proof && { kind: 'price', price: readSignedPrice(proof) }
}

function readProof(value: unknown, meant: string | undefined): SignedPriceText | undefined {
  const json = (value ?? {}) as ProofJson & { readonly proof?: ProofJson }
  const { id, typedData, signatures, signedDay, ...row } = json.proof ?? json
  if (!Array.isArray(signatures)) return undefined
  const network = row.network ?? json.network ?? networkOf(typedData, meant)
  return {
    id: String(id),
    statement: typedMembers(network, typedData?.message ?? { ...row, price: row.priceInteger }),
    signatures: signatures.map((each) => ({ signer: String(each?.signer), signature: String(each?.signature) })),
    signedDay,
  }
}

/** Finds the network of a proof that has only the hash of its name, as release 0.3 returns from `/v1/prices/at`. */
function networkOf(typedData: ProofJson['typedData'], meant: string | undefined): string {
  const usual = 'gossip-price'
  const name = [meant ?? usual, usual, `${usual}${SIMULATED_SUFFIX}`].find(
    (each) => toHex(hashText(each)) === typedData?.domain?.salt,
  )
  if (name !== undefined) return name
  throw new NoPriceError('the proof does not name its network: add --network NAME')
}
