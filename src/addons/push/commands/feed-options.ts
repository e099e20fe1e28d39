/** The options of `push` and `deploy` that describe one feed: a smart contract that stores a network's prices. */

import type { Command } from 'commander'
import { CommandError } from '../../../cli/errors.ts'
import { expandHome } from '../../../config/home-path.ts'
import { parseSignerAddress } from '../../../config/parse-keys.ts'
import { parseHttpUrl } from '../../../config/parse-url.ts'
import { type Parser, parsePercent, rejectValue } from '../../../config/parse.ts'
import { describeMissingKeystore, readKeyFiles } from '../../../core/keys/key-files.ts'
import { RpcUrlFromFile } from '../../../core/sources/chain/rpc-url-file.ts'
import { readTextFile } from '../../../lib/files.ts'
import { describeBaseDirectory } from '../../../lib/full-path.ts'
import type { Logger } from '../../../lib/logger.ts'
import { isErr } from '../../../lib/result.ts'
import { isLikelyPath } from '../../../lib/secrets/secret-files.ts'
import { SecretValue } from '../../../lib/secrets/secret-value.ts'
import { DURATION_HINT, parseDurationMs } from '../../../lib/time.ts'
import type { VersionId } from '../../../protocol/members/network-version.ts'
import { parsePrice } from '../../../protocol/price.ts'
import type { Payer } from '../account.ts'
import type * as PushBundle from '../push.ts'

/** URLs can contain commas, so a comma or space counts as a separator only if a URL or an @FILE comes right after it. */
const RPC_VALUE_SEPARATOR = /[\s,]+(?=@|https?:)|\n/i

interface FeedOption<Value> {
  readonly argument: string
  readonly help: string
  readonly parse: Parser<Value>
  readonly defaultValue?: string
}

/** These options can be given on the command line, or for each feed in the file that `--feeds` specifies. */
export const FEED_OPTIONS = {
  feed: { argument: '<address>', help: 'address of the GossipPriceFeed contract', parse: parseSignerAddress },
  rpc: {
    argument: '<url...>',
    help: 'RPC endpoints of the chain; use @FILE for URLs that contain a secret',
    parse: parseRpcUrls,
  },
  'chain-id': {
    argument: '<number>',
    help: 'refuse to pay on any other chain (default: the chain of the first endpoint)',
    parse: parseChainId,
  },
  'key-file': {
    argument: '<file>',
    help: 'keystore of the account that pays; create one with "gossip-price keys new"',
    parse: parsePath,
  },
  'password-file': {
    argument: '<file>',
    help: "file with the keystore's password on its first line",
    parse: parsePath,
  },
  node: { argument: '<url...>', help: 'nodes to read prices from; several are safer than one', parse: parseNodeUrls },
  pin: {
    argument: '<hash>',
    help: "the network's fingerprint; if the --key-file account owns the feed, push then updates the feed's signers whenever the members change",
    parse: parsePin,
  },
  heartbeat: {
    argument: '<time>',
    help: 'maximum age of the price in the feed',
    parse: parseDuration,
    defaultValue: '1h',
  },
  deviation: {
    argument: '<percent>',
    help: 'minimum price change that triggers an update',
    parse: parseDeviation,
    defaultValue: '0.5',
  },
  delay: {
    argument: '<time>',
    help: 'wait this long before each update, so that another push process can send it first',
    parse: parseDuration,
    defaultValue: '0s',
  },
  'max-fee': {
    argument: '<ether>',
    help: "maximum fee per transaction, in the chain's currency (default: 0.01, adjusted for some chains)",
    parse: parseFee,
  },
  'max-fee-per-day': {
    argument: '<ether>',
    help: 'maximum total fees in 24 hours (default: 25 times --max-fee)',
    parse: parseFee,
  },
  acknowledge: {
    argument: '<round>',
    help: 'clear the alerts about unsigned or unverified prices up to this round',
    parse: parseRound,
  },
} as const

export type FeedOptionName = keyof typeof FEED_OPTIONS
type FeedOptionValue<Name extends FeedOptionName> =
  (typeof FEED_OPTIONS)[Name] extends FeedOption<infer Value> ? Value : never
type ParseResult<Value> = ReturnType<Parser<Value>>

/** Loads the code that sends transactions. It is built as a separate bundle, so that nodes and other commands never load it. */
export async function loadPushBundle(): Promise<typeof PushBundle> {
  return (await import(new URL('push.js', import.meta.url).href)) as typeof PushBundle
}

export function addFeedOptions(command: Command, names: readonly FeedOptionName[]): Command {
  for (const name of names) {
    const { argument, help, defaultValue }: FeedOption<unknown> = FEED_OPTIONS[name]
    command.option(`--${name} ${argument}`, defaultValue === undefined ? help : `${help} (default: ${defaultValue})`)
  }
  return command
}

/** Parses the options of one feed on demand. Its methods throw a {@link CommandError} if an option is missing or invalid. */
export class FeedOptionReader {
  readonly #values: Readonly<Record<string, unknown>>
  readonly #errorPrefix: string

  /**
   * @param values - keyed by the option's name (`key-file`), or by commander's camel-case form of it (`keyFile`)
   * @param errorPrefix - what to put before an option's name in error messages
   */
  constructor(values: object, errorPrefix = '--') {
    this.#values = { ...values }
    this.#errorPrefix = errorPrefix
  }

  /** Returns the option's values as the user wrote them, or the default value if the user omitted the option. */
  getRawValues(name: FeedOptionName): readonly string[] {
    const { defaultValue }: FeedOption<unknown> = FEED_OPTIONS[name]
    const camelCaseName = name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())
    const value = this.#values[name] ?? this.#values[camelCaseName] ?? defaultValue ?? []
    return [value].flat().map(String)
  }

  getOptional<Name extends FeedOptionName>(name: Name): FeedOptionValue<Name> | undefined {
    const text = this.getRawValues(name).join('\n').trim()
    if (text === '') return undefined

    const parsed = FEED_OPTIONS[name].parse(text)
    if ('value' in parsed) return parsed.value as FeedOptionValue<Name>
    const expected = parsed.error.map((problem) => problem.expected).join('; ')
    throw new CommandError(`${this.#errorPrefix}${name}: expected ${expected}`)
  }

  getRequired<Name extends FeedOptionName>(name: Name): FeedOptionValue<Name> {
    const value = this.getOptional(name)
    if (value === undefined) {
      throw new CommandError(`${this.#errorPrefix}${name} is missing: ${FEED_OPTIONS[name].help}`)
    }
    return value
  }

  /**
   * Opens the keystore of the account that pays for transactions.
   *
   * @throws {KeyError} if the keystore can't be decrypted
   */
  async readPayer(logger: Logger): Promise<Payer> {
    const rpc = this.getRequired('rpc')
    const chainId = this.getOptional('chain-id')
    const file = this.getRequired('key-file')
    const passwordFile = this.getRequired('password-file')

    const files = { file, passwordFile, options: { file: '--key-file', passwordFile: '--password-file' } }
    const key = await readKeyFiles(files, logger)
    if (key !== undefined) return { key, rpc, chainId }
    throw new CommandError(describeMissingKeystore(files))
  }
}

/** Parses a duration into milliseconds. */
export function parseDuration(text: string): ParseResult<number> {
  const value = parseDurationMs(text)
  return value === undefined ? rejectValue(DURATION_HINT) : { value }
}

function parsePin(text: string): ParseResult<VersionId> {
  if (/^0x[0-9a-f]{64}$/i.test(text)) return { value: text.toLowerCase() as VersionId }
  return rejectValue(
    'the fingerprint of a network (0x followed by 64 hexadecimal digits), which gossip-price members prints',
  )
}

function parseChainId(text: string): ParseResult<bigint> {
  if (/^(?:\d{1,18}|0x[0-9a-f]{1,16})$/i.test(text)) return { value: BigInt(text) }
  return rejectValue('a number, for example 8453 for Base')
}

function parseRound(text: string): ParseResult<number> {
  if (/^\d{1,15}$/.test(text)) return { value: Number(text) }
  return rejectValue('a round number, as reported by /readyz')
}

function parsePath(text: string): ParseResult<string> {
  return { value: expandHome(text, { warn: () => undefined }) }
}

/** Parses a percentage, with or without a percent sign. */
function parseDeviation(text: string): ParseResult<bigint> {
  return parsePercent(text.replace(/\s*%$/, ''))
}

/** Parses an amount of ether into wei. Prices have 18 decimals too, so their parser can be reused. */
function parseFee(text: string): ParseResult<bigint> {
  const value = parsePrice(text)
  return typeof value === 'string' ? rejectValue('an amount, for example 0.01') : { value }
}

function parseNodeUrls(text: string): ParseResult<readonly string[]> {
  return parseHttpUrls(text.split(/[\s,;]+/).filter((url) => url !== ''))
}

function parseRpcUrls(text: string): ParseResult<readonly SecretValue<string>[]> {
  const urls = expandRpcValues(text)
  const parsed = parseHttpUrls(urls.map((url) => url.reveal()))
  return isErr(parsed) ? parsed : { value: urls }
}

/** Returns the URLs unchanged, or the error for the first invalid one. */
function parseHttpUrls(urls: readonly string[]): ParseResult<readonly string[]> {
  for (const url of urls) {
    const parsed = parseHttpUrl(url)
    if (isErr(parsed)) return parsed
  }
  return { value: urls }
}

/** Splits a list of RPC URLs, and replaces each `@FILE` with the URLs in that file. */
function expandRpcValues(text: string): readonly SecretValue<string>[] {
  return text.split(RPC_VALUE_SEPARATOR).flatMap((value) => {
    return value.startsWith('@') ? readRpcUrlFile(value.slice(1)) : [new SecretValue(value)]
  })
}

/** Reads one or more RPC URLs from a file. Each URL can be reloaded from the file, so that replacing an API key needs no restart. */
function readRpcUrlFile(path: string): readonly SecretValue<string>[] {
  return readPlainUrls(path).map((url, index) => {
    const reloadUrl = (): string | undefined => readPlainUrls(path)[index]
    return new RpcUrlFromFile(url, path, reloadUrl)
  })
}

/** Returns the URLs in a file as plain strings. The file may itself contain `@FILE` entries, which are expanded too. */
function readPlainUrls(path: string): readonly string[] {
  if (!isLikelyPath(path)) {
    const problem = `the file named by --rpc does not exist${describeBaseDirectory(path)}`
    throw new CommandError(`${problem}: write either @FILE, or a URL without @`)
  }
  const urls = expandRpcValues(readTextFile(path).trim())
  return urls.map((url) => url.reveal())
}
