/** The messages that `verify` and `/check` share. Each can follow a colon. No verdict depends on their wording. */
import { formatLocalTime } from '../lib/time.ts'
import { formatUtcTime } from '../lib/text.ts'
import type { PageDifference } from '../protocol/proofs/file-prices.ts'
import type { PriceList } from '../protocol/proofs/price-list.ts'
import type { FileInfo } from './file-data.ts'
import type { NameStatus } from './member-list.ts'

export function describeDifference(difference: PageDifference): string {
  if (difference.kind === 'newer-format') {
    return `it has format ${difference.format}, which is newer than this program, so its page was not checked`
  }
  if (difference.kind === 'other-content') {
    const { added, removed } = difference
    const findings = [
      added.length === 0 ? [] : `has extra content: ${quoteAll(added)}`,
      removed.length === 0 ? [] : `is missing content: ${quoteAll(removed)}`,
    ]
    return `the signatures hold, but the page ${findings.flat().join(', and ') || 'has a different structure'}`
  }
  const { fact, displayed, signed } = difference
  if (displayed === '') return `it does not show the ${fact} "${signed}"`
  if (signed === '') return `it shows the ${fact} "${displayed}", which is not in the signed data`
  return `it shows the ${fact} "${displayed}", but the signed data says "${signed}"`
}

function quoteAll(quotations: readonly string[]): string {
  return quotations.map((quotation) => `"${quotation}"`).join(', ')
}

/** Returns undefined if the file has no names, or if the reader's fingerprint confirms them. */
export function describeNames(status: NameStatus): string | undefined {
  if (status === 'unconfirmed') return "the signers' names are unconfirmed without the network's fingerprint"
  if (status !== 'signed-by-strangers') return undefined
  return "the signers' names are unconfirmed and may be invented, because none of the trusted signers signed its member list"
}

/** Lists the inputs that the page displays although nobody signed them. */
export function describeUnsignedInputs(info: FileInfo | undefined, list: PriceList | undefined): readonly string[] {
  const { disputed = false, createdAt } = info ?? {}
  const inputs = [
    disputed ? 'the file marks this price as disputed' : undefined,
    createdAt === undefined ? undefined : `the file was created at ${formatUtcTime(createdAt)}`,
    list === undefined ? undefined : describeOffsets(list),
  ]
  return inputs.filter((input) => input !== undefined).map((input) => `${input} (not signed)`)
}

function describeOffsets({ about: [timeZone = ''], offsets, prices }: PriceList): string | undefined {
  if (offsets === '') return undefined
  const disagrees = prices.some(({ texts, rule, prices: [first] }) => {
    return rule !== 'mean' && first !== undefined && formatLocalTime(first.statement.observedAt, timeZone) !== texts[2]
  })
  const warning = disagrees ? ", which differs from this computer's time zone data" : ''
  return `${timeZone} is taken as ${offsets}${warning}`
}
