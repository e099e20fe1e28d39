import type { Clock } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'
import { REDACTED, type SecretValue } from '../lib/secret-value.ts'
import { parseJson, printable } from '../lib/text.ts'
import { TokenBucket } from '../lib/token-bucket.ts'
import type { Hex } from '../protocol/hex.ts'
import { isFromFile } from './rpc-url-file.ts'

/** For a whole request, milliseconds. */
const TIMEOUT_MS = 10_000
/** Characters of an error message that are shown. */
const MESSAGE_LIMIT = 200
/** How often a request is sent that fails for a moment only, and the time between. */
const ATTEMPTS = 3
const RETRY_MS = 1_000

/** What requests cost where a second has a limit, as with Infura, whose free plan has 500 credits a second. */
const CREDITS = 80
const CREDITS_OF_ESTIMATE = 300
const PACE = { capacity: 100, refillPerSecond: 400 }
/** Requests are sent half as often after each refusal for their number, down to this part, and more often after a quiet time. */
const SLOWEST = 16
const QUIET_MS = 600_000
/** The longest time without a request that a server can ask for, milliseconds. */
const LONGEST_WAIT_MS = 3_600_000

/** Codes of errors with which servers limit requests, whatever the HTTP status: EIP-1474, Alchemy, QuickNode, Base, TheRPC. */
const LIMIT_CODES = new Set<unknown>([-32_005, 429, -32_007, -32_012, -32_016, -32_029])
/** EIP-1474: a resource is not found, or not available. */
const MISSING_CODES = new Set<unknown>([-32_001, -32_002])
/** Parts of a URL that are at least as long can be secrets, unlike `v3`. */
const SECRET_LENGTH = 4

/** What a client needs of `fetch`. */
export type Fetch = (
  url: string,
  options: { method: 'POST'; headers: Readonly<Record<string, string>>; body: string; signal: AbortSignal },
) => Promise<Pick<Response, 'status' | 'text'> & { readonly headers: Pick<Headers, 'get'> }>

interface ChainClientOptions {
  /** What errors call the server, if its host is secret too. */
  readonly name?: string
  readonly send?: Fetch
  /** Long-running processes pass a logger: a URL from a file is then reloaded for each request. */
  readonly logger?: Logger | undefined
}

/** The chain gave no result. */
export class ChainError extends Error {
  override readonly name = 'ChainError'
  /** What a contract returned when it reverted, if the server says so. */
  readonly data: Hex | undefined
  /** Whether the same request may succeed in a moment. */
  readonly isTemporary: boolean

  constructor(message: string, { data, isTemporary = false }: { data?: Hex | undefined; isTemporary?: boolean } = {}) {
    super(message)
    this.data = data
    this.isTemporary = isTemporary
  }
}

/**
 * Calls methods of an Ethereum node: JSON-RPC 2.0 over HTTP. The URL can have a secret in each part but its host, so errors name
 * only that, and have no other part, even if the server repeats it.
 */
export class ChainClient {
  readonly host: string
  readonly #getUrl: () => string
  readonly #isHostSecret: boolean
  readonly #clock: Clock
  readonly #send: Fetch | undefined
  readonly #credits: TokenBucket
  #requests = 0
  /** How much more than usual a request costs. */
  #slowness = 1
  /** When the server last refused a request for their number, and when it takes the next one, on the monotonic clock. */
  #refusedMs = -Infinity
  #resumeMs = -Infinity

  constructor(url: SecretValue<string>, clock: Clock, { name, send, logger }: ChainClientOptions = {}) {
    this.#send = send
    this.host = name ?? new URL(url.reveal()).host
    this.#isHostSecret = name !== undefined
    this.#getUrl = isFromFile(url) && logger !== undefined ? url.follow(logger) : () => url.reveal()
    this.#clock = clock
    this.#credits = new TokenBucket(PACE, clock.now().monoMs)
  }

  /** @throws {ChainError} */
  async call(method: string, ...params: readonly unknown[]): Promise<unknown> {
    for (let attempt = 1; ; attempt++) {
      await this.#takeTurn(method)
      try {
        return await this.#request(method, params)
      } catch (error) {
        if (attempt === ATTEMPTS || !(error as ChainError).isTemporary) throw error
        await this.#clock.sleep(RETRY_MS)
      }
    }
  }

  /** Calls a method whose result is a number. @throws {ChainError} */
  async number(method: string, ...params: readonly unknown[]): Promise<bigint> {
    const result = await this.call(method, ...params)
    if (isQuantity(result)) return BigInt(result)
    throw this.#error(`answers ${method} without a number`)
  }

  /** Waits until the server takes another request. @throws {ChainError} if it has asked for a long pause */
  async #takeTurn(method: string): Promise<void> {
    const nowMs = this.#clock.now().monoMs
    const pauseMs = this.#resumeMs - nowMs
    if (pauseMs > TIMEOUT_MS) {
      throw this.#error(
        `has refused requests since there were too many, and gets none for ${Math.ceil(pauseMs / 1_000)} s`,
      )
    }
    if (this.#slowness > 1 && nowMs >= this.#refusedMs + QUIET_MS) {
      this.#slowness /= 2
      this.#refusedMs = nowMs
    }
    this.#credits.charge((method === 'eth_estimateGas' ? CREDITS_OF_ESTIMATE : CREDITS) * this.#slowness, nowMs)
    const waitMs = Math.max(pauseMs, this.#credits.debtMs(nowMs))
    if (waitMs > 0) await this.#clock.sleep(waitMs)
  }

  /** Sends fewer requests from now on, and none for some time. @param retryAfter - the header, in seconds or a date */
  #slowDown(retryAfter: string | null): void {
    const { monoMs, wallMs } = this.#clock.now()
    // Those that were under way at the same time are refused for the same reason.
    if (monoMs >= this.#resumeMs) this.#slowness = Math.min(2 * this.#slowness, SLOWEST)
    const seconds = Number(retryAfter ?? 0)
    const askedMs = Number.isNaN(seconds) ? Date.parse(retryAfter ?? '') - wallMs : seconds * 1_000
    const pauseMs = Math.min(Math.max(askedMs || 0, RETRY_MS * this.#slowness), LONGEST_WAIT_MS)
    this.#refusedMs = monoMs
    this.#resumeMs = Math.max(this.#resumeMs, monoMs + pauseMs)
  }

  async #post(
    { url, headers }: Endpoint,
    body: string,
  ): Promise<{ readonly response: Awaited<ReturnType<Fetch>>; readonly text: string }> {
    const response = await (this.#send ?? fetch)(url, {
      method: 'POST',
      headers,
      body,
      signal: AbortSignal.timeout(TIMEOUT_MS),
    })
    return { response, text: await response.text() }
  }

  async #request(method: string, params: readonly unknown[]): Promise<unknown> {
    const id = ++this.#requests
    const body = JSON.stringify({ jsonrpc: '2.0', id, method, params })
    const endpoint = parseEndpoint(this.#getUrl(), this.#isHostSecret)
    const { response, text } = await this.#post(endpoint, body).catch((error: unknown) => {
      const isTemporary = (error as Error).name !== 'TimeoutError'
      throw this.#error(`cannot be reached: ${redact(causeOf(error), endpoint)}`, { isTemporary })
    })
    const { status, headers } = response
    const answer = parseJson(text) as Answer | undefined
    const { code, message, data } = answer?.error ?? {}
    const isLimited = status === 429 || LIMIT_CODES.has(code)
    if (isLimited) this.#slowDown(headers.get('retry-after'))
    const isBusy = isLimited || status >= 500
    if (answer?.error !== undefined && answer.error !== null) {
      const reason = printable(redact(String(message), endpoint)).slice(0, MESSAGE_LIMIT)
      // Hardhat has an object here.
      const returned = isHex(data) ? data : (data as { readonly data?: unknown } | null | undefined)?.data
      throw this.#error(`answers ${method} with "${reason}"`, {
        data: isHex(returned) ? returned : undefined,
        // Behind a load balancer, the next server may not have the newest block yet.
        isTemporary:
          isBusy ||
          MISSING_CODES.has(code) ||
          /(?:header|block|state|resource) (?:is )?not (?:found|available)|unknown block/i.test(reason),
      })
    }
    if (status >= 300) {
      const advice = isBusy ? '' : ': check the URL'
      throw this.#error(`answers ${method} with HTTP ${status}${advice}`, { isTemporary: isBusy })
    }
    if (answer?.result === undefined || answer.id !== id) {
      throw this.#error(`does not answer ${method} as an Ethereum node does: check the URL`)
    }
    return answer.result
  }

  /** @param text - what follows the name of the server */
  #error(text: string, options?: ConstructorParameters<typeof ChainError>[1]): ChainError {
    return new ChainError(`${this.host} ${text}`, options)
  }
}

/** Where a request is sent. Every field contains secrets. */
interface Endpoint {
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  /** The parts of the URL that errors must not show, longest first. */
  readonly secrets: readonly string[]
}

function parseEndpoint(url: string, isHostSecret: boolean): Endpoint {
  const { host, hostname, username, password, pathname, search, href } = new URL(url)
  const credentials = Buffer.from(`${decodePart(username)}:${decodePart(password)}`).toString('base64')
  const parts = [href, pathname, search, username, password, credentials, ...`${pathname}${search}`.split(/[/?&=]/)]
  if (isHostSecret) parts.push(host, hostname)
  const secrets = parts.flatMap((part) => [part, decodePart(part)]).filter(({ length }) => length >= SECRET_LENGTH)
  return {
    // `fetch` refuses URLs with a user.
    url: href.replace(/\/\/[^/]*@/, '//'),
    headers: {
      'content-type': 'application/json',
      'user-agent': 'gossip-price',
      ...(username + password !== '' && { authorization: `Basic ${credentials}` }),
    },
    secrets: secrets.toSorted((a, b) => b.length - a.length),
  }
}

function redact(text: string, { secrets }: Endpoint): string {
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, REDACTED), text)
}

interface Answer {
  readonly id?: unknown
  readonly result?: unknown
  readonly error?: { readonly code?: unknown; readonly message?: unknown; readonly data?: unknown } | null
}

/** Whether a value is a number, as Ethereum nodes write it. */
export function isQuantity(value: unknown): value is Hex {
  return isHex(value) && value.length > 2
}

function isHex(value: unknown): value is Hex {
  return typeof value === 'string' && /^0x[0-9a-f]*$/i.test(value)
}

/** In Node.js, the message of the error itself is only "fetch failed". */
function causeOf(error: unknown): string {
  const { name, message, cause } = error as Error & { readonly cause?: { readonly code?: string } }
  return name === 'TimeoutError' ? `no answer in ${TIMEOUT_MS / 1_000} s` : (cause?.code ?? message)
}

/** A part of a URL as it was before it was encoded. */
function decodePart(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}
