import { once } from 'node:events'
import { type IncomingMessage, type RequestListener, type ServerResponse, createServer } from 'node:http'
import { type ServerOptions, createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { TLSSocket } from 'node:tls'
import { type TypedDataDefinition, hashTypedData } from 'viem'
import { fromHex, toHex } from '../../../../src/protocol/hex.ts'
import { defer } from '../../defer.ts'
import type { TestSigner } from '../../protocol/statements.ts'
import { testCurve } from '../../protocol/statements.ts'

interface JsonRpcRequest {
  readonly id: unknown
  readonly method: string
  readonly params: readonly unknown[]
}

/** Responds to one request instead of the mock's default handler. */
type Responder = (response: ServerResponse) => void

/** A server with the JSON-RPC interface of Web3signer in its eth1 mode. */
export interface Web3signerMock {
  readonly url: string
  readonly requests: {
    readonly authorization: string | undefined
    /** The fingerprint of the TLS client certificate. */
    readonly clientFingerprint: string | undefined
    readonly method: string
    readonly params: readonly unknown[]
  }[]
  /** Handlers for the next requests, one per request. */
  readonly responders: Responder[]
  /** Closes every connection without responding. */
  isAway: boolean
  /** Changes signatures, which are r‖s‖v. */
  change: (signature: Uint8Array) => Uint8Array
}

export async function startWeb3signerMock(
  t: TestContext,
  keys: readonly TestSigner[],
  tls?: ServerOptions,
): Promise<Web3signerMock> {
  const handle: RequestListener = (request, response) => void handleRequest(request, response)
  const server = tls === undefined ? createServer(handle) : createTlsServer(tls, handle)
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  defer(t, () => {
    server.closeAllConnections()
    server.close()
  })
  const { port } = server.address() as AddressInfo
  const mock: Web3signerMock = {
    url: `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`,
    requests: [],
    responders: [],
    isAway: false,
    change: (signature) => signature,
  }

  async function handleRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { id, method, params } = JSON.parse(await text(request)) as JsonRpcRequest
    const { socket } = request
    const clientFingerprint = socket instanceof TLSSocket ? socket.getPeerCertificate().fingerprint256 : undefined
    mock.requests.push({ authorization: request.headers.authorization, clientFingerprint, method, params })
    const instead = mock.responders.shift()
    if (mock.isAway) response.destroy()
    else if (instead !== undefined) instead(response)
    else if (request.url !== '/') response.writeHead(404).end()
    else if (method === 'eth_accounts') reply(response, { id, result: keys.map(({ address }) => address) })
    else {
      const [address, data] = params as readonly [string, TypedDataDefinition]
      const key = method === 'eth_signTypedData' ? keys.find((candidate) => candidate.address === address) : undefined
      const result = key && toHex(mock.change(testCurve.sign(fromHex(hashTypedData(data)), key.privateKey.reveal())))
      reply(response, result === undefined ? { id, error: NO_KEY } : { id, result })
    }
  }
  return mock
}

const NO_KEY = { code: -32_000, message: 'No unlocked account matches the Sender' }

/** Sends a JSON-RPC response. Errors have HTTP status 500. */
export function reply(response: ServerResponse, content: Readonly<Record<string, unknown>>): void {
  response.writeHead('error' in content ? 500 : 200, { 'Content-Type': 'application/json' })
  response.end(JSON.stringify({ jsonrpc: '2.0', ...content }))
}
