import { once } from 'node:events'
import { type Command, Option } from 'commander'
import type { MultiNetworkReader } from '../../../db/read/multi-network-reader.ts'
import { POLL_INTERVAL_MS, PriceFollower } from '../../../db/read/price-follower.ts'
import { systemClock } from '../../../lib/clock.ts'
import { escapeUnprintable } from '../../../lib/text.ts'
import type { Attestation } from '../../../protocol/statement.ts'
import { type RpcFlags, createRpcOption } from '../../connect/chain-prices.ts'
import { writeDailyClosesFile } from './prices-html.ts'
import { CommandError } from '../../errors.ts'
import { type FilledPricesFlags, printFilledPrices } from './prices-filled.ts'
import {
  type DatabaseFlags,
  parseHours,
  parseTimeZone,
  assertValidRange,
  createIntegerParser,
  addDatabaseFlags,
  addPriceFilterFlags,
  addTimeRangeFlags,
} from '../../options/flags.ts'
import {
  type PriceListFormat,
  ROUND_FORMAT,
  ROW_FORMAT,
  createListFormatter,
  printPriceList,
} from './prices-formats.ts'
import { printDailyPrices, printPricesAt } from './prices-past.ts'
import { NoDatabaseError, withPriceReader } from '../../connect/database.ts'
import { createCommandLogger, runUntilStopped } from '../../runtime.ts'
import { printLines } from '../../output/terminal.ts'

interface PricesFlags extends DatabaseFlags, FilledPricesFlags, RpcFlags {
  readonly all?: boolean
  readonly follow?: boolean
  readonly html?: true
}

const DEFAULT_LIMIT = 20
const parseYear = createIntegerParser(1970, 9_998)

/** The options that cannot be used with an option. */
const CONFLICTS: Readonly<Record<string, readonly string[]>> = {
  year: ['from', 'to', 'at', 'follow'],
  at: ['all', 'daily', 'follow', 'from', 'to', 'limit'],
  daily: ['all', 'follow'],
  xlsx: ['csv', 'json', 'follow'],
  html: ['all', 'at', 'csv', 'follow', 'json', 'limit', 'xlsx'],
  rpc: ['all', 'follow', 'html'],
  csv: ['json'],
}

export const HELP = `
Prints the price of each round, newest first. That price is the median of the signers' proposals, and it can change until the
round is final. The table shortens each id; prove and why accept the short form, and --csv, --json and --xlsx contain the full id.

With --at, you get the last price that was observed at or before each time. Pass several times, @FILE with one time per line, or
- for standard input. With --daily, a price belongs to the day on which its round begins. Days, and times without an offset, are
in the --timezone.

With --follow, a round is printed about a second after its first proposal is written. It is printed again if a later proposal
changes its price, so the last line of a round is the one that counts.

With --rpc, ETH-USDC prices that the network is missing are computed from Uniswap's pool (for a day, only the close). Nobody has
signed them, and the origin column says so. Prices older than two hours need an archive node.

Examples:
  gossip-price prices
  gossip-price prices --follow --json
  gossip-price prices --at "2026-11-20 14:05" --timezone Europe/Berlin
  gossip-price prices --daily --year 2026 --xlsx`

/** `gossip-price prices`: the price of each round, or every row of the table. */
export function register(command: Command): void {
  const limitHelp = `maximum number of prices (default: ${DEFAULT_LIMIT}, or all with --from or --xlsx)`
  command
    .option('--all', "print every signer's proposal instead of one price per round")
    .option('--limit <number>', limitHelp, createIntegerParser(1, 100_000))
  addTimeRangeFlags(command).option('--year <year>', 'use a whole year in UTC as the range', parseYear)
  addPriceFilterFlags(command)
    .option('--follow', 'print oldest first, and keep printing new prices until Ctrl-C')
    .option('--at <times...>', 'print the price at each of these times')
    .option(
      '--max-age <seconds>',
      'with --at, how old the price may be at that time (default: two rounds)',
      createIntegerParser(0, 1e9),
    )
    .option('--daily', "print each day's open, high, low, close and mean")
    .option('--timezone <name>', 'time zone for --at and --daily, for example Asia/Tokyo (default: UTC)', parseTimeZone)
    .option('--hours <from-to>', 'with --daily, use only these hours of each day, for example 15:00-16:00', parseHours)
    .addOption(new Option('--xlsx [file]', 'write all prices in the range to an Excel file').preset('prices.xlsx'))
    .option('--html', 'write the daily closes to an HTML file that auditors can verify')
    .addOption(createRpcOption('compute prices that the network is missing'))
    .option(
      '--interval <seconds>',
      "with --rpc, the round length (default: the network's, or else GP_FETCHPRICEINTERVAL)",
      createIntegerParser(1, 604_800),
    )
    .option('--csv', 'print CSV')
    .option('--json', 'print one JSON object per price, including its signatures')
  for (const option of command.options) option.conflicts([...(CONFLICTS[option.name()] ?? [])])
  addDatabaseFlags(command).action(({ year, ...given }: Partial<PricesFlags> & { readonly year?: number }) => {
    const flags = year === undefined ? given : { ...given, from: Date.UTC(year), to: Date.UTC(year + 1) }
    const limit = flags.limit ?? (flags.from === undefined && flags.xlsx === undefined ? DEFAULT_LIMIT : Infinity)
    return (flags.follow === true ? followPrices : printPrices)({ ...flags, limit })
  })
}

async function printPrices(flags: PricesFlags): Promise<void> {
  assertValidRange(flags)
  const { pair, from, to, limit, at, daily, timezone, hours, maxAge, html, rpc } = flags
  if (html === true && timezone !== undefined && timezone !== 'UTC') {
    throw new CommandError('signers sign days of UTC: leave out --timezone, or use --daily with --csv or --xlsx')
  }
  if (timezone !== undefined && at === undefined && daily !== true && html !== true) {
    throw new CommandError('--timezone needs --at or --daily: the times of other lists are in UTC')
  }
  if (maxAge !== undefined && at === undefined) throw new CommandError('--max-age needs --at')
  if (rpc !== undefined && limit === Infinity && (at ?? from) === undefined) {
    throw new CommandError('with --rpc, --xlsx needs --from, --year or --limit')
  }
  if (flags.interval !== undefined && rpc === undefined) throw new CommandError('--interval needs --rpc')
  if (hours !== undefined && daily !== true) throw new CommandError('--hours needs --daily')
  const filter = { pair, fromMs: from, toMs: to, limit }
  await withPriceReader(flags, async (prices, network) => {
    if ((at ?? daily ?? html ?? rpc) !== undefined && !prices.canReadAllTables) {
      throw new CommandError(`a right is missing: ${RIGHTS}`)
    }
    if (rpc !== undefined) return printFilledPrices(rpc, flags, prices)
    if (html === true) return printLines([await writeDailyClosesFile(prices, flags)])
    let found: boolean
    if (at !== undefined) found = await printPricesAt(prices, flags)
    else if (daily === true) found = await printDailyPrices(prices, flags)
    else if (printsRows(flags, prices)) found = await printPriceList(prices.streamRows(filter), ROW_FORMAT, flags)
    else found = await printPriceList(prices.streamRounds(filter), ROUND_FORMAT, flags)
    if (!found) explainNone({ ...flags, network }, prices.networks)
  }).catch((error: unknown) => {
    if (rpc === undefined || !(error instanceof NoDatabaseError)) throw error
    process.stderr.write('no node runs here: all prices are computed, and none is signed\n')
    return printFilledPrices(rpc, flags)
  })
}

const RIGHTS = 'let this role read equivocations, networks and undisputed_prices'
const ROWS_ONLY = `every row is printed: for the price of each round, ${RIGHTS}`

function printsRows(
  { all, json }: PricesFlags,
  { canReadAllTables: mayReadAll }: Pick<MultiNetworkReader, 'canReadAllTables'>,
): boolean {
  if (all === true || json === true) return true
  if (!mayReadAll) process.stderr.write(`${ROWS_ONLY}\n`)
  return !mayReadAll
}

function explainNone({ network, pair, from, to }: PricesFlags, networks: readonly string[]): void {
  const of = `${pair === undefined ? '' : ` of ${pair}`}${network === undefined ? '' : ` of the network ${escapeUnprintable(network)}`}`
  let text = `no prices${of} yet: the first row follows a quorum and its quiet period`
  if (network !== undefined && !networks.includes(network) && networks.length > 0) {
    text = `no prices${of} yet: the database has ${networks.map(escapeUnprintable).join(', ')}`
  } else if (from !== undefined || to !== undefined) {
    text = `no prices${of} were observed in that time`
  } else if (pair !== undefined && networks.length > 0) {
    text = `no prices${of} yet: gossip-price prices shows which pairs there are`
  }
  process.stderr.write(`${text}\n`)
}

/** Prints the newest prices, then new ones until it is stopped. */
async function followPrices(flags: PricesFlags): Promise<void> {
  const { pair, from: fromMs, to, limit } = flags
  if (to !== undefined) throw new CommandError('--follow cannot be combined with --to')
  const logger = createCommandLogger()
  let isEmpty = true
  // The reader has closed the output (`| head`), or it cannot be written.
  process.stdout.on('error', () => process.exit())
  function printWith<Item>(list: PriceListFormat<Item>): (items: readonly Item[]) => Promise<void> {
    const format = createListFormatter(list, flags)
    return async (items) => {
      isEmpty = false
      if (!process.stdout.write(format(items))) await once(process.stdout, 'drain')
    }
  }
  await withPriceReader(flags, async (prices) => {
    const isOfRows = printsRows(flags, prices)
    const follower = new PriceFollower({
      clock: systemClock,
      logger,
      prices,
      pollIntervalMs: POLL_INTERVAL_MS.command,
      pair,
      ...(isOfRows ? { onRows: printWith(ROW_FORMAT) } : { onRounds: printWith(ROUND_FORMAT) }),
      onReset: (reason) => logger.warn(reason),
    })
    const filter = { pair, fromMs, limit }
    async function* existing(): AsyncGenerator<Attestation> {
      if (isOfRows) for await (const { attestation } of prices.streamRows(filter)) yield attestation
      else for await (const { price } of prices.streamRounds(filter)) yield price.attestation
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
