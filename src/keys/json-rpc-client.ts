import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { type AxiosError, type AxiosResponse, create as createAxios, isAxiosError, isCancel } from 'axios'
import { withTimeout } from '../lib/async.ts'
import type { Clock } from '../lib/clock.ts'
import type { SecretValue } from '../lib/secret-value.ts'
import { parseJson, printable } from '../lib/text.ts'
import { SigningError } from './typed-data-signer.ts'

/** For a whole request, from the connection to the last byte of the answer, milliseconds. */
const TIMEOUT_MS = 5_000
/** Requests at the same time. Others wait, within their timeout: cloud key stores limit the rate. */
const CONNECTIONS_LIMIT = 16
/** Characters of an error message that are shown. */
const MESSAGE_LIMIT = 200

/** Calls methods of a remote signer: JSON-RPC 2.0 over HTTP, never through a proxy. */
export class JsonRpcClient {
  /** Host and port. */
  readonly host: string
  readonly #clock: Clock
  readonly #url: SecretValue<URL>
  readonly #http

  /** @param certificate - a TLS client certificate and its private key, as PEM */
  constructor(clock: Clock, url: SecretValue<URL>, certificate: SecretValue<string> | undefined) {
    this.host = url.reveal().host
    this.#clock = clock
    this.#url = url
    const options = { keepAlive: true, maxSockets: CONNECTIONS_LIMIT }
    const pem = certificate?.reveal()
    this.#http = createAxios({
      headers: { 'User-Agent': 'gossip-price', Accept: 'application/json' },
      httpAgent: new HttpAgent(options),
      httpsAgent: new HttpsAgent({ ...options, ...(pem !== undefined && { cert: pem, key: pem }) }),
      proxy: false,
      maxRedirects: 0,
      maxContentLength: 100_000,
      responseType: 'text',
      validateStatus: () => true,
    })
  }

  /**
   * Sends one request.
   *
   * @returns the member `result` of the answer
   * @throws {SigningError} when there is none; the reason of the signal when that aborts
   */
  async call(method: string, params: readonly unknown[], signal: AbortSignal): Promise<unknown> {
    const request = { jsonrpc: '2.0', id: 1, method, params }
    try {
      const response = await withTimeout({ clock: this.#clock, ms: TIMEOUT_MS, signal }, (ended) => {
        const post = (): Promise<AxiosResponse<string>> =>
          this.#http.post(this.#url.reveal().href, request, { signal: ended })
        return post().catch((error: unknown) => (isStale(error) ? post() : Promise.reject(error)))
      })
      return this.#resultOf(response)
    } catch (error) {
      signal.throwIfAborted()
      if (isCancel(error)) throw new SigningError('timeout', `${this.host} gave no answer in ${TIMEOUT_MS / 1_000} s`)
      // Not with the axios error as its cause, which holds the request with its credentials.
      throw isAxiosError(error) ? this.#requestError(error) : error
    }
  }

  /** Web3signer gives errors of JSON-RPC with various HTTP statuses. */
  #resultOf({ status, data }: AxiosResponse<string>): unknown {
    const answer = parseJson(data)
    const error = memberOf(answer, 'error')
    const message = memberOf(error, 'message') ?? memberOf(answer, 'message')
    const quoted = typeof message === 'string' ? ` ${JSON.stringify(printable(message).slice(0, MESSAGE_LIMIT))}` : ''
    if (error !== undefined && error !== null) {
      throw new SigningError('error-answer', `${this.host} answers${quoted || ' with an error'}`)
    }
    if (status < 200 || status > 299) {
      throw new SigningError('http-status', `${this.host} answers HTTP ${status}${quoted}${hintFor(status)}`)
    }
    const result = memberOf(answer, 'result')
    if (result !== undefined) return result
    throw new SigningError(
      'unexpected-shape',
      `${this.host} does not answer as a JSON-RPC server: check GP_REMOTESIGNER`,
    )
  }

  #requestError({ code = 'no code', message }: AxiosError): SigningError {
    if (message.startsWith('maxContentLength')) {
      return new SigningError('unexpected-shape', `${this.host} answers with too much data: check GP_REMOTESIGNER`)
    }
    return new SigningError('unreachable', `${this.host} ${describeCode(code)}`)
  }
}

function describeCode(code: string): string {
  if (/ALERT/.test(code)) return `does not accept our TLS client certificate (${code}): check GP_REMOTESIGNERCERTFILE`
  if (/ALTNAME/.test(code)) return `has a certificate for another host name (${code})`
  return /CERT|SELF_SIGNED/.test(code)
    ? `has a certificate that is not trusted (${code}): name a file with that of its issuer in NODE_EXTRA_CA_CERTS`
    : `cannot be reached (${code})`
}

/** Whether the server closed an idle connection at the moment at which the request was sent. */
function isStale(error: unknown): boolean {
  const request: unknown = isAxiosError(error) && error.code === 'ECONNRESET' ? error.request : undefined
  return memberOf(request, 'reusedSocket') === true
}

function hintFor(status: number): string {
  if (status === 401) return ': write a user and a password into GP_REMOTESIGNER, as https://USER:PASSWORD@HOST'
  return status === 403 ? ': Web3signer only answers to the host names in its --http-host-allowlist' : ''
}

function memberOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>)[name] : undefined
}
