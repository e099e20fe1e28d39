import { type Command, InvalidArgumentError } from 'commander'
import {
  DAILY_HOURS_HINT,
  TIME_FORMAT_HINT,
  TIME_ZONE_HINT,
  isTimeZone,
  parseDailyHours,
  parseTime,
} from '../../lib/time.ts'
import { escapeUnprintable } from '../../lib/text.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import { isPair } from '../../protocol/statement.ts'
import { CommandError } from '../errors.ts'

/**
 * Parses an option or an argument.
 *
 * @param expected - follows `It should be`
 * @param read - returns undefined for an invalid text
 */
export function createParser<Value>(
  expected: string,
  read: (text: string) => Value | undefined,
): (text: string) => Value {
  return (text) => {
    const value = read(text)
    if (value === undefined) throw new InvalidArgumentError(`It should be ${expected}.`)
    return value
  }
}

/** Both ends belong to the range. */
export function createIntegerParser(from: number, to: number): (text: string) => number {
  return createParser(`a whole number from ${from} to ${to}`, (text) =>
    /^\d+$/.test(text) && Number(text) >= from && Number(text) <= to ? Number(text) : undefined,
  )
}

/** Collects the texts of an option that can be repeated. */
export function collectValues(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text]
}

const parseMoment = createParser(TIME_FORMAT_HINT, parseTime)
export const parseHours = createParser(DAILY_HOURS_HINT, parseDailyHours)
export const parseTimeZone = createParser(TIME_ZONE_HINT, (text) => (isTimeZone(text) ? text : undefined))
export const parsePair = createParser('a pair, for example ETH-USD', (text) =>
  isPair(text.toUpperCase()) ? text.toUpperCase() : undefined,
)
export const parseNodeUrl = createParser('a URL, for example http://127.0.0.1:8080', (text) =>
  /^https?:$/.test(URL.parse(text)?.protocol ?? '') ? text : undefined,
)
export const parseVersionId = createParser('0x and 64 hexadecimal digits', (text) =>
  /^0x[0-9a-fA-F]{64}$/.test(text) ? (text.toLowerCase() as VersionId) : undefined,
)
export const parseStatementRef = createParser(
  '0x and 64 hexadecimal digits or the first 6 or more of them, or latest',
  (text) => (/^(?:latest|0x[0-9a-fA-F]{6,64})$/.test(text) ? text.toLowerCase() : undefined),
)

/** A statement as {@link parseStatementRef} takes it. */
export const STATEMENT_REF_HELP = 'the id of a price (its first 6 digits are enough), or "latest"'

/**
 * The price that `latest` means.
 *
 * @param optionsOf - the options that select a price
 * @throws {CommandError} when there is no price, or several
 */
export function requireSingleLatest<Price>(latest: readonly Price[], optionsOf: (price: Price) => string): Price {
  const [only, ...others] = latest
  if (only === undefined) throw new CommandError('there is no such price yet: see gossip-price status')
  if (others.length === 0) return only
  const choices = latest.map((price) => escapeUnprintable(optionsOf(price)))
  throw new CommandError(`there are several latest prices, choose one:\n  ${choices.join('\n  ')}`)
}

/** The node to which a command sends its requests. */
export interface NodeFlags extends DataDirFlags {
  readonly url?: string
}

export function addNodeFlags(command: Command): Command {
  return command
    .option(
      '--url <url>',
      'HTTP address of the node (default: GP_HTTPADDR, else the node that was started last in this directory, else http://127.0.0.1:8080)',
      parseNodeUrl,
    )
    .option('--data-dir <directory>', 'use the node or cluster with this data directory')
}

/** The node that a command controls; it must run on this machine. */
export interface DataDirFlags {
  readonly dataDir?: string
}

export function addDataDirFlag(command: Command): Command {
  return command.option('--data-dir <directory>', 'data directory of the node (default: GP_DATADIR)')
}

/** The database that a command reads. */
export interface DatabaseFlags extends DataDirFlags {
  readonly database?: string
}

export function addDatabaseFlags(command: Command): Command {
  return command
    .option(
      '--database <url>',
      'Postgres URL (default: GP_DATABASEURL, else the database of the node or cluster that was started in this directory)',
    )
    .option('--data-dir <directory>', 'use the database of the node or cluster with this data directory')
}

/** Whose prices are meant; by default those of all networks and pairs. */
export interface PriceFilterFlags {
  readonly network?: string | undefined
  readonly pair?: string
}

export function addPriceFilterFlags(command: Command): Command {
  return command
    .option('--network <name>', 'use only the prices of this network')
    .option('--pair <pair>', 'use only the prices of this pair, for example ETH-USD', parsePair)
}

/** A range of rows by the time of their observation, milliseconds since the Unix epoch. */
export interface TimeRangeFlags {
  readonly from?: number
  readonly to?: number
}

export function addTimeRangeFlags(command: Command): Command {
  const from = 'start of the range, inclusive: a day in UTC (2026-01-31) or a time (2026-01-31T12:00:00Z)'
  return command
    .option('--from <time>', from, parseMoment)
    .option('--to <time>', 'end of the range, exclusive', parseMoment)
}

/** @throws {CommandError} when the range is empty */
export function assertValidRange({ from, to }: TimeRangeFlags): void {
  if (from !== undefined && to !== undefined && from >= to) {
    throw new CommandError('--from is not before --to: no row can be between them')
  }
}
