import { asSentence } from '../../lib/text.ts'
import { signersFault } from '../days/day-proof.ts'
import type { DayRules } from '../days/day-record.ts'
import { type DatedRecord, type StampReader, dateRecords, describeStamps } from '../stamps/verify-stamps.ts'
import type { HtmlPrices } from './html-file.ts'
import { readableTime } from './readable-text.ts'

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
