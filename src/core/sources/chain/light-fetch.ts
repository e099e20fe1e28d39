import { type IncomingMessage, request as httpRequest } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { text } from 'node:stream/consumers'
import type { Fetch } from './chain-client.ts'

/**
 * A minimal replacement for `fetch` that nodes use for their RPC requests. The real `fetch` needs twice the CPU time, which would add
 * a few percent to the cost of every round. Unlike `fetch`, this doesn't follow redirects.
 */
export const lightFetch: Fetch = (url, { body, ...options }) =>
  new Promise((resolve, reject) => {
    // Like `fetch`, we reject with the abort reason, or else with a generic error whose cause has the details.
    function onError(cause: unknown): void {
      if (options.signal.aborted) reject(options.signal.reason as Error)
      else reject(new Error('the request failed', { cause }))
    }

    const sendRequest = url.startsWith('https:') ? httpsRequest : httpRequest
    const request = sendRequest(url, options, (response) => {
      text(response).then((responseBody) => resolve(toFetchResponse(response, responseBody)), onError)
    })
    request.on('error', onError)
    request.end(body)
  })

function toFetchResponse(response: IncomingMessage, body: string): Awaited<ReturnType<Fetch>> {
  return {
    status: response.statusCode ?? 0,
    headers: { get: (name) => response.headers[name]?.toString() ?? null },
    text: async () => body,
  }
}
