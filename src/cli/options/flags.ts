/** Options that several commands share. Each `add…Flags` function declares the options that the interface above it describes. */

import type { Command } from 'commander'
import { CommandError } from '../errors.ts'
import { parseNodeUrl, parsePair, parseTimeArgument } from './parsers.ts'

/** Selects a node on this machine. */
export interface DataDirFlags {
  readonly dataDir?: string
}

export function addDataDirFlag(command: Command): Command {
  return command.option('--data-dir <directory>', 'data directory of the node (default: GP_DATADIR)')
}

/** Selects the node to which a command sends its HTTP requests. */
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

/** Selects the database that a command reads. */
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

/** Limits a command to one network or pair. By default, it uses the prices of all of them. */
export interface PriceFilterFlags {
  readonly network?: string | undefined
  readonly pair?: string
}

export function addPriceFilterFlags(command: Command): Command {
  return command
    .option('--network <name>', 'use only the prices of this network')
    .option('--pair <pair>', 'use only the prices of this pair, for example ETH-USD', parsePair)
}

/** Limits a command to the prices that were observed in a time range, given in milliseconds since the Unix epoch. */
export interface TimeRangeFlags {
  readonly from?: number
  readonly to?: number
}

export function addTimeRangeFlags(command: Command): Command {
  const fromHelp = 'start of the range, inclusive: a day in UTC (2026-01-31) or a time (2026-01-31T12:00:00Z)'
  return command
    .option('--from <time>', fromHelp, parseTimeArgument)
    .option('--to <time>', 'end of the range, exclusive', parseTimeArgument)
}

/** @throws {CommandError} if the range is empty */
export function assertValidRange({ from, to }: TimeRangeFlags): void {
  if (from !== undefined && to !== undefined && from >= to) {
    throw new CommandError('the time range is empty: --from must be before --to')
  }
}
