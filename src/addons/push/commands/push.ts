import type { Command } from 'commander'
import * as v from 'valibot'
import { CommandError } from '../../../cli/errors.ts'
import { createProcessLogger, readVariables, runUntilStopped } from '../../../cli/runtime.ts'
import { parseHttpAddress } from '../../../config/parse-url.ts'
import { findClosestName } from '../../../lib/closest-name.ts'
import { getErrorMessage } from '../../../lib/errors.ts'
import { readTextFile } from '../../../lib/files.ts'
import { isObject } from '../../../lib/json.ts'
import type { Logger } from '../../../lib/logger.ts'
import type { PushOptions } from '../push.ts'
import { type FeedOptionName, FEED_OPTIONS, FeedOptionReader, addFeedOptions, loadPushBundle } from './feed-options.ts'

export const HELP = `
Runs until you stop it, and sends a new price to the feed when the price has moved by --deviation or the --heartbeat is due. The
pair, the signers and the round length are read from the contract. To create a feed, run "gossip-price deploy".

The account in --key-file pays for the transactions, so it needs some ether. Use a separate key for it, not a node's signing key.
docs/feed-updates.md estimates the yearly cost.

To update several feeds, pass --feeds with a JSON file such as [{"feed": "0x…", "heartbeat": "1h"}, …]. Its fields have the same
names as the options above, and the options are the defaults for every feed.

Dishonest signers could sign a price outside the network and submit it, so push compares every price that the feed accepts
with the network's signed prices. If the network did not sign it, push logs an error, replaces the price, and fails its
health check until you restart it with --acknowledge.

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

const OPTION_NAMES = Object.keys(FEED_OPTIONS) as readonly FeedOptionName[]

/** The file in `--feeds`. Its entries are checked one by one, so that an error can say which feed it is about. */
const FeedListSchema = v.pipe(v.array(v.unknown()), v.nonEmpty())

/** The options that are specific to `push`. A {@link FeedOptionReader} reads the others. */
interface PushFlags {
  readonly feeds?: string
  readonly listen: string
}

/** `gossip-price push` keeps feeds (smart contracts that store a network's prices) up to date until it is stopped. */
export function register(command: Command): void {
  addFeedOptions(command, OPTION_NAMES)
    .option('--feeds <file>', 'a JSON file that lists several feeds')
    .option(
      '--listen <host:port>',
      'address for the health check and metrics; pass an empty string to turn them off',
      '127.0.0.1:8091',
    )
    .action(runPush)
}

async function runPush({ feeds: feedsFile, listen, ...feedFlags }: PushFlags): Promise<void> {
  const address = listen === '' ? undefined : parseListenAddress(listen)
  const { logLevel, logFormat } = readVariables('logLevel', 'logFormat')
  const logger = createProcessLogger({ level: logLevel, format: logFormat })
  const feeds = await readFeedConfigs(feedsFile, feedFlags, logger)

  await runUntilStopped(logger, async ({ fail }) => {
    const { startPush } = await loadPushBundle()
    const push = await startPush({ logger, onFatal: fail }, { feeds, address })
    if (push.url !== undefined) logger.info(`health at ${push.url}/readyz`)
    return push
  })
}

/** Returns the settings of each feed: those in the file that `--feeds` specifies, or else one from the command line. */
export async function readFeedConfigs(
  feedsFile: string | undefined,
  flags: object,
  logger: Logger,
): Promise<PushOptions['feeds']> {
  const readers = feedsFile === undefined ? [new FeedOptionReader(flags)] : readFeedsFile(feedsFile, flags)
  return Promise.all(readers.map((options) => readFeedConfig(options, logger)))
}

async function readFeedConfig(options: FeedOptionReader, logger: Logger): Promise<PushOptions['feeds'][number]> {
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

function parseListenAddress(text: string): PushOptions['address'] {
  const parsed = parseHttpAddress(text)
  if ('value' in parsed && parsed.value.kind !== 'off') return parsed.value
  throw new CommandError(`--listen ${text}: expected HOST:PORT, for example 127.0.0.1:8091`)
}

/**
 * @param defaults - the command line options, which apply to every feed that doesn't override them
 * @throws {CommandError} if the file is not a list of feeds
 */
function readFeedsFile(file: string, defaults: object): readonly FeedOptionReader[] {
  const entries = readJsonFile(file)
  if (!v.is(FeedListSchema, entries)) throw new CommandError(`${file} must contain a list of feeds: [{"feed": …}, …]`)

  return entries.map((entry, index) => {
    const errorPrefix = `${file}, feed ${index + 1}, `
    if (!isObject(entry)) throw new CommandError(`${errorPrefix}is not an object: {"feed": "0x…"}`)

    const unknownName = Object.keys(entry).find((name) => !Object.hasOwn(FEED_OPTIONS, name))
    if (unknownName !== undefined) {
      const suggestion = findClosestName(unknownName, OPTION_NAMES)
      const hint = suggestion ? `, did you mean ${suggestion}?` : ''
      throw new CommandError(`${errorPrefix}${unknownName}: there is no such option${hint}`)
    }
    return new FeedOptionReader({ ...defaults, ...entry }, errorPrefix)
  })
}

function readJsonFile(file: string): unknown {
  const text = readTextFile(file)
  try {
    return JSON.parse(text)
  } catch (error) {
    // The parser's message can end with a quotation from the file, which may contain secrets. Cut that quotation off.
    const reason = getErrorMessage(error).replace(/, (?:\.\.\.)?".*/s, '')
    throw new CommandError(`${file} is not JSON: ${reason}`)
  }
}
