/** What `gossip-price verify` prints about a file. Scripts match the verdicts and read the JSON fields, so both are frozen. */
import { formatCount, escapeUnprintable } from '../../../lib/text.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import type { ComparedTables } from '../../../payments/proof/compare-tables.ts'
import { formatPrice } from '../../../protocol/price.ts'
import type { PriceRules } from '../../../protocol/price-rules.ts'
import { ROLE_DESCRIPTIONS } from '../../../protocol/proofs/verify-price.ts'
import type { FileResult, InvalidFile, SignedFile } from '../../../receipts/check-file.ts'
import { describeDifference, describeNames, describeUnsignedInputs } from '../../../receipts/describe-findings.ts'
import { type JsonFlag, printResult } from '../../output/terminal.ts'
import { toTimestampJson, describeRecordTimestamps } from './verify-timestamps.ts'

interface OutputOptions {
  readonly flags: JsonFlag
  /** The comparison of a proof of payments with its tables. */
  readonly tables: ComparedTables | undefined
}

interface PriceSummary {
  readonly text: string
  readonly json: object
}

const TABLE_MISMATCH = 'the table does not match this proof'

/** Prints one verdict that covers the file and its tables, and raises the exit code accordingly. */
export function printFileResult(file: string, result: FileResult, options: OutputOptions): void {
  if (result.status === 'invalid') printInvalidFile(file, result, options)
  else printSignedFile(file, result, options)
}

function printInvalidFile(file: string, { code, message }: InvalidFile, { flags }: OutputOptions): void {
  const reason = code === 'other-network' ? `${message}: correct --network, or ask for another file` : message
  process.exitCode = EXIT_CODES.failed
  printResult(flags, { file, valid: false, fault: reason }, [escapeUnprintable(`${file}: INVALID: ${reason}`)])
}

function printSignedFile(file: string, result: SignedFile, { flags, tables }: OutputOptions): void {
  const { records, difference, nameStatus, info } = result
  const list = result.kind === 'price' ? undefined : result.list
  const isTableWrong = tables?.isRight === false
  const reasons = [
    isTableWrong ? TABLE_MISMATCH : undefined,
    difference && describeDifference(difference),
    result.kind === 'price' ? undefined : result.verdict.unproven,
  ].filter((reason) => reason !== undefined)
  const reason = reasons.length === 0 ? undefined : reasons.join('; and ')
  if (isTableWrong) process.exitCode = EXIT_CODES.failed
  else if (reason !== undefined) process.exitCode ??= EXIT_CODES.notVerified

  const failure = isTableWrong ? 'INVALID' : 'NOT PROVEN'
  const verdict = reason === undefined ? 'valid' : `${failure}: ${reason}; signed`
  const summary = result.kind === 'price' ? summarizePrice(result) : summarizeList(result)
  const unsigned = describeUnsignedInputs(info, list)
  const notes = [...describeRecordTimestamps(records), describeNames(nameStatus) ?? [], ...unsigned].flat()
  const wrongRows = tables?.rows.filter(({ state }) => state !== 'right') ?? []
  // If the page can't be relied on, the reader needs the signed prices to compare it with.
  const signedRows = difference === undefined ? [] : (list?.prices ?? [])
  const lines = [
    [`${file}: ${verdict}: ${summary.text}`, ...notes].join('; '),
    tables?.sentence ?? [],
    wrongRows.map((row) => `  ${row.state.toUpperCase()}: ${row.place}: ${row.text}`),
    signedRows.map(({ texts }) => `  ${texts.join('  ')}`),
  ]
  const json = {
    file,
    valid: reason === undefined,
    fault: reason,
    ...summary.json,
    format: info?.format,
    namesConfirmed: nameStatus === 'none' ? undefined : nameStatus === 'confirmed',
    unsigned: unsigned.length === 0 ? undefined : unsigned,
    stamps: records.map(toTimestampJson),
    tables,
  }
  printResult(flags, json, lines.flat().map(escapeUnprintable))
}

function summarizePrice({ price, verdict, rules }: SignedFile & { readonly kind: 'price' }): PriceSummary {
  const { network, pair, observedAt } = price.statement
  const { signers, recordSigners, role, note } = verdict
  const amount = formatPrice(price.statement.price)
  const observedTime = new Date(observedAt).toISOString()
  const evidence =
    role === undefined
      ? `, signed by ${describeSigners(signers.length, rules)}`
      : `; ${ROLE_DESCRIPTIONS[role]}, by the record of its day, confirmed by ${describeSigners(recordSigners.length, rules)}`
  const signedDay = role && { role, signers: recordSigners }
  return {
    text: [`${pair} ${amount} at ${observedTime} in ${network}${evidence}`, note ?? []].flat().join('; '),
    json: { id: price.id, network, pair, price: amount, observedTime, signers, signedDay, note },
  }
}

function summarizeList({ kind, list, verdict, rules }: Exclude<SignedFile, { readonly kind: 'price' }>): PriceSummary {
  const { network, pair, about, prices, offsets } = list
  const { minSignerCount: fewest, results, notes } = verdict
  const entries = prices.flatMap(({ at, rule, texts: [, price], prices: [first] }, index) => {
    if (first === undefined) return []
    const single = rule === 'mean' ? null : first
    return {
      id: single && single.id,
      price,
      observedTime: single && new Date(single.statement.observedAt).toISOString(),
      signedDay: results[index] === 'proven',
      at: typeof at === 'number' ? new Date(at).toISOString() : at,
      rule,
    }
  })
  const count = prices.filter((entry, index) => entry.prices.length > 0 && results[index] !== 'unproven').length
  const evidence = `in ${network}, each confirmed by at least ${describeSigners(fewest, rules)}`
  if (kind === 'closes') {
    const text = [`${count} closes of ${pair} from ${about.join(' to ')} ${evidence}`, ...notes].join('; ')
    return { text, json: { network, pair, notes, closes: entries } }
  }
  const text = [`${formatCount(count, 'price')} of ${pair} ${evidence}`, ...notes].join('; ')
  return { text, json: { network, pair, timeZone: about[0], offsets, notes, prices: entries } }
}

function describeSigners(count: number, { signers }: PriceRules): string {
  return signers === undefined ? `${count} signers: compare them with --signers or --pin` : `${count} of your signers`
}
