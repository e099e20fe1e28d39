import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, type Socket, createServer } from 'node:net'
import { it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { MultiaddrConnection, Transport } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { createTransports } from '../../../src/p2p/transports.ts'

const log = Object.assign(() => undefined, { error: () => undefined, trace: () => undefined, newScope: () => log })

it('TCP connections batch the writes of one event loop turn', async (t) => {
  const server = createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const upgraded = Promise.withResolvers<MultiaddrConnection & { readonly socket: Socket }>()
  const upgrader = {
    upgradeInbound: async () => undefined,
    upgradeOutbound: async (connection: never) => upgraded.resolve(connection),
  }
  const [createTcp] = createTransports(() => undefined)
  const tcp = createTcp?.({ upgrader, logger: { forComponent: () => log } } as never) as Transport
  const { port } = server.address() as AddressInfo
  await tcp.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}`), { upgrader, signal: t.signal } as never)
  const connection = await upgraded.promise
  t.after(() => {
    connection.abort(new Error('the test is over'))
    server.close()
  })
  connection.send(Uint8Array.of(1))
  connection.send(Uint8Array.of(2))
  assert.equal(connection.socket.writableLength, 2)
  await nextTurn()
  assert.equal(connection.socket.writableLength, 0)
})
