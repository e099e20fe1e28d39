// What to do if an RPC endpoint itself hasn't responded. `proxyVariable` is undefined for a request that uses no proxy.

import { DNS_ADVICE, isNameServerFailure } from '../../../lib/host-lookups.ts'
import { getCertificateAdvice } from '../../../lib/http/certificate-errors.ts'
import { type JsonRpcTransportError, TunnelError } from '../../../lib/http/json-rpc-client.ts'
import {
  PROXY_LOGIN_REQUIRED,
  adviseOnProxy,
  adviseOnUnsupportedProxy,
  adviseOnUnusedProxy,
} from '../../../lib/http/node-proxy.ts'

const FORBIDDEN = 403
const FIRST_SERVER_ERROR = 500

/** The parts of the advice for a failed request. Either may be missing. */
export interface ConnectionAdvice {
  readonly general?: string | undefined
  /** Contains the proxy's address, which the HTTP API must not show. */
  readonly proxy?: string | undefined
}

export function adviseOnTransportError(
  error: JsonRpcTransportError,
  url: URL,
  proxyVariable: string | undefined,
): ConnectionAdvice {
  if (error.code === 'too-large') return { general: 'check the URL, or use another endpoint' }
  // If the connection failed, the message is the error's code.
  const certificateAdvice = getCertificateAdvice(error.message)
  if (certificateAdvice !== undefined) return { general: certificateAdvice }

  const general = getLookupAdvice(error.message)
  if (proxyVariable === undefined) return { general, proxy: adviseOnUnusedProxy(url) }
  if (error.message === 'unsupported-proxy') return { proxy: adviseOnUnsupportedProxy(proxyVariable) }
  return { general, proxy: adviseOnProxy(proxyVariable, error instanceof TunnelError ? error.status : undefined) }
}

function getLookupAdvice(errorCode: string): string | undefined {
  if (isNameServerFailure(errorCode)) return DNS_ADVICE
  if (errorCode !== 'ENOTFOUND') return undefined
  return `correct the host name, start its container if it has one, or ${DNS_ADVICE}`
}

/** Returns the advice for a response that has only an HTTP status, and may therefore be a proxy's own error page. */
export function adviseOnErrorPage(
  { status, advice }: { readonly status: number; readonly advice: string | undefined },
  url: URL,
  proxyVariable: string | undefined,
): ConnectionAdvice {
  // Over HTTPS, a proxy can only refuse the tunnel.
  if (proxyVariable === undefined || url.protocol !== 'http:') return { general: advice }
  if (status === PROXY_LOGIN_REQUIRED) return { proxy: adviseOnProxy(proxyVariable, status) }
  const mayBeFromProxy = status === FORBIDDEN || status >= FIRST_SERVER_ERROR
  return { general: advice, proxy: mayBeFromProxy ? adviseOnProxy(proxyVariable) : undefined }
}

/** Repeating a refused login could lock the account, and a response that is too large would cost its memory again. */
export function isWorthRetrying(error: JsonRpcTransportError): boolean {
  if (error instanceof TunnelError) return error.status !== PROXY_LOGIN_REQUIRED
  return error.code === 'unreachable'
}

/** Appends the advice to the description of a failure. */
export function withAdvice(failure: string, { general, proxy }: ConnectionAdvice): string {
  const parts = [general, proxy].filter((part) => part !== undefined)
  return parts.length === 0 ? failure : `${failure}: ${parts.join('; ')}`
}

/** Like {@link withAdvice}, for a message that leaves this machine. */
export function withPublicAdvice(failure: string, { general, proxy }: ConnectionAdvice): string {
  return withAdvice(failure, { general, proxy: proxy && "see the node's log for advice about its proxy" })
}
