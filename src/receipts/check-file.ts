/** The checker. `gossip-price verify FILE` and the page `/check` both get their verdicts from it. */
import { isInvalidData } from '../lib/errors.ts'
import { validateDaySigners } from '../protocol/days/day-proof.ts'
import type { DayRules } from '../protocol/days/day-record.ts'
import type { VersionChain } from '../protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../protocol/members/version-json.ts'
import type { PriceProblem, PriceRules, PriceRulesLookup } from '../protocol/price-rules.ts'
import {
  type FilePrices,
  type PageDifference,
  type SeveralPrices,
  type SinglePrice,
  findFirstPrice,
} from '../protocol/proofs/file-prices.ts'
import { type ListVerdict, evaluatePriceList } from '../protocol/proofs/price-list.ts'
import { type PriceVerdict, type ReaderRules, createDayRules, evaluatePrice } from '../protocol/proofs/verify-price.ts'
import {
  type DatedRecord,
  type TimestampVerifierOptions,
  verifyRecordTimestamps,
} from '../protocol/timestamps/verify-timestamps.ts'
import { describeDifference } from './describe-findings.ts'
import type { FileInfo } from './file-data.ts'
import { readJsonProof } from './json-proof.ts'
import { type NameStatus, getNameStatus, isConfirmedBy } from './member-list.ts'
import { INCOMPLETE_FILE_MESSAGE, NoPriceError, describeOtherFile, isHtmlDocument } from './other-files.ts'
import { type ProofFile, readHtmlFile } from './read-html-file.ts'

export interface CheckOptions {
  /**
   * Returns whom the reader trusts.
   *
   * @param fileVersions - the network versions in the file, which count only if they follow from a trusted fingerprint
   * @throws {InvalidDataError} if they show that the file belongs to a different network
   */
  readonly resolveTrust: (fileVersions: readonly unknown[]) => Trust | Promise<Trust>
  readonly timestampTrust: TimestampVerifierOptions
}

export interface Trust {
  readonly getRules: PriceRulesLookup
  /** The network to assume for a proof that doesn't name its own. */
  readonly network: string | undefined
  /** The versions that follow from the reader's fingerprint. Undefined if the reader has none. */
  readonly versions?: VersionChain | undefined
}

export type FileResult = InvalidFile | SignedFile

export interface InvalidFile {
  readonly status: 'invalid'
  readonly code: PriceProblem['code'] | 'corrupt' | 'changed-fact' | 'other-members' | 'other-network' | 'no-price'
  readonly message: string
  /** Set if the signatures hold. Only with the code `changed-fact` are they from signers that the reader trusts. */
  readonly prices?: FilePrices
}

type TrustedPrices =
  | (SinglePrice & { readonly verdict: PriceVerdict })
  | (SeveralPrices & { readonly verdict: ListVerdict })

/** A file whose prices were signed by signers that the reader trusts. */
export type SignedFile = TrustedPrices & {
  /** `not-proven` if there is a `difference`, or if the file doesn't prove some of its days. */
  readonly status: 'valid' | 'not-proven'
  readonly difference: PageDifference | undefined
  readonly info: FileInfo | undefined
  readonly nameStatus: NameStatus
  /** The versions that follow from the reader's fingerprint, if there is one. */
  readonly trustedVersions: VersionChain | undefined
  readonly rules: PriceRules
  readonly dayRules: DayRules
  /** The records of its days that count for the reader, with their verified timestamps. */
  readonly records: readonly DatedRecord[]
}

/**
 * Checks an HTML file or a JSON proof.
 *
 * @throws {NoPriceError} if the text is neither
 */
export async function checkFile(
  text: string,
  { resolveTrust, timestampTrust: stampTrust }: CheckOptions,
): Promise<FileResult> {
  const isHtml = isHtmlDocument(text)
  try {
    const file = isHtml ? readHtmlFile(text) : readJsonFile(text, (await resolveTrust([])).network)
    if (file === undefined) throw new NoPriceError(describeOtherFile(text))
    const fileVersions = file.memberList.flatMap((chain) => chain.slice(-1)).map(toSignedVersionJson)
    return await checkSigners(file, await resolveTrust(fileVersions), stampTrust)
  } catch (error) {
    if (!isInvalidData(error)) throw error
    const isTruncated = isHtml && !/<\/html>/i.test(text)
    return { status: 'invalid', code: 'corrupt', message: isTruncated ? INCOMPLETE_FILE_MESSAGE : error.message }
  }
}

function readJsonFile(text: string, expectedNetwork: string | undefined): ProofFile | undefined {
  const prices = readJsonProof(text, expectedNetwork)
  return prices && { prices, memberList: [], info: undefined, comparePage: () => undefined }
}

async function checkSigners(file: ProofFile, trust: Trust, stampTrust: TimestampVerifierOptions): Promise<FileResult> {
  const { prices, memberList, info } = file
  const statement = findFirstPrice(prices)?.statement
  if (statement === undefined) return { status: 'invalid', code: 'no-price', message: 'it has no price' }
  const { network } = statement
  const rules = trust.getRules(statement)
  if (rules === undefined) {
    return { status: 'invalid', code: 'other-network', message: `it is from the network ${network}`, prices }
  }
  const getRules: ReaderRules = (round) => trust.getRules({ network, round }) ?? rules
  const trusted = judgePrices(prices, getRules)
  if ('status' in trusted) return trusted
  if (trust.versions !== undefined && !isConfirmedBy(memberList, trust.versions)) {
    const message = `its member list is not the one that the members of ${network} signed`
    return { status: 'invalid', code: 'other-members', message }
  }

  const days = createDayRules(statement, getRules)
  const records = await verifyTimestamps(prices, days, stampTrust)
  const difference = file.comparePage(records)
  if (difference?.kind === 'changed-fact') {
    return { status: 'invalid', code: 'changed-fact', message: describeDifference(difference), prices }
  }
  const hasUnprovenDays = trusted.kind !== 'price' && trusted.verdict.unproven !== undefined
  const status = difference === undefined && !hasUnprovenDays ? 'valid' : 'not-proven'
  const nameStatus = getNameStatus(memberList, { isPinned: trust.versions !== undefined, signers: rules.signers })
  const trustedVersions = trust.versions
  return { ...trusted, status, difference, info, nameStatus, trustedVersions, rules, dayRules: days, records }
}

function judgePrices(prices: FilePrices, getRules: ReaderRules): TrustedPrices | InvalidFile {
  if (prices.kind === 'price') {
    const verdict = evaluatePrice(prices.price, getRules)
    if (verdict.problem === undefined) return { ...prices, verdict }
    return { status: 'invalid', code: verdict.problem.code, message: verdict.problem.message, prices }
  }
  const verdict = evaluatePriceList(prices.list, getRules)
  if (verdict.problem === undefined) return { ...prices, verdict }
  return { status: 'invalid', code: 'below-threshold', message: verdict.problem, prices }
}

function verifyTimestamps(
  prices: FilePrices,
  rules: DayRules,
  trust: TimestampVerifierOptions,
): Promise<readonly DatedRecord[]> {
  const records =
    prices.kind === 'price' ? [prices.price.record ?? []].flat() : prices.list.prices.flatMap((entry) => entry.provenBy)
  const counted = records.filter(
    ({ signedDay, signers }) => validateDaySigners({ day: signedDay }, signers, rules) === undefined,
  )
  return verifyRecordTimestamps(counted, rules, trust)
}
