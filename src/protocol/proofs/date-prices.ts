import { asSentence } from '../../lib/text.ts'
import { signersFault } from '../days/day-proof.ts'
import type { DayRules } from '../days/day-record.ts'
import type { StampTrust } from '../stamps/time-stamp.ts'
import { type DatedRecord, dateRecords, describeStamps } from '../stamps/verify-stamps.ts'
import type { HtmlPrices } from './html-file.ts'
import { readableTime } from './readable-text.ts'

/** Verifies the time-stamps in a file. @returns the records of its days, as far as they count for the reader */
export function datePrices(file: HtmlPrices, rules: DayRules, trust: StampTrust): Promise<readonly DatedRecord[]> {
  const all =
    file.kind === 'price' ? [file.price.record ?? []].flat() : file.list.prices.flatMap(({ provenBy }) => provenBy)
  const counted = all.filter(({ signedDay, signers }) => signersFault({ day: signedDay }, signers, rules) === undefined)
  return dateRecords(counted, rules, trust)
}

/** What the page of a file says of its stamps. */
export function stampSentences(records: readonly DatedRecord[]): string {
  const { texts, faults } = describeStamps(records, readableTime)
  return [...texts, ...(faults.length === 0 ? [] : ['a time-stamp in this file cannot be confirmed here'])]
    .map(asSentence)
    .join(' ')
}
