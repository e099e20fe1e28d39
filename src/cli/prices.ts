import { once } from 'node:events'
import { pipeline } from 'node:stream/promises'
import { type Command, Option } from 'commander'
import type { Json } from '../api/json-schema.ts'
import type { NetworkPrices } from '../db/read/network-prices.ts'
import { LOOK_EVERY_MS, PriceFollower } from '../db/read/price-follower.ts'
import { systemClock } from '../lib/clock.ts'
import { printable } from '../lib/text.ts'
import type { Attestation } from '../protocol/statement.ts'
import { type RpcFlags, rpcOption } from './computed-prices.ts'
import { writeCloses } from './daily-closes-file.ts'
import { CommandError } from './failure.ts'
import { printFilled } from './filled-prices.ts'
import {
  type DatabaseFlags,
  helpText,
  parseHours,
  parseTimeZone,
  requireRange,
  wholeNumber,
  withDatabaseFlags,
  withFeedFlags,
  withTimeFlags,
} from './flags.ts'
import { type PriceList, ROUND_LIST, ROW_LIST, createFormat, listOf } from './price-formats.ts'
import { type PastFlags, type PrintRows, printDays, printPricesAt } from './past-prices.ts'
import { NoDatabaseError, readPrices } from './database.ts'
import { createCommandLogger, runUntilStopped } from './run.ts'
import { widthOf } from './terminal.ts'
import { writeNew } from './write-files.ts'

interface PricesFlags extends DatabaseFlags, PastFlags, RpcFlags {
  readonly all?: boolean
  readonly follow?: boolean
  readonly csv?: boolean
  readonly xlsx?: string
  readonly json?: boolean
  readonly html?: true
  readonly year?: number
}

const DEFAULT_LIMIT = 20
/** How many are printed at once. */
const PART = 500

const HELP = `
Each round has one price: the middle one of its proposals, which is a row with its own signatures. It can change until the
round is final.

The price at a moment is the last one that was observed before or at it. A price belongs to the day in which its round
begins. With --timezone, days and times without an offset are those of that time zone. --at takes several times, a file with
one on each line as @FILE, and - for the standard input.

With --follow, a round is printed about a second after its first proposal was written, and again only if a later one changes
its price: the last line of a round counts.

With --rpc, ETH-USDC is computed from Uniswap's pool for moments, rounds and days that the network lacks, of a day only its close.
The column origin marks these prices: nobody has signed them. Those older than two hours need an archive node.

The id is shortened: gossip-price prove and why accept it so. --csv, --json and --xlsx have it whole.`

/** `gossip-price prices`: the price of each round, or every row of the table. */
export function register(command: Command): void {
  command
    .option('--all', 'print every row: one for each proposal')
    .option(
      '--limit <number>',
      `how many (default: ${DEFAULT_LIMIT}, or all with --from or --xlsx)`,
      wholeNumber(1, 100_000),
    )
  const year = new Option('--year <year>', 'all of a year in UTC, in place of --from and --to')
    .argParser(wholeNumber(1970, 9_998))
    .conflicts(['from', 'to', 'at', 'follow'])
  withDatabaseFlags(
    withFeedFlags(withTimeFlags(command).addOption(year))
      .option('--follow', 'print the newest last, and then new ones until Ctrl-C')
      .addOption(
        new Option('--at <times...>', 'print the price at each of these moments').conflicts([
          'all',
          'daily',
          'follow',
          'from',
          'to',
          'limit',
        ]),
      )
      .option('--max-age <seconds>', 'how old it can be at that moment (default: two rounds)', wholeNumber(0, 1e9))
      .addOption(
        new Option('--daily', 'print open, high, low, close and mean of each day').conflicts(['all', 'follow']),
      )
      .option('--timezone <name>', 'time zone for --at and --daily, as Asia/Tokyo (default: UTC)', parseTimeZone)
      .option('--hours <from-to>', 'only these hours of each day for --daily, as 15:00-16:00', parseHours)
      .addOption(
        new Option('--xlsx [file]', 'write a spreadsheet, with all prices of the range')
          .preset('prices.xlsx')
          .conflicts(['csv', 'json', 'follow']),
      )
      .addOption(
        new Option('--html', 'write a file for auditors: the last price of each day, which proves itself').conflicts([
          'all',
          'at',
          'csv',
          'follow',
          'json',
          'limit',
          'xlsx',
        ]),
      )
      .addOption(rpcOption('compute prices that the network lacks').conflicts(['all', 'follow', 'html']))
      .addOption(new Option('--csv', 'comma-separated values, for programs').conflicts('json'))
      .option('--json', 'every row as a JSON object on one line, with all that is needed to prove it')
      .addHelpText('after', helpText(HELP)),
  ).action(async ({ year: of, ...flags }: PricesFlags) => {
    const range = of === undefined ? {} : { from: Date.UTC(of), to: Date.UTC(of + 1) }
    await (flags.follow === true ? followPrices : printPrices)({ ...flags, ...range })
  })
}

async function printPrices(flags: PricesFlags): Promise<void> {
  requireRange(flags)
  const { pair, from, to, at, daily, timezone, hours, maxAge, html, rpc } = flags
  if (html === true && timezone !== undefined && timezone !== 'UTC') {
    throw new CommandError('signers sign days of UTC: leave out --timezone, or use --daily with --csv or --xlsx')
  }
  if (timezone !== undefined && at === undefined && daily !== true && html !== true) {
    throw new CommandError('--timezone needs --at or --daily: the times of other lists are in UTC')
  }
  if (maxAge !== undefined && at === undefined) throw new CommandError('--max-age needs --at')
  if (rpc !== undefined && flags.xlsx !== undefined && (at ?? from ?? flags.limit) === undefined) {
    throw new CommandError('with --rpc, --xlsx needs --from, --year or --limit')
  }
  if (hours !== undefined && daily !== true) throw new CommandError('--hours needs --daily')
  const filter = { pair, fromMs: from, toMs: to, limit: limitOf(flags) }
  const printRows: PrintRows = (columns, rows) => printList(rows, listOf(columns), flags)
  const fill =
    rpc && ((prices?: NetworkPrices) => printFilled(prices, { ...flags, rpc, limit: filter.limit }, printRows))
  await readPrices(flags, async (prices, network) => {
    if ((at ?? daily ?? html ?? rpc) !== undefined && !prices.mayReadAll) {
      throw new CommandError(`a right is missing: ${RIGHTS}`)
    }
    if (fill !== undefined) return fill(prices)
    if (html === true) {
      process.stdout.write(`${await writeCloses(prices, flags)}\n`)
      return
    }
    let found: boolean
    if (at !== undefined) found = await printPricesAt(prices, flags, printRows)
    else if (daily === true) found = await printDays(prices, { ...flags, limit: filter.limit }, printRows)
    else if (printsRows(flags, prices)) found = await printList(prices.rows(filter), ROW_LIST, flags)
    else found = await printList(prices.rounds(filter), ROUND_LIST, flags)
    if (!found) explainNone({ ...flags, network }, prices.networks)
  }).catch((error: unknown) => {
    if (fill === undefined || !(error instanceof NoDatabaseError)) throw error
    process.stderr.write('no node runs here: all prices are computed, and none is signed\n')
    return fill()
  })
}

const RIGHTS = 'let this role read equivocations, networks and undisputed_prices'
const ROWS_ONLY = `every row is printed: for the price of each round, ${RIGHTS}`

function limitOf({ limit, from, xlsx }: PricesFlags): number {
  return limit ?? (from === undefined && xlsx === undefined ? DEFAULT_LIMIT : Infinity)
}

function printsRows({ all, json }: PricesFlags, { mayReadAll }: Pick<NetworkPrices, 'mayReadAll'>): boolean {
  if (all === true || json === true) return true
  if (!mayReadAll) process.stderr.write(`${ROWS_ONLY}\n`)
  return !mayReadAll
}

function formatOf<Item>(list: PriceList<Item>, { json, csv }: PricesFlags): (items: readonly Item[]) => string {
  return createFormat(list, { json, csv, width: widthOf(process.stdout) })
}

/** Writes items to the requested file, or prints them. @returns whether there are items */
async function printList<Item>(
  items: AsyncIterable<Item> | Iterable<Item>,
  list: PriceList<Item>,
  flags: PricesFlags,
): Promise<boolean> {
  const { xlsx: name, csv, timezone } = flags
  if (name === undefined) return printText(items, formatOf(list, flags), { hasHeading: csv === true })
  let isEmpty = true
  async function* rows(): AsyncGenerator<Json> {
    for await (const item of items) {
      isEmpty = false
      yield list.rowOf(item)
    }
  }
  const { createSpreadsheet } = await import('../api/spreadsheet.ts')
  await writeNew(name, createSpreadsheet({ columns: list.columns, rows: rows(), timezone }), '--xlsx')
  process.stdout.write(`${name}\n`)
  return !isEmpty
}

/**
 * Prints items, no faster than the output is read.
 *
 * @param options.hasHeading - whether to print the heading of an empty list
 * @returns whether there are items
 */
async function printText<Item>(
  items: AsyncIterable<Item> | Iterable<Item>,
  format: (items: readonly Item[]) => string,
  { hasHeading }: { readonly hasHeading: boolean },
): Promise<boolean> {
  let isEmpty = true
  async function* textOf(): AsyncGenerator<string> {
    let part: Item[] = []
    for await (const item of items) {
      isEmpty = false
      part.push(item)
      if (part.length < PART) continue
      yield format(part)
      part = []
    }
    if (part.length > 0 || (isEmpty && hasHeading)) yield format(part)
  }
  try {
    await pipeline(textOf, process.stdout, { end: false })
  } catch (error) {
    // The reader has closed the output (`| head`), or it cannot be written, which the program reports.
    if (!isAboutOutput(error)) throw error
  }
  return !isEmpty
}

function isAboutOutput(error: unknown): boolean {
  return error instanceof Error && 'syscall' in error && error.syscall === 'write'
}

function explainNone({ network, pair, from, to }: PricesFlags, networks: readonly string[]): void {
  const of = `${pair === undefined ? '' : ` of ${pair}`}${network === undefined ? '' : ` of the network ${printable(network)}`}`
  let text = `no prices${of} yet: the first row follows a quorum and its quiet period`
  if (network !== undefined && !networks.includes(network) && networks.length > 0) {
    text = `no prices${of} yet: the database has ${networks.map(printable).join(', ')}`
  } else if (from !== undefined || to !== undefined) {
    text = `no prices${of} were observed in that time`
  } else if (pair !== undefined && networks.length > 0) {
    text = `no prices${of} yet: gossip-price prices shows which pairs there are`
  }
  process.stderr.write(`${text}\n`)
}

/** Prints the newest prices, then new ones until it is stopped. */
async function followPrices(flags: PricesFlags): Promise<void> {
  const { pair, from: fromMs, to } = flags
  if (to !== undefined) throw new CommandError('--follow cannot be combined with --to')
  const logger = createCommandLogger()
  let isEmpty = true
  // The reader has closed the output (`| head`), or it cannot be written.
  process.stdout.on('error', () => process.exit())
  function printWith<Item>(list: PriceList<Item>): (items: readonly Item[]) => Promise<void> {
    const format = formatOf(list, flags)
    return async (items) => {
      isEmpty = false
      if (!process.stdout.write(format(items))) await once(process.stdout, 'drain')
    }
  }
  await readPrices(flags, async (prices) => {
    const isOfRows = printsRows(flags, prices)
    const follower = new PriceFollower({
      clock: systemClock,
      logger,
      prices,
      everyMs: LOOK_EVERY_MS.command,
      pair,
      ...(isOfRows ? { onRows: printWith(ROW_LIST) } : { onRounds: printWith(ROUND_LIST) }),
      onReset: (reason) => logger.warn(reason),
    })
    const filter = { pair, fromMs, limit: limitOf(flags) }
    async function* existing(): AsyncGenerator<Attestation> {
      if (isOfRows) for await (const { attestation } of prices.rows(filter)) yield attestation
      else for await (const { price } of prices.rounds(filter)) yield price.attestation
    }
    try {
      await follower.start(existing())
    } catch (error) {
      follower.stop()
      throw error
    }
    if (isEmpty) process.stderr.write('no prices yet: waiting for the first\n')
    const stop = (): Promise<void> => {
      follower.stop()
      return prices.close()
    }
    await runUntilStopped(logger, () => Promise.resolve({ stop }), 5_000)
  })
}
