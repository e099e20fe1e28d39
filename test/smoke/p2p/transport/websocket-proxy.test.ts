import assert from 'node:assert/strict'
import { globalAgent } from 'node:https'
import { type TestContext, describe, it } from 'node:test'
import type { DialTransportOptions } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { SILENT_COMPONENT_LOGGER } from '../../../../src/p2p/host.ts'
import { SharedHttpServer, WebSocketTransport } from '../../../../src/p2p/transport/websocket-transport.ts'
import { serve } from '../../../helpers/lib/http/password-server.ts'

/** Dials a server that closes every connection, as if the process had started with NODE_USE_ENV_PROXY=1. */
async function dial(t: TestContext, protocol: 'ws' | 'wss', variables: Record<string, string> = {}) {
  const { server, port } = await serve(t)
  server.on('connection', (socket) => socket.destroy())
  const transport = new WebSocketTransport({ logger: SILENT_COMPONENT_LOGGER }, new SharedHttpServer())
  // No dial gets far enough to need an upgrader.
  const options = { signal: t.signal } as DialTransportOptions
  const env = { HTTPS_PROXY: 'socks5://127.0.0.1:9', ...variables }

  const mocks = [
    t.mock.property(process, 'env', env),
    t.mock.property(globalAgent, 'options', { ...globalAgent.options, proxyEnv: env }),
  ]
  // This is 127.0.0.1, but `isLoopback` treats it as another machine.
  const dialed = transport.dial(multiaddr(`/ip6/::ffff:7f00:1/tcp/${port}/${protocol}`), options)
  // Other tests run in this process too, so the mocks must be gone before anything is awaited.
  for (const { mock } of mocks) mock.restore()
  return dialed
}

describe('a node with a proxy that Node.js would bypass', () => {
  it('does not dial a /wss peer directly', async (t) => {
    await assert.rejects(dial(t, 'wss'), { code: 'unsupported-proxy' })
  })

  it('still dials a peer that NO_PROXY lists, and a /ws peer, which never uses the proxy', async (t) => {
    await assert.rejects(dial(t, 'wss', { NO_PROXY: '[::ffff:7f00:1]' }), { code: 'no-web-socket' })
    await assert.rejects(dial(t, 'ws'), { code: 'no-web-socket' })
  })
})
