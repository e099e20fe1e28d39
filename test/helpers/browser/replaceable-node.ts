import type { ServerResponse } from 'node:http'
import type { TestContext } from 'node:test'
import { startPathProxy } from '../api/path-proxy.ts'

interface ReplaceableNode {
  readonly url: string
  /** Passes all further requests to another node, and breaks the open connections, as a restart would. */
  readonly replace: (url: string) => void
}

/** Serves one node after the other at the same address. WebSockets are not passed on. */
export async function serveReplaceableNode(t: TestContext, firstUrl: string): Promise<ReplaceableNode> {
  const responses: ServerResponse[] = []
  const options = {
    url: firstUrl,
    path: '/',
    host: '127.0.0.1',
    handle(request: { readonly url?: string | undefined }, response: ServerResponse, forward: () => void): void {
      if (request.url === '/v1/stream') responses.push(response)
      forward()
    },
  }
  return {
    url: await startPathProxy(t, options),
    replace(url) {
      options.url = url
      for (const response of responses.splice(0)) response.destroy()
    },
  }
}
