import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { type AxiosResponse, create as createAxios, isAxiosError, isCancel } from 'axios'
import { withTimeout } from '../lib/async.ts'
import type { Clock } from '../lib/clock.ts'
import { isObject } from '../lib/json.ts'
import type { SecretValue } from '../lib/secret-value.ts'
import { tryParseJson, escapeUnprintable } from '../lib/text.ts'
import { SigningError } from './typed-data-signer.ts'

/** For a whole request, from the connection to the last byte of the answer, milliseconds. */
const TIMEOUT_MS = 5_000
/** Requests at the same time. Others wait, within their timeout: cloud key stores limit the rate. */
const CONNECTIONS_LIMIT = 16
const AGENT_OPTIONS = { keepAlive: true, maxSockets: CONNECTIONS_LIMIT }
/** Characters of an error message that are shown. */
const MESSAGE_LIMIT = 200
/** By the HTTP status. */
const HINTS: Readonly<Record<number, string>> = {
  401: ': write a user and a password into GP_REMOTESIGNER, as https://USER:PASSWORD@HOST',
  403: ': Web3signer only answers to the host names in its --http-host-allowlist',
}

/**
 * Returns a function that calls a method of a remote signer: JSON-RPC 2.0 over HTTP, never through a proxy. It gives the
 * member `result` of the answer, and throws a {@link SigningError} when there is none, or the reason of `signal`.
 *
 * @param getCertificate - returns the current TLS client certificate and its private key, as PEM
 */
export function createJsonRpcClient(
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
  url: SecretValue<URL>,
  getCertificate: (() => string) | undefined,
): (method: string, ...params: readonly unknown[]) => Promise<unknown> {
  const { host, href } = url.reveal()
  const getHttpsAgent = followCertificate(getCertificate)
  const http = createAxios({
    headers: { 'User-Agent': 'gossip-price', Accept: 'application/json' },
    httpAgent: new HttpAgent(AGENT_OPTIONS),
    proxy: false,
    maxRedirects: 0,
    maxContentLength: 100_000,
    responseType: 'text',
    validateStatus: () => true,
  })
  return async (method, ...params) => {
    const request = { jsonrpc: '2.0', id: 1, method, params }
    try {
      const response = await withTimeout({ clock, ms: TIMEOUT_MS, signal }, (ended) => {
        const post = (): Promise<AxiosResponse<string>> =>
          http.post(href, request, { signal: ended, httpsAgent: getHttpsAgent() })
        return post().catch((error: unknown) => (isStale(error) ? post() : Promise.reject(error)))
      })
      return resultOf(host, response)
    } catch (error) {
      signal.throwIfAborted()
      if (isCancel(error)) throw new SigningError('timeout', `${host} gave no answer in ${TIMEOUT_MS / 1_000} s`)
      if (!isAxiosError(error)) throw error
      // Not with the axios error as its cause, which holds the request with its credentials.
      throw error.message.startsWith('maxContentLength')
        ? new SigningError('unexpected-shape', `${host} answers with too much data: check GP_REMOTESIGNER`)
        : new SigningError('unreachable', `${host} ${describeCode(error.code ?? 'no code')}`)
    }
  }
}

/**
 * Returns a function that returns the agent for the current certificate. A renewed certificate gets a new agent, because
 * open connections and resumed TLS sessions would go on using the old one.
 */
function followCertificate(getCertificate: (() => string) | undefined): () => HttpsAgent {
  let current: { readonly pem: string | undefined; readonly agent: HttpsAgent } | undefined
  return () => {
    const pem = getCertificate?.()
    if (current !== undefined && current.pem === pem) return current.agent
    if (current !== undefined) retire(current.agent)
    current = { pem, agent: new HttpsAgent({ ...AGENT_OPTIONS, ...(pem !== undefined && { cert: pem, key: pem }) }) }
    return current.agent
  }
}

/** Closes the idle connections of an agent now, and the others when their requests have ended. */
function retire(agent: HttpsAgent): void {
  agent.maxFreeSockets = 0
  for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy()
}

/** Web3signer gives errors of JSON-RPC with various HTTP statuses. */
function resultOf(host: string, { status, data }: AxiosResponse<string>): unknown {
  const answer = tryParseJson(data)
  const error = memberOf(answer, 'error')
  const message = memberOf(error, 'message') ?? memberOf(answer, 'message')
  const quoted =
    typeof message === 'string' ? ` ${JSON.stringify(escapeUnprintable(message).slice(0, MESSAGE_LIMIT))}` : ''
  if (error !== undefined && error !== null) {
    throw new SigningError('error-answer', `${host} answers${quoted || ' with an error'}`)
  }
  if (status < 200 || status > 299) {
    throw new SigningError('http-status', `${host} answers HTTP ${status}${quoted}${HINTS[status] ?? ''}`)
  }
  const result = memberOf(answer, 'result')
  if (result !== undefined) return result
  throw new SigningError('unexpected-shape', `${host} does not answer as a JSON-RPC server: check GP_REMOTESIGNER`)
}

function describeCode(code: string): string {
  if (/ALERT/.test(code)) return `does not accept our TLS client certificate (${code}): check GP_REMOTESIGNERCERTFILE`
  if (/ALTNAME/.test(code)) return `has a certificate for another host name (${code})`
  return /CERT|SELF_SIGNED/.test(code)
    ? `has a certificate that is not trusted (${code}): name a file with that of its issuer in NODE_EXTRA_CA_CERTS, and restart the node`
    : `cannot be reached (${code})`
}

/** Whether the server closed an idle connection at the moment at which the request was sent. */
function isStale(error: unknown): boolean {
  const request: unknown = isAxiosError(error) && error.code === 'ECONNRESET' ? error.request : undefined
  return memberOf(request, 'reusedSocket') === true
}

function memberOf(value: unknown, name: string): unknown {
  return isObject(value) ? value[name] : undefined
}
