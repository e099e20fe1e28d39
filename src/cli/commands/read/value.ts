import { type Command, Option } from 'commander'
import { escapeUnprintable } from '../../../lib/text.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import { DATE_ORDERS } from '../../../payments/cells/dates.ts'
import { VALUATION_RULES } from '../../../payments/mapping/mapping.ts'
import type { Answers } from '../../../payments/mapping/questions.ts'
import { isMainAmount } from '../../../payments/mapping/read-rows.ts'
import { groupByReason } from '../../../payments/summary.ts'
import { type OpenedPayments, type ValueRequest, type ValuedFiles, valueFiles } from '../../../payments/value-files.ts'
import { PAYMENT_TIME_ZONE_DESCRIPTION, parsePaymentTimeZone } from '../../../payments/cells/time-zones.ts'
import { createMomentsPageParts } from '../../../receipts/write-file.ts'
import { checkLedger } from './value-check.ts'
import { type RpcFlags, createRpcOption } from '../../connect/chain-prices.ts'
import { parseNodeUrl, parsePair, createParser, collectValues } from '../../options/flags.ts'
import { withPaymentFiles } from './value-inputs.ts'
import { createGroupsJson, formatRowGroups } from './value-row-groups.ts'
import { type JsonFlag, formatJsonLine, printLines, printNote } from '../../output/terminal.ts'
import { type TrustFlags, addTrustFlags } from '../../options/trust-flags.ts'
import { writeSiblingFiles } from '../../output/write-files.ts'

export interface ValueFlags extends TrustFlags, RpcFlags, JsonFlag, Answers {
  readonly pair?: string
  readonly url?: readonly string[]
  readonly check?: string
  readonly currency?: string
  readonly rates?: string
  readonly mapping?: string
  readonly saveMapping?: string
}

export const HELP = `
Reads CSV or Excel files with one payment per row, and writes copies with extra columns: a code that links the row to the proof,
the price, the value, and the time and id of the price, or the reason why there is none. It also writes one proof for all the
prices, which contains no names or amounts. The new files go next to the first input file, and nothing is overwritten.

Each table is read with a mapping, which says what its columns and types mean. Common exports have a built-in mapping. For other
tables the command proposes one, and stops with a question if something is ambiguous. The output shows how each group of rows was
treated. Use --save-mapping and --mapping to answer each question only once.

A payment gets the last price at or before its time. For dates without a time, choose a --rule: close is the last price of the day
in --timezone, and mean is the average of that day's prices.

Prices come from the node in this directory, whose signers are trusted. To use other nodes or archives, pass --url together with
--signers or --pin. Prices are requested for whole days, so those servers don't learn when your payments were made.

With --check, the prices already in your ledger are compared with the price at the time of each payment, and with that day's close
and mean. The new file contains all three. See docs/payments.md.

Examples:
  gossip-price value payments.csv --timezone Europe/Berlin
  gossip-price value payments.xlsx --currency EUR --rates eurofxref-hist.zip
  gossip-price value december.csv --mapping shop.json --treat cashback=in
  gossip-price value ledger.csv --check Price

Exit codes:
  0  Every payment has a price. With --check: every price is explained by one of the rules.
  1  At least one does not, or the command failed.`

/** `gossip-price value`: finds the values of payments. */
export function register(command: Command): void {
  addTrustFlags(
    command
      .argument('<files...>', 'CSV or .xlsx files')
      .option(
        '--timezone <name>',
        'time zone of the times in the file, for example Europe/Berlin or +01:00',
        createParser(PAYMENT_TIME_ZONE_DESCRIPTION, parsePaymentTimeZone),
      )
      .addOption(
        new Option('--rule <rule>', "use the price at the time of the payment, the day's close, or the day's mean")
          .choices(VALUATION_RULES)
          .conflicts('check'),
      )
      .option('--time <column>', 'header or letter of the column with the times')
      .option('--amount <column>', 'header or letter of the column with the amounts')
      .option('--out <column>', 'header or letter of a separate column for outgoing amounts')
      .option('--asset <column>', 'header or letter of the column with the assets')
      .option('--unit <unit>', 'unit of the amounts, for example ETH or wei')
      .option('--types <types>', 'types or statuses of the rows that are payments, for example "deposit,sale"')
      .option('--sent <types>', 'types of the rows that are outgoing but have no minus sign, or "all" or "none"')
      .option(
        '--treat <type=treatment>',
        'count a type or status as in, out, signed or skip (repeatable)',
        collectValues,
      )
      .option('--alias <name=asset>', 'another name for an asset, for example ETH2=ETH (repeatable)', collectValues)
      .option('--other-side <column>', 'column or note with the other side of each trade, or "none"')
      .option(
        '--row <row=value>',
        'set one row to skip, count, in, out, an amount or a time (repeatable)',
        collectValues,
      )
      .option('--mapping <file>', 'read the tables with a saved mapping')
      .addOption(
        new Option('--save-mapping <file>', 'save the mapping, with your answers, for the next file').conflicts(
          'check',
        ),
      )
      .option('--sheet <names>', 'sheets to read, for example "May,June" (default: all sheets with payments)')
      .addOption(new Option('--dates <order>', 'order of day, month and year in dates').choices(DATE_ORDERS))
      .addOption(new Option('--decimal <mark>', 'decimal separator in amounts').choices(['point', 'comma']))
      .option(
        '--pair <pair>',
        "the asset and the currency to value it in, for example ETH-USD (default: the network's pair)",
        parsePair,
      )
      .addOption(new Option('--url <url...>', 'nodes or archives to read prices from').argParser(parseUrls))
      .option('--network <name>', 'fail unless the prices belong to this network')
      .addOption(createRpcOption('compute missing prices in USDC').conflicts('check'))
      .option(
        '--currency <currency>',
        'your accounting currency; requires --rates unless the network signs prices in it',
      )
      .option('--rates <file>', "official daily exchange rates, such as the European Central Bank's eurofxref-hist.zip")
      .addOption(
        new Option(
          '--own-prices <ignore>',
          "continue even if the file's own prices or values disagree with the network's",
        ).choices(['ignore']),
      )
      .option('--check <column>', "compare the prices or values in this column with the network's, under each rule")
      .option('--json', 'print the result as JSON'),
  ).action(async (names: readonly string[], flags: ValueFlags) =>
    withPaymentFiles(names, flags, async (opened, request) =>
      flags.check === undefined
        ? writeValues(opened, request, flags)
        : checkLedger(opened, request, { ...flags, column: flags.check }),
    ),
  )
}

function parseUrls(url: string, before: readonly string[] | undefined): readonly string[] {
  return collectValues(parseNodeUrl(url), before)
}

/** Writes the values of the payments in some files, and their proof, to new files beside them. */
async function writeValues(
  opened: OpenedPayments,
  request: ValueRequest & { readonly versions: readonly unknown[] },
  { json }: ValueFlags,
): Promise<void> {
  const { nowMs, versions } = request
  const result = await valueFiles(opened, request)
  const { valued, contents, summary } = result
  const page = valued.proof && createMomentsPageParts(valued.proof, { nowMs, versions })
  const written: (readonly string[])[] = []
  for (const [index, content] of contents.entries()) {
    const proofs = index > 0 || page === undefined ? [] : [{ suffix: '-proof', extension: '.html', content: page }]
    written.push(await writeSiblingFiles(opened.files[index]?.name ?? '', [{ suffix: '-valued', content }, ...proofs]))
  }
  const names = { tables: written.map(([table = '']) => table), proof: written[0]?.[1] }
  if (json === true) printJson(result, names)
  else printSummary(result, names)
  if (summary.refused.length > 0) process.exitCode = EXIT_CODES.failed
}

/** The names of the files that were written. */
interface Written {
  readonly tables: readonly string[]
  readonly proof: string | undefined
}

function printJson({ files, valued, pair, summary }: ValuedFiles, { tables, proof }: Written): void {
  const { count: payments, amount, total, converted, proven, computed } = valued
  const [table] = files.flatMap((file) => file.tables)
  const { time, clock, rule, timeZone } = table ?? {}
  const amounts = table?.amounts.filter(isMainAmount) ?? []
  const asset = amounts.find((each) => each.asset !== undefined)?.asset?.name
  const amountNames = amounts.map(({ column }) => column.name).join(', ')
  const columns = { time: time?.name, clock: clock?.name, amount: amountNames, asset }
  const reasons = groupByReason(valued.others).map((lines) => {
    const [{ table: of, kind, reason }] = lines
    const rows = lines.map(({ row }) => row + 1)
    return { table: of.name || undefined, kind: kind === 'refused' ? undefined : kind, reason, rows }
  })
  const { missing = [], others = [] } = Object.groupBy(reasons, ({ kind }) => (kind ? 'others' : 'missing'))
  const json = { pair, payments, amount, total, converted, proven, computed, rule, timeZone, columns, missing, others }
  process.stdout.write(
    formatJsonLine({
      ...json,
      groups: createGroupsJson(files),
      notes: summary.source,
      file: tables[0],
      files: tables,
      proof,
    }),
  )
}

function printSummary({ files, summary }: ValuedFiles, written: Written): void {
  const { source, value, proof, counts, withoutAmount, refused } = summary
  const width = Math.max(value.length, proof.length) + 4
  const results = [
    `${value.padEnd(width)}${written.tables.join(', ')}`,
    `${proof.padEnd(width)}${written.proof ?? ''}`.trimEnd(),
  ]
  printLines(
    [...source, ...results, counts, ...formatRowGroups(files), ...withoutAmount.map((line) => `  ${line}`)].map(
      escapeUnprintable,
    ),
  )
  if (refused.length > 0) printNote('Without a price:')
  for (const line of refused) printNote(`  ${line}`)
}
