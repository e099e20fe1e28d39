import type { Command } from 'commander'
import { RpcUrlFromFile } from '../../../chain/rpc-url-file.ts'
import { expandHome } from '../../../config/home-path.ts'
import { type Parser, rejectValue, parsePercent } from '../../../config/parse.ts'
import { parseSignerAddress } from '../../../config/parse-keys.ts'
import { parseHttpUrl } from '../../../config/parse-url.ts'
import { readKeyFiles } from '../../../keys/key-files.ts'
import { readTextFile } from '../../../lib/files.ts'
import type { Logger } from '../../../lib/logger.ts'
import { SecretValue } from '../../../lib/secret-value.ts'
import type { VersionId } from '../../../protocol/members/network-version.ts'
import { parsePrice } from '../../../protocol/price.ts'
import type { Payer } from '../../../push/account.ts'
import type * as Bundle from '../../../push/push.ts'
import { CommandError } from '../../errors.ts'

/** The code that sends transactions. Nodes and other commands never load it. */
export async function loadPushBundle(): Promise<typeof Bundle> {
  return (await import(new URL('push.js', import.meta.url).href)) as typeof Bundle
}

const parsePin: Parser<VersionId> = (text) =>
  /^0x[0-9a-f]{64}$/i.test(text)
    ? { value: text.toLowerCase() as VersionId }
    : rejectValue('the fingerprint of a network, 0x and 64 hexadecimal digits: gossip-price members prints it')

const parseChainId: Parser<bigint> = (text) =>
  /^(?:\d{1,18}|0x[0-9a-f]{1,16})$/i.test(text) ? { value: BigInt(text) } : rejectValue('a number, as 8453 for Base')

const parseRound: Parser<number> = (text) =>
  /^\d{1,15}$/.test(text) ? { value: Number(text) } : rejectValue('the number of a round, as /readyz reports it')

const parsePath: Parser<string> = (text) => ({ value: expandHome(text, { warn: () => undefined }) })
const parseDeviation: Parser<bigint> = (text) => parsePercent(text.replace(/\s*%$/, ''))
const parseRpc: Parser<readonly SecretValue<string>[]> = (text) => {
  const urls = urlsOf(text)
  const parsed = parseUrls(urls.map((url) => url.reveal()))
  return 'faults' in parsed ? parsed : { value: urls }
}
const parseNodes: Parser<readonly string[]> = (text) => parseUrls(text.split(/[\s,;]+/).filter((each) => each !== ''))

const parseFee: Parser<bigint> = (text) => {
  const value = parsePrice(text)
  return typeof value === 'string' ? rejectValue('an amount, as 0.01') : { value }
}

/** From `@FILE`, or separated by lines or commas, which can also be a part of a URL. */
function urlsOf(text: string): readonly SecretValue<string>[] {
  const items = text.split(/[\s,]+(?=@|https?:)|\n/i)
  return items.flatMap((item) => (item.startsWith('@') ? readUrlFile(item.slice(1)) : new SecretValue(item)))
}

function readUrlFile(path: string): readonly SecretValue<string>[] {
  const read = (): readonly string[] => urlsOf(readTextFile(path).trim()).map((url) => url.reveal())
  return read().map((url, index) => new RpcUrlFromFile(url, path, () => read()[index]))
}

function parseUrls(urls: readonly string[]): ReturnType<Parser<readonly string[]>> {
  return urls.map((url) => parseHttpUrl(url)).find((parsed) => 'faults' in parsed) ?? { value: urls }
}

const UNITS = { s: 1, m: 60, h: 3_600, d: 86_400 } as const

/** Milliseconds from `90s`, `15m`, `1h30m` or `1d`; a number alone is in seconds. */
export const parseDuration: Parser<number> = (text) => {
  const seconds = /^\d+$/.test(text) ? `${text}s` : text.toLowerCase().replaceAll(' ', '')
  if (!/^(?:\d+[smhd])+$/.test(seconds)) return rejectValue('a time, as 90s, 15m, 1h or 1h30m')
  const parts = seconds.matchAll(/(\d+)([smhd])/g)
  const value = Array.from(parts, ([, count, unit]) => Number(count) * UNITS[unit as keyof typeof UNITS])
  return { value: value.reduce((sum, each) => sum + each, 0) * 1_000 }
}

/** The options of a feed, on the command line and in a file with several feeds: argument, help, parser and default. */
export const FEED_OPTIONS = {
  feed: ['<address>', 'address of the GossipPriceFeed contract', parseSignerAddress],
  rpc: ['<url...>', 'RPC endpoints of the chain; use @FILE for URLs that contain a secret', parseRpc],
  'chain-id': ['<number>', 'refuse to pay on any other chain (default: the chain of the first endpoint)', parseChainId],
  'key-file': ['<file>', 'keystore of the account that pays; create one with "gossip-price keys new"', parsePath],
  'password-file': ['<file>', "file with the keystore's password on its first line", parsePath],
  node: ['<url...>', 'nodes to read prices from; several are safer than one', parseNodes],
  pin: [
    '<hash>',
    "the network's fingerprint; if the account owns the feed, the feed's signers follow the network's members",
    parsePin,
  ],
  heartbeat: ['<time>', 'maximum age of the price in the feed', parseDuration, '1h'],
  deviation: ['<percent>', 'minimum price change that triggers an update', parseDeviation, '0.5'],
  delay: [
    '<time>',
    'wait this long before each update, so that another push process can send it first',
    parseDuration,
    '0s',
  ],
  'max-fee': [
    '<ether>',
    "maximum fee per transaction, in the chain's currency (default: 0.01, adjusted for some chains)",
    parseFee,
  ],
  'max-fee-per-day': ['<ether>', 'maximum total fees in 24 hours (default: 25 times --max-fee)', parseFee],
  acknowledge: ['<round>', 'clear the alerts about unsigned or unverified prices up to this round', parseRound],
} as const

export type FeedOptionName = keyof typeof FEED_OPTIONS
type ValueOf<Name extends FeedOptionName> = (typeof FEED_OPTIONS)[Name][2] extends Parser<infer Value> ? Value : never

export function addFeedOptions(command: Command, names: readonly FeedOptionName[]): Command {
  for (const name of names) {
    const [argument, help, , fallback] = FEED_OPTIONS[name]
    command.option(`--${name} ${argument}`, fallback === undefined ? help : `${help} (default: ${fallback})`)
  }
  return command
}

/** The options of one feed. Its methods throw a {@link CommandError} that names the one which is missing or invalid. */
export class FeedOptionReader {
  readonly #values: Readonly<Record<string, unknown>>
  readonly #prefix: string

  /** @param values - by the names of options, or as commander has them @param prefix - of names in messages */
  constructor(values: object, prefix = '--') {
    this.#values = { ...values }
    this.#prefix = prefix
  }

  /** As they were given, or the default. */
  getRawValues(name: FeedOptionName): readonly string[] {
    const flag = name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())
    return [this.#values[name] ?? this.#values[flag] ?? FEED_OPTIONS[name].at(3) ?? []].flat().map(String)
  }

  getOptional<Name extends FeedOptionName>(name: Name): ValueOf<Name> | undefined {
    const text = this.getRawValues(name).join('\n').trim()
    if (text === '') return undefined
    const parsed = FEED_OPTIONS[name][2](text)
    if ('value' in parsed) return parsed.value as ValueOf<Name>
    const expected = parsed.faults.map((each) => each.expected).join('; ')
    throw new CommandError(`${this.#prefix}${name}: expected ${expected}`)
  }

  getRequired<Name extends FeedOptionName>(name: Name): ValueOf<Name> {
    const value = this.getOptional(name)
    if (value === undefined) throw new CommandError(`${this.#prefix}${name} is missing: ${FEED_OPTIONS[name][1]}`)
    return value
  }

  /** @throws {KeyError} */
  async readPayer(logger: Logger): Promise<Payer> {
    const [rpc, chainId] = [this.getRequired('rpc'), this.getOptional('chain-id')]
    const [file, passwordFile] = [this.getRequired('key-file'), this.getRequired('password-file')]
    const key = await readKeyFiles({ file, passwordFile }, logger)
    if (key !== undefined) return { key, rpc, chainId }
    const advice = `gossip-price keys new --out ${file} --password-file ${passwordFile} creates it`
    throw new CommandError(`${file} does not exist: ${advice}`)
  }
}
