import { Agent as HttpAgent } from 'node:http'
import { type AgentOptions, Agent as HttpsAgent } from 'node:https'
import { type AxiosResponse, create as createAxios, isAxiosError, isCancel } from 'axios'
import * as v from 'valibot'
import { withTimeout } from '../../lib/async.ts'
import type { Clock } from '../../lib/clock.ts'
import { isObject } from '../../lib/json.ts'
import type { SecretValue } from '../../lib/secret-value.ts'
import { escapeUnprintable, tryParseJson } from '../../lib/text.ts'
import { SigningError } from './typed-data-signer.ts'

/** The timeout for a whole request, from connecting to the last byte of the response. */
const TIMEOUT_MS = 5_000
/** Cloud key stores limit the request rate. Additional requests wait for a connection, which counts toward their timeout. */
const MAX_CONNECTIONS = 16
const AGENT_OPTIONS: AgentOptions = { keepAlive: true, maxSockets: MAX_CONNECTIONS }
const MAX_RESPONSE_BYTES = 100_000
/** Error messages from the server are truncated to this many characters. */
const MAX_QUOTED_LENGTH = 200

const ADVICE_BY_HTTP_STATUS: Readonly<Record<number, string>> = {
  401: 'add a user and password to GP_REMOTESIGNER, for example https://USER:PASSWORD@HOST',
  403: 'Web3signer only accepts requests for the host names in its --http-host-allowlist',
}

/** All fields are optional, because the response may be an error page from a proxy or from some other kind of server. */
const ResponseSchema = v.object({
  result: v.optional(v.unknown()),
  error: v.optional(v.unknown()),
  message: v.optional(v.unknown()),
})

/**
 * Calls a JSON-RPC method, and returns the `result` of the response.
 *
 * @throws {SigningError} if the request fails or the response has no result
 * @throws the abort reason if the client's signal is aborted
 */
type JsonRpcCall = (method: string, ...params: readonly unknown[]) => Promise<unknown>

/**
 * Creates a client for a remote signer. It uses JSON-RPC 2.0 over HTTP or HTTPS, and never goes through a proxy.
 *
 * @param getCertificate - returns the current TLS client certificate and its private key, as PEM
 */
export function createJsonRpcClient(
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
  url: SecretValue<URL>,
  getCertificate: (() => string) | undefined,
): JsonRpcCall {
  const { host, href } = url.reveal()
  const getHttpsAgent = createHttpsAgentGetter(getCertificate)
  const http = createAxios({
    headers: { 'User-Agent': 'gossip-price', Accept: 'application/json' },
    httpAgent: new HttpAgent(AGENT_OPTIONS),
    proxy: false,
    maxRedirects: 0,
    maxContentLength: MAX_RESPONSE_BYTES,
    responseType: 'text',
    validateStatus: () => true,
  })

  async function post(request: object, requestSignal: AbortSignal): Promise<AxiosResponse<string>> {
    const send = (): Promise<AxiosResponse<string>> =>
      http.post(href, request, { signal: requestSignal, httpsAgent: getHttpsAgent() })
    try {
      return await send()
    } catch (error) {
      if (isStaleConnectionError(error)) return send()
      throw error
    }
  }

  return async (method, ...params) => {
    const request = { jsonrpc: '2.0', id: 1, method, params }
    try {
      const timeout = { clock, ms: TIMEOUT_MS, signal }
      const response = await withTimeout(timeout, (requestSignal) => post(request, requestSignal))
      return parseResult(host, response)
    } catch (error) {
      signal.throwIfAborted()
      if (isCancel(error)) throw new SigningError('timeout', `${host} timed out after ${TIMEOUT_MS / 1_000} s`)
      if (!isAxiosError(error)) throw error

      // Don't pass the axios error on as the cause, because it contains the request with its credentials.
      if (error.message.startsWith('maxContentLength')) {
        throw new SigningError('unexpected-shape', `${host} sent a response that is too large: check GP_REMOTESIGNER`)
      }
      throw new SigningError('unreachable', describeConnectionError(host, error.code ?? 'no code'))
    }
  }
}

/**
 * Creates a function that returns the agent for the current certificate. A renewed certificate gets a new agent, because open
 * connections and resumed TLS sessions would keep using the old certificate.
 */
function createHttpsAgentGetter(getCertificate: (() => string) | undefined): () => HttpsAgent {
  let current: { readonly pem: string | undefined; readonly agent: HttpsAgent } | undefined
  return () => {
    const pem = getCertificate?.()
    if (current !== undefined && current.pem === pem) return current.agent
    if (current !== undefined) retireAgent(current.agent)

    const options = pem === undefined ? AGENT_OPTIONS : { ...AGENT_OPTIONS, cert: pem, key: pem }
    current = { pem, agent: new HttpsAgent(options) }
    return current.agent
  }
}

/** Closes an agent's idle connections now, and its other connections when their requests end. */
function retireAgent(agent: HttpsAgent): void {
  agent.maxFreeSockets = 0
  for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy()
}

function parseResult(host: string, { status, data }: AxiosResponse<string>): unknown {
  const parsed = v.safeParse(ResponseSchema, tryParseJson(data))
  const { result, error, message } = parsed.success ? parsed.output : {}
  const errorMessage = isObject(error) ? error['message'] : undefined
  const details = quoteServerMessage(errorMessage ?? message)

  // Check this before the HTTP status, because Web3signer sends JSON-RPC errors with various statuses.
  if (error !== undefined && error !== null) {
    throw new SigningError('error-answer', `${host} responded with an error${details}`)
  }
  if (status < 200 || status > 299) {
    const failure = `${host} responded with HTTP ${status}${details}`
    const advice = ADVICE_BY_HTTP_STATUS[status]
    throw new SigningError('http-status', advice === undefined ? failure : `${failure}: ${advice}`)
  }
  if (result === undefined) {
    throw new SigningError('unexpected-shape', `${host} did not send a JSON-RPC response: check GP_REMOTESIGNER`)
  }
  return result
}

/** Formats a message from the server so that it can safely be appended to a log line. Returns '' if there is no message. */
function quoteServerMessage(message: unknown): string {
  if (typeof message !== 'string') return ''
  return ` ${JSON.stringify(escapeUnprintable(message).slice(0, MAX_QUOTED_LENGTH))}`
}

/** @param code - the error code from Node.js or OpenSSL */
function describeConnectionError(host: string, code: string): string {
  // OpenSSL reports a TLS alert when the server aborts the handshake, and ALTNAME refers to the host names in a certificate.
  if (code.includes('ALERT')) {
    return `${host} rejected the TLS client certificate (${code}): check GP_REMOTESIGNERCERTFILE`
  }
  if (code.includes('ALTNAME')) return `${host} has a certificate for a different host name (${code})`
  if (code.includes('CERT') || code.includes('SELF_SIGNED')) {
    const advice = "set NODE_EXTRA_CA_CERTS to a file with its issuer's certificate, and restart the node"
    return `${host} has a certificate that is not trusted (${code}): ${advice}`
  }
  return `${host} cannot be reached (${code})`
}

/** Whether the server closed an idle keep-alive connection just as the request was sent on it. */
function isStaleConnectionError(error: unknown): boolean {
  if (!isAxiosError(error) || error.code !== 'ECONNRESET') return false
  const request: unknown = error.request
  return isObject(request) && request['reusedSocket'] === true
}
