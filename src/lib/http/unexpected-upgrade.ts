// If a server responds with the status 101 and nobody listens for an upgrade, Node.js closes the connection without a
// response, an error or a timeout. The request would then never end.

import type { Agent, ClientRequest } from 'node:http'

/** Node.js calls this method of an agent for each request. */
interface RequestQueue {
  addRequest(request: ClientRequest, ...options: readonly unknown[]): void
}

/** Makes a request report the status 101 as an ordinary response without a body. */
export function treatUpgradeAsResponse(request: ClientRequest): void {
  request.once('upgrade', (response, socket) => {
    socket.destroy()
    request.emit('response', response)
  })
}

/** Applies {@link treatUpgradeAsResponse} to all requests of an agent, because axios doesn't expose its requests. */
export function withUpgradesAsResponses<T extends Agent>(agent: T): T {
  const queue = agent as T & RequestQueue
  const addRequest = queue.addRequest.bind(agent)
  queue.addRequest = (request: ClientRequest, ...options: readonly unknown[]) => {
    treatUpgradeAsResponse(request)
    addRequest(request, ...options)
  }
  return agent
}
