import { request as http } from 'node:http'
import { request as https } from 'node:https'
import { text } from 'node:stream/consumers'
import type { Fetch } from './chain-client.ts'

/** For nodes: `fetch` takes twice the CPU time, which would add some percent to each round. It follows no redirects. */
export const lightFetch: Fetch = (url, { body, ...options }) =>
  new Promise((resolve, reject) => {
    const fail = (cause: unknown): void =>
      reject(options.signal.aborted ? (options.signal.reason as Error) : new Error('the request failed', { cause }))
    const request = (url.startsWith('https:') ? https : http)(url, options, (response) => {
      const headers = { get: (name: string): string | null => response.headers[name]?.toString() ?? null }
      text(response).then((all) => resolve({ status: response.statusCode ?? 0, headers, text: async () => all }), fail)
    })
    request.on('error', fail).end(body)
  })
