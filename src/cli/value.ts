import { type Command, Option } from 'commander'
import { createMomentsPage } from '../api/price-list-page.ts'
import { readReceiptAssets } from '../api/receipt-assets.ts'
import { printable } from '../lib/text.ts'
import { EXIT } from '../node/process.ts'
import { DATE_ORDERS } from '../payments/dates.ts'
import { RULES } from '../payments/payments.ts'
import type { Answers } from '../payments/questions.ts'
import { byReason } from '../payments/summary.ts'
import type { NamedBytes } from '../payments/table-file.ts'
import { type ValueRequest, type ValuedFiles, valueFiles } from '../payments/value-files.ts'
import { checkFile } from './check-file.ts'
import { type RpcFlags, rpcOption } from './computed-prices.ts'
import { parseNodeUrl, parsePair, parseTimeZone, several } from './flags.ts'
import { withPaymentFiles } from './payment-file.ts'
import { type JsonFlag, jsonLine, printLines, printNote } from './terminal.ts'
import { type TrustFlags, withTrustFlags } from './trust-flags.ts'
import { writeBeside } from './write-files.ts'

export interface ValueFlags extends TrustFlags, RpcFlags, JsonFlag, Answers {
  readonly pair?: string
  readonly url?: readonly string[]
  readonly check?: string
  readonly currency?: string
  readonly rates?: string
}

export const HELP = `
The files are CSV or .xlsx tables with a payment on each line. The result is the same tables with more columns: a code for the proof,
price, value, time of the price, and its id, or the reason why there is none. Another file proves all prices, and shows no names or
amounts. All are written beside the first, and replace none. What a table leaves open is asked for, with the options that answer.

The price of a payment is the last one before or at its time. Dates without a time need --rule: close is the last price of the day
in --timezone, mean that of all its prices.

Prices come from the node of this directory, whose signers are trusted, or from the nodes and archives at --url. These need
--signers or --pin. They are asked for whole days, and do not learn when a payment was.

With --check, the prices in a ledger are compared with the price at the time of each payment, and with the close and mean of its day.
The new file has these prices.

Exit code: 0 when all payments have a price, or with --check when a rule explains each, 1 otherwise.`

/** `gossip-price value`: finds the values of payments. */
export function register(command: Command): void {
  withTrustFlags(
    command
      .argument('<files...>', 'CSV or .xlsx tables')
      .option('--timezone <name>', 'time zone of the times in the file, as Europe/Berlin', parseTimeZone)
      .addOption(new Option('--rule <rule>', 'which price counts').choices(RULES).conflicts('check'))
      .option('--time <column>', 'heading or letter of the column with the times')
      .option('--amount <column>', 'of that with the amounts')
      .option('--out <column>', 'of that with what went out, if it has one of its own')
      .option('--asset <column>', 'of that with the assets')
      .option('--unit <unit>', 'what the amounts are in, as ETH or wei')
      .option('--types <types>', 'types or states of lines that are payments, as "deposit,sale"')
      .option('--sent <types>', 'those of lines that went out and have no minus, or none')
      .option('--sheet <names>', 'sheets of a workbook, as "May,June" (default: all with payments)')
      .addOption(new Option('--dates <order>', 'order of numbers in dates').choices(DATE_ORDERS))
      .addOption(new Option('--decimal <mark>', 'decimal mark of amounts').choices(['point', 'comma']))
      .option('--pair <pair>', 'what is paid, and the currency of its value (default: that of the network)', parsePair)
      .addOption(new Option('--url <url...>', 'URLs of nodes or archives').argParser(parseUrls))
      .option('--network <name>', 'the network that it must be')
      .addOption(rpcOption('compute prices that the network lacks, in USDC').conflicts('check'))
      .option('--currency <currency>', 'the currency of your books; it needs --rates unless the network signs it')
      .option('--rates <file>', 'official daily rates, as eurofxref-hist.zip of the European Central Bank')
      .addOption(new Option('--own-prices <ignore>', 'values in the file may differ').choices(['ignore']))
      .option('--check <column>', 'compare the prices or values in this column with those of each rule')
      .option('--json', 'print the result as a JSON object'),
  ).action(async (names: readonly string[], flags: ValueFlags) =>
    withPaymentFiles(names, flags, async (named, request) =>
      flags.check === undefined
        ? writeValues(named, request, flags)
        : checkFile(named, request, { ...flags, column: flags.check }),
    ),
  )
}

function parseUrls(url: string, before: readonly string[] | undefined): readonly string[] {
  return several(parseNodeUrl(url), before)
}

/** Writes the values of the payments in some files, and their proof, to new files beside them. */
async function writeValues(
  named: readonly NamedBytes[],
  request: ValueRequest & { readonly versions: readonly unknown[] },
  { json }: ValueFlags,
): Promise<void> {
  const { nowMs, versions } = request
  const result = await valueFiles(named, request)
  const { valued, contents, summary } = result
  const page = valued.proof && createMomentsPage(valued.proof, { nowMs, versions, assets: await readReceiptAssets() })
  const written: (readonly string[])[] = []
  for (const [index, content] of contents.entries()) {
    const proofs = index > 0 || page === undefined ? [] : [{ end: '-proof', extension: '.html', content: page }]
    written.push(await writeBeside(named[index]?.name ?? '', [{ end: '-valued', content }, ...proofs]))
  }
  const names = { tables: written.map(([table = '']) => table), proof: written[0]?.[1] }
  if (json === true) printJson(result, names)
  else printSummary(result, names)
  if (summary.faults.length > 0) process.exitCode = EXIT.failed
}

/** The names of the files that were written. */
interface Written {
  readonly tables: readonly string[]
  readonly proof: string | undefined
}

function printJson({ files, valued, pair, summary }: ValuedFiles, { tables, proof }: Written): void {
  const { count: payments, amount, total, converted, proven, computed } = valued
  const [table] = files.flatMap((file) => file.tables)
  const { time, clock, amounts = [], rule, timeZone } = table ?? {}
  const asset = amounts.find((each) => each.asset !== undefined)?.asset?.name
  const amountNames = amounts.map(({ column }) => column.name).join(', ')
  const columns = { time: time?.name, clock: clock?.name, amount: amountNames, asset }
  const reasons = byReason(valued.others).map((lines) => {
    const [{ table: of, kind, reason }] = lines
    const rows = lines.map(({ row }) => row + 1)
    return { table: of.name || undefined, kind: kind === 'fault' ? undefined : kind, reason, rows }
  })
  const { missing = [], others = [] } = Object.groupBy(reasons, ({ kind }) => (kind ? 'others' : 'missing'))
  const json = { pair, payments, amount, total, converted, proven, computed, rule, timeZone, columns, missing, others }
  process.stdout.write(jsonLine({ ...json, notes: summary.source, file: tables[0], files: tables, proof }))
}

function printSummary({ summary }: ValuedFiles, written: Written): void {
  const { source, value, proof, lines, others, faults } = summary
  const width = Math.max(value.length, proof.length) + 4
  const results = [
    `${value.padEnd(width)}${written.tables.join(', ')}`,
    `${proof.padEnd(width)}${written.proof ?? ''}`.trimEnd(),
  ]
  printLines([...source, ...results, lines, ...others.map((other) => `  ${other}`)].map(printable))
  if (faults.length > 0) printNote('Without a price:')
  for (const fault of faults) printNote(`  ${fault}`)
}
