import type { Clock } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'
import { REDACTED, type SecretValue } from '../lib/secret-value.ts'
import { tryParseJson, escapeUnprintable } from '../lib/text.ts'
import { TokenBucket } from '../lib/token-bucket.ts'
import type { Hex } from '../protocol/hex.ts'
import { type RpcErrorKind, classifyRpcError } from './rpc-errors.ts'
import { isFromFile } from './rpc-url-file.ts'

/** For a whole request, milliseconds. */
const TIMEOUT_MS = 10_000
/** Characters of an error message that are shown. */
const MAX_MESSAGE_LENGTH = 200
/** How often a request is sent that fails for a moment only, and the time between. */
const MAX_ATTEMPTS = 3
const RETRY_DELAY_MS = 1_000

/** What requests cost where a second has a limit, as with Infura, whose free plan has 500 credits a second. */
const REQUEST_CREDITS = 80
const ESTIMATE_GAS_CREDITS = 300
const CREDIT_BUDGET = { capacity: 100, refillPerSecond: 400 }
/** Requests are sent half as often after each refusal for their number, down to this part, and more often after a quiet time. */
const MAX_SLOWDOWN = 16
const SLOWDOWN_RECOVERY_MS = 600_000
/** The longest time without a request that a server can ask for, milliseconds. */
const MAX_PAUSE_MS = 3_600_000

/** Parts of a URL that are at least as long can be secrets, unlike `v3`. */
const MIN_SECRET_LENGTH = 4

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

interface ChainErrorOptions {
  readonly kind?: RpcErrorKind
  readonly data?: Hex | undefined
  readonly isTemporary?: boolean
}

/** The chain gave no result. */
export class ChainError extends Error {
  override readonly name = 'ChainError'
  readonly kind: RpcErrorKind
  /** What a contract returned when it reverted, if the server says so. */
  readonly data: Hex | undefined
  /** Whether the same request may succeed in a moment. */
  readonly isTemporary: boolean

  constructor(message: string, { kind = 'other', data, isTemporary = false }: ChainErrorOptions = {}) {
    super(message)
    this.kind = kind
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
    this.#credits = new TokenBucket(CREDIT_BUDGET, clock.now().monoMs)
  }

  /** @throws {ChainError} */
  async call(method: string, ...params: readonly unknown[]): Promise<unknown> {
    for (let attempt = 1; ; attempt++) {
      await this.#waitForRateLimit(method)
      try {
        return await this.#request(method, params)
      } catch (error) {
        if (attempt === MAX_ATTEMPTS || !(error as ChainError).isTemporary) throw error
        await this.#clock.sleep(RETRY_DELAY_MS)
      }
    }
  }

  /** Calls a method whose result is a number. @throws {ChainError} */
  async callForNumber(method: string, ...params: readonly unknown[]): Promise<bigint> {
    const result = await this.call(method, ...params)
    if (isQuantity(result)) return BigInt(result)
    throw this.#error(`answers ${method} without a number`)
  }

  /** Waits until the server takes another request. @throws {ChainError} if it has asked for a long pause */
  async #waitForRateLimit(method: string): Promise<void> {
    const nowMs = this.#clock.now().monoMs
    const pauseMs = this.#resumeMs - nowMs
    if (pauseMs > TIMEOUT_MS) {
      throw this.#error(
        `has refused requests since there were too many, and gets none for ${Math.ceil(pauseMs / 1_000)} s`,
        { kind: 'rate-limited' },
      )
    }
    if (this.#slowness > 1 && nowMs >= this.#refusedMs + SLOWDOWN_RECOVERY_MS) {
      this.#slowness /= 2
      this.#refusedMs = nowMs
    }
    this.#credits.charge(
      (method === 'eth_estimateGas' ? ESTIMATE_GAS_CREDITS : REQUEST_CREDITS) * this.#slowness,
      nowMs,
    )
    const waitMs = Math.max(pauseMs, this.#credits.getDebtMs(nowMs))
    if (waitMs > 0) await this.#clock.sleep(waitMs)
  }

  /** Sends fewer requests from now on, and none for some time. @param retryAfter - the header, in seconds or a date */
  #slowDown(retryAfter: string | null): void {
    const { monoMs, wallMs } = this.#clock.now()
    // Those that were under way at the same time are refused for the same reason.
    if (monoMs >= this.#resumeMs) this.#slowness = Math.min(2 * this.#slowness, MAX_SLOWDOWN)
    const seconds = Number(retryAfter ?? 0)
    const askedMs = Number.isNaN(seconds) ? Date.parse(retryAfter ?? '') - wallMs : seconds * 1_000
    const pauseMs = Math.min(Math.max(askedMs || 0, RETRY_DELAY_MS * this.#slowness), MAX_PAUSE_MS)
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
      throw this.#error(`cannot be reached: ${redact(describeFetchError(error), endpoint)}`, { isTemporary })
    })
    const { status, headers } = response
    const answer = tryParseJson(text) as RpcResponse | undefined
    const hasError = answer?.error !== undefined && answer.error !== null
    if (hasError || status >= 300) {
      const { kind, isTemporary, message, data, advice } = classifyRpcError(status, answer?.error)
      if (kind === 'rate-limited') this.#slowDown(headers.get('retry-after'))
      const reason = message === undefined ? `HTTP ${status}` : quoteMessage(message, endpoint)
      const description = `answers ${method} with ${reason}`
      throw this.#error(advice === undefined ? description : `${description}: ${advice}`, { kind, isTemporary, data })
    }
    if (answer?.result === undefined || answer.id !== id) {
      throw this.#error(`does not answer ${method} as an Ethereum node does: check the URL`)
    }
    return answer.result
  }

  /** @param text - what follows the name of the server */
  #error(text: string, options?: ChainErrorOptions): ChainError {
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
  const credentials = Buffer.from(`${decodeUrlComponent(username)}:${decodeUrlComponent(password)}`).toString('base64')
  const parts = [href, pathname, search, username, password, credentials, ...`${pathname}${search}`.split(/[/?&=]/)]
  if (isHostSecret) parts.push(host, hostname)
  const secrets = parts
    .flatMap((part) => [part, decodeUrlComponent(part)])
    .filter(({ length }) => length >= MIN_SECRET_LENGTH)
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

function quoteMessage(message: string, endpoint: Endpoint): string {
  return `"${escapeUnprintable(redact(message, endpoint)).slice(0, MAX_MESSAGE_LENGTH)}"`
}

interface RpcResponse {
  readonly id?: unknown
  readonly result?: unknown
  readonly error?: unknown
}

/** Whether a value is a number, as Ethereum nodes write it. */
export function isQuantity(value: unknown): value is Hex {
  return typeof value === 'string' && /^0x[0-9a-f]+$/i.test(value)
}

/** In Node.js, the message of the error itself is only "fetch failed". */
function describeFetchError(error: unknown): string {
  const { name, message, cause } = error as Error & { readonly cause?: { readonly code?: string } }
  return name === 'TimeoutError' ? `no answer in ${TIMEOUT_MS / 1_000} s` : (cause?.code ?? message)
}

/** A part of a URL as it was before it was encoded. */
function decodeUrlComponent(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}
