import { once } from 'node:events'
import { type Command, Option } from 'commander'
import type { NetworkPrices } from '../db/read/network-prices.ts'
import { LOOK_EVERY_MS, PriceFollower } from '../db/read/price-follower.ts'
import { systemClock } from '../lib/clock.ts'
import { printable } from '../lib/text.ts'
import type { Attestation } from '../protocol/statement.ts'
import { type RpcFlags, rpcOption } from './computed-prices.ts'
import { writeCloses } from './daily-closes-file.ts'
import { CommandError } from './failure.ts'
import { type FilledFlags, printFilled } from './filled-prices.ts'
import {
  type DatabaseFlags,
  parseHours,
  parseTimeZone,
  requireRange,
  wholeNumber,
  withDatabaseFlags,
  withFeedFlags,
  withTimeFlags,
} from './flags.ts'
import { type PriceList, ROUND_LIST, ROW_LIST, createFormat, printList } from './price-formats.ts'
import { printDays, printPricesAt } from './past-prices.ts'
import { NoDatabaseError, readPrices } from './database.ts'
import { createCommandLogger, runUntilStopped } from './run.ts'
import { printLines } from './terminal.ts'

interface PricesFlags extends DatabaseFlags, FilledFlags, RpcFlags {
  readonly all?: boolean
  readonly follow?: boolean
  readonly html?: true
}

const DEFAULT_LIMIT = 20
const parseYear = wholeNumber(1970, 9_998)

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
    .option('--limit <number>', limitHelp, wholeNumber(1, 100_000))
  withTimeFlags(command).option('--year <year>', 'use a whole year in UTC as the range', parseYear)
  withFeedFlags(command)
    .option('--follow', 'print oldest first, and keep printing new prices until Ctrl-C')
    .option('--at <times...>', 'print the price at each of these times')
    .option(
      '--max-age <seconds>',
      'with --at, how old the price may be at that time (default: two rounds)',
      wholeNumber(0, 1e9),
    )
    .option('--daily', "print each day's open, high, low, close and mean")
    .option('--timezone <name>', 'time zone for --at and --daily, for example Asia/Tokyo (default: UTC)', parseTimeZone)
    .option('--hours <from-to>', 'with --daily, use only these hours of each day, for example 15:00-16:00', parseHours)
    .addOption(new Option('--xlsx [file]', 'write all prices in the range to an Excel file').preset('prices.xlsx'))
    .option('--html', 'write the daily closes to an HTML file that auditors can verify')
    .addOption(rpcOption('compute prices that the network is missing'))
    .option(
      '--interval <seconds>',
      "with --rpc, the round length (default: the network's, or else GP_FETCHPRICEINTERVAL)",
      wholeNumber(1, 604_800),
    )
    .option('--csv', 'print CSV')
    .option('--json', 'print one JSON object per price, including its signatures')
  for (const option of command.options) option.conflicts([...(CONFLICTS[option.name()] ?? [])])
  withDatabaseFlags(command).action(({ year, ...given }: Partial<PricesFlags> & { readonly year?: number }) => {
    const flags = year === undefined ? given : { ...given, from: Date.UTC(year), to: Date.UTC(year + 1) }
    const limit = flags.limit ?? (flags.from === undefined && flags.xlsx === undefined ? DEFAULT_LIMIT : Infinity)
    return (flags.follow === true ? followPrices : printPrices)({ ...flags, limit })
  })
}

async function printPrices(flags: PricesFlags): Promise<void> {
  requireRange(flags)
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
  await readPrices(flags, async (prices, network) => {
    if ((at ?? daily ?? html ?? rpc) !== undefined && !prices.mayReadAll) {
      throw new CommandError(`a right is missing: ${RIGHTS}`)
    }
    if (rpc !== undefined) return printFilled(rpc, flags, prices)
    if (html === true) return printLines([await writeCloses(prices, flags)])
    let found: boolean
    if (at !== undefined) found = await printPricesAt(prices, flags)
    else if (daily === true) found = await printDays(prices, flags)
    else if (printsRows(flags, prices)) found = await printList(prices.rows(filter), ROW_LIST, flags)
    else found = await printList(prices.rounds(filter), ROUND_LIST, flags)
    if (!found) explainNone({ ...flags, network }, prices.networks)
  }).catch((error: unknown) => {
    if (rpc === undefined || !(error instanceof NoDatabaseError)) throw error
    process.stderr.write('no node runs here: all prices are computed, and none is signed\n')
    return printFilled(rpc, flags)
  })
}

const RIGHTS = 'let this role read equivocations, networks and undisputed_prices'
const ROWS_ONLY = `every row is printed: for the price of each round, ${RIGHTS}`

function printsRows({ all, json }: PricesFlags, { mayReadAll }: Pick<NetworkPrices, 'mayReadAll'>): boolean {
  if (all === true || json === true) return true
  if (!mayReadAll) process.stderr.write(`${ROWS_ONLY}\n`)
  return !mayReadAll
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
  const { pair, from: fromMs, to, limit } = flags
  if (to !== undefined) throw new CommandError('--follow cannot be combined with --to')
  const logger = createCommandLogger()
  let isEmpty = true
  // The reader has closed the output (`| head`), or it cannot be written.
  process.stdout.on('error', () => process.exit())
  function printWith<Item>(list: PriceList<Item>): (items: readonly Item[]) => Promise<void> {
    const format = createFormat(list, flags)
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
    const filter = { pair, fromMs, limit }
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
