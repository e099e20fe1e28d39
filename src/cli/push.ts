import type { Command } from 'commander'
import { parseHttpAddress } from '../config/parse-url.ts'
import { readTextFile } from '../lib/files.ts'
import type { Logger } from '../lib/logger.ts'
import { nearest } from '../lib/nearest.ts'
import type { PushOptions } from '../push/push.ts'
import { CommandError } from './failure.ts'
import { OPTIONS, type OptionName, OptionReader, addOptions, loadPush } from './push-options.ts'
import { createProcessLogger, readSettings, runUntilStopped } from './run.ts'

export const HELP = `
The account of the key pays for the transactions, so it needs some ether, and a key of its own. Pair, signers and the length
of a round come from the feed. Health is at /readyz and metrics are at /metrics of the address in --listen.

For several feeds, --feeds names a JSON file with a list: [{"feed": "0x…", "heartbeat": "1h"}, …]. Its members have the names
of these options, which apply to each feed that lacks them.

gossip-price deploy creates a feed. docs/contracts.md says what a year costs.`

const NAMES = Object.keys(OPTIONS) as readonly OptionName[]

/** `gossip-price push`: sends prices to feed contracts, until it is stopped. */
export function register(command: Command): void {
  addOptions(command, NAMES)
    .option('--feeds <file>', 'a JSON file with several feeds')
    .option('--listen <host:port>', 'address for health and metrics; empty for none', '127.0.0.1:8091')
    .action(runPush)
}

async function runPush({ feeds: file, listen, ...flags }: { feeds?: string; listen: string }): Promise<void> {
  const address = listen === '' ? undefined : parseListen(listen)
  const { logLevel, logFormat } = readSettings('logLevel', 'logFormat')
  const logger = createProcessLogger({ level: logLevel, format: logFormat })
  const readers = file === undefined ? [new OptionReader(flags)] : readFeeds(file, flags)
  const feeds = await Promise.all(readers.map((options) => readFeed(options, logger)))
  await runUntilStopped(logger, async ({ fail }) => {
    const { startPush } = await loadPush()
    const push = await startPush({ logger, onFatal: fail }, { feeds, address })
    if (push.url !== undefined) logger.info(`health at ${push.url}/readyz`)
    return push
  })
}

async function readFeed(options: OptionReader, logger: Logger): Promise<PushOptions['feeds'][number]> {
  return {
    feed: options.required('feed'),
    nodes: options.required('node'),
    pin: options.optional('pin'),
    heartbeatMs: options.required('heartbeat'),
    deviation: options.required('deviation'),
    delayMs: options.required('delay'),
    maxFee: options.optional('max-fee'),
    maxFeePerDay: options.optional('max-fee-per-day'),
    ...(await options.payer(logger)),
  }
}

function parseListen(text: string): PushOptions['address'] {
  const parsed = parseHttpAddress(text)
  if ('value' in parsed && parsed.value.kind !== 'off') return parsed.value
  throw new CommandError(`--listen ${text}: expected HOST:PORT, as 127.0.0.1:8091`)
}

/** @throws {CommandError} when the file has something else than feeds */
function readFeeds(file: string, flags: object): readonly OptionReader[] {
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
    const unknown = Object.keys(entry).find((key) => !Object.hasOwn(OPTIONS, key))
    if (unknown === undefined) return new OptionReader({ ...flags, ...entry }, name)
    const meant = nearest(unknown, NAMES)
    throw new CommandError(`${name}${unknown}: there is no such option${meant ? `, did you mean ${meant}?` : ''}`)
  })
}
