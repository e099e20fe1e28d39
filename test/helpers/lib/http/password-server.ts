import { once } from 'node:events'
import { type RequestListener, createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'

export const CREDENTIALS = 'ada:s3cr%40t'
export const AUTHORIZATION = `Basic ${btoa('ada:s3cr@t')}`

/** Starts a server, and records the Authorization header of each request. */
export async function serve(t: TestContext, respond: RequestListener = (_, response) => response.end('{}')) {
  const authorizations: (string | undefined)[] = []
  const server = createServer((request, response) => {
    authorizations.push(request.headers.authorization)
    respond(request, response)
  })
  server.on('connection', (socket) => t.after(() => socket.destroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const { port } = server.address() as AddressInfo
  return { server, port, host: `127.0.0.1:${port}`, authorizations }
}
