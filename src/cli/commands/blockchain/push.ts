import type { Command } from 'commander'
import { parseHttpAddress } from '../../../config/parse-url.ts'
import { readTextFile } from '../../../lib/files.ts'
import type { Logger } from '../../../lib/logger.ts'
import { findClosestName } from '../../../lib/closest-name.ts'
import type { PushOptions } from '../../../push/push.ts'
import { CommandError } from '../../errors.ts'
import { FEED_OPTIONS, type FeedOptionName, FeedOptionReader, addFeedOptions, loadPushBundle } from './feed-options.ts'
import { createProcessLogger, readSettings, runUntilStopped } from '../../runtime.ts'

export const HELP = `
Runs until you stop it, and sends a new price to the feed when the price has moved by --deviation or the --heartbeat is due. The
pair, the signers and the round length are read from the contract. To create a feed, run "gossip-price deploy".

The account in --key-file pays for the transactions, so it needs some ether. Use a separate key for it, not a node's signing key.
docs/contracts.md estimates the yearly cost.

To update several feeds, pass --feeds with a JSON file such as [{"feed": "0x…", "heartbeat": "1h"}, …]. Its fields have the same
names as the options above, and the options are the defaults for every feed.

Every price that the feed accepts is compared with the network's signed prices. If the network did not sign it, push logs an
error, replaces the price, and fails its health check until you restart it with --acknowledge.

The address in --listen serves a health check at /readyz and metrics at /metrics.

Examples:
  gossip-price push --feed "$FEED" --rpc @rpc-url.txt \\
    --node https://prices.example.com --node https://prices.example.org \\
    --key-file key.json --password-file key.password
  gossip-price push --feeds feeds.json --heartbeat 15m

Exit codes:
  0   The command was stopped with Ctrl-C or SIGTERM.
  1   It could not start, for example because an option is missing.
  78  Restarting won't help, for example because the key's password is wrong.`

const NAMES = Object.keys(FEED_OPTIONS) as readonly FeedOptionName[]

/** `gossip-price push`: sends prices to feed contracts, until it is stopped. */
export function register(command: Command): void {
  addFeedOptions(command, NAMES)
    .option('--feeds <file>', 'a JSON file that lists several feeds')
    .option(
      '--listen <host:port>',
      'address for the health check and metrics; pass an empty string to turn them off',
      '127.0.0.1:8091',
    )
    .action(runPush)
}

async function runPush({ feeds: file, listen, ...flags }: { feeds?: string; listen: string }): Promise<void> {
  const address = listen === '' ? undefined : parseListen(listen)
  const { logLevel, logFormat } = readSettings('logLevel', 'logFormat')
  const logger = createProcessLogger({ level: logLevel, format: logFormat })
  const readers = file === undefined ? [new FeedOptionReader(flags)] : readFeeds(file, flags)
  const feeds = await Promise.all(readers.map((options) => readFeed(options, logger)))
  await runUntilStopped(logger, async ({ fail }) => {
    const { startPush } = await loadPushBundle()
    const push = await startPush({ logger, onFatal: fail }, { feeds, address })
    if (push.url !== undefined) logger.info(`health at ${push.url}/readyz`)
    return push
  })
}

async function readFeed(options: FeedOptionReader, logger: Logger): Promise<PushOptions['feeds'][number]> {
  return {
    feed: options.getRequired('feed'),
    nodes: options.getRequired('node'),
    pin: options.getOptional('pin'),
    heartbeatMs: options.getRequired('heartbeat'),
    deviation: options.getRequired('deviation'),
    delayMs: options.getRequired('delay'),
    maxFee: options.getOptional('max-fee'),
    maxFeePerDay: options.getOptional('max-fee-per-day'),
    acknowledgedRound: options.getOptional('acknowledge'),
    ...(await options.readPayer(logger)),
  }
}

function parseListen(text: string): PushOptions['address'] {
  const parsed = parseHttpAddress(text)
  if ('value' in parsed && parsed.value.kind !== 'off') return parsed.value
  throw new CommandError(`--listen ${text}: expected HOST:PORT, as 127.0.0.1:8091`)
}

/** @throws {CommandError} when the file has something else than feeds */
function readFeeds(file: string, flags: object): readonly FeedOptionReader[] {
  const text = readTextFile(file)
  let list: unknown
  try {
    list = JSON.parse(text)
  } catch (error) {
    // It can quote a part of the file, which has secrets.
    throw new CommandError(`${file} is not JSON: ${(error as Error).message.replace(/, (?:\.\.\.)?".*/s, '')}`)
  }
  if (!Array.isArray(list) || list.length === 0) throw new CommandError(`${file} has no list: [{"feed": …}, …]`)
  return list.map((entry: unknown, index) => {
    const name = `${file}, feed ${index + 1}, `
    if (typeof entry !== 'object' || entry === null) throw new CommandError(`${name}is not an object: {"feed": "0x…"}`)
    const unknown = Object.keys(entry).find((key) => !Object.hasOwn(FEED_OPTIONS, key))
    if (unknown === undefined) return new FeedOptionReader({ ...flags, ...entry }, name)
    const meant = findClosestName(unknown, NAMES)
    throw new CommandError(`${name}${unknown}: there is no such option${meant ? `, did you mean ${meant}?` : ''}`)
  })
}
