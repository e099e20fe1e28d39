import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { type IncomingMessage, type Server, createServer as createHttpServer } from 'node:http'
import { type AddressInfo, type Socket, createServer } from 'node:net'
import { type TestContext, afterEach, describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { webSockets } from '@libp2p/websockets'
import { multiaddr } from '@multiformats/multiaddr'
import { WebSocket as WsWebSocket } from 'ws'
import { stripPeerId } from '../../../../src/p2p/peers/addresses.ts'
import { describeDialError } from '../../../../src/p2p/peers/dial-errors.ts'
import { WebSocketConnection } from '../../../../src/p2p/transport/websocket-connection.ts'
import { startHttpsProxy } from '../../../helpers/core/sources/http/https-proxy.ts'
import { Libp2pNetwork, type TestNode, waitUntilAllConnected } from '../../../helpers/p2p/libp2p-network.ts'
import { encodeTinyMessages, openRawWebSocket } from '../../../helpers/p2p/raw-websocket.ts'
import { until } from '../../../helpers/until.ts'

const MIB = 1024 * 1024
/** A close code of RFC 6455. */
const MESSAGE_TOO_BIG = 1009
const BINARY_FRAME = 0x82
const FIRST_FRAGMENT = 0x02
const MIDDLE_FRAGMENT = 0x00
const LAST_FRAGMENT = 0x80
/** With the mask that a client must send, and without a code. */
const CLOSE_FRAME = Uint8Array.of(0x88, 0x80, 0, 0, 0, 0)
const HANDSHAKE_GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'

async function findFreePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  await once(server, 'close')
  return port
}

/** Starts an HTTP server that passes its WebSockets to a node. */
async function startHttpServer(t: TestContext, { host }: TestNode): Promise<{ server: Server; port: number }> {
  const server = createHttpServer().listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  server.on('upgrade', await host.services.httpServer.listen(host, `http://127.0.0.1:${port}`))
  return { server, port }
}

/** Sends one message that isn't a libp2p handshake, and returns the code with which the node closes the WebSocket. */
async function sendInvalidMessage(port: number, bytes: number): Promise<number> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}`)
  await once(socket, 'open')
  socket.send(new Uint8Array(bytes).fill(1))
  return new Promise((resolve) => socket.addEventListener('close', ({ code }) => resolve(code)))
}

/** Opens a WebSocket to a node without a library, and returns both ends of the socket. */
async function connectRawClient(t: TestContext, node: TestNode): Promise<{ peer: Socket; socket: Socket }> {
  const { server, port } = await startHttpServer(t, node)
  const accepted = once(server, 'connection') as Promise<[Socket]>
  const peer = await openRawWebSocket(port, { allowHalfOpen: true })
  t.after(() => peer.destroy())
  const [socket] = await accepted
  return { peer, socket }
}

/**
 * Returns short messages, each in a thousand fragments. By default, they announce a longer message of the protocol negotiation, so the
 * node keeps waiting for more. Only a client must send a mask.
 */
function encodeFragmentFlood({ isMasked, data = [127] }: { isMasked: boolean; data?: number[] }): Buffer {
  const encodeFrame = (firstByte: number, payload: number[] = []): number[] =>
    isMasked ? [firstByte, 0x80 + payload.length, 0, 0, 0, 0, ...payload] : [firstByte, payload.length, ...payload]
  const emptyFragments = Array.from({ length: 998 }, () => encodeFrame(MIDDLE_FRAGMENT)).flat()
  const message = Buffer.from([...encodeFrame(FIRST_FRAGMENT), ...emptyFragments, ...encodeFrame(LAST_FRAGMENT, data)])
  return Buffer.alloc(120 * message.length, message)
}

/** Returns a function that counts the messages that `ws` has parsed since this call. */
function watchParsedMessages(t: TestContext): () => number {
  const emit = t.mock.method(WsWebSocket.prototype, 'emit')
  return () => emit.mock.calls.filter(({ arguments: [event] }) => event === 'message').length
}

describe('an inbound WebSocket', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  it('is closed without a crash after a message of more than 1 MiB, on either port', async (t) => {
    const node = await network.startNode({ idle: true, listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    const libp2pPort = Number(node.address.split('/')[4])
    const { port: httpPort } = await startHttpServer(t, node)
    for (const port of [libp2pPort, httpPort]) {
      assert.equal(await sendInvalidMessage(port, MIB + 1), MESSAGE_TOO_BIG)
      assert.notEqual(await sendInvalidMessage(port, MIB), MESSAGE_TOO_BIG)
    }
  })

  it('is destroyed when its connection is aborted, without waiting for the peer', async (t) => {
    const [node, peer] = await network.startNodes(2, { idle: true })
    assert.ok(node && peer)
    const { server, port } = await startHttpServer(t, node)
    const accepted = once(server, 'connection') as Promise<[Socket]>
    await peer.host.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}/ws`))
    const connection = await until(() => node.host.getConnections()[0], 'the peer is connected')
    const [socket] = await accepted

    connection.abort(new Error('the peer is banned'))
    assert.equal(socket.destroyed, true)
  })

  it('is destroyed after a close frame without a timeout, although the peer keeps its socket open', async (t) => {
    const { peer, socket } = await connectRawClient(t, await network.startNode({ idle: true }))
    t.mock.timers.enable({ apis: ['setTimeout'] })
    peer.write(CLOSE_FRAME)
    await once(peer, 'end')
    await nextTurn()
    t.mock.timers.reset()
    assert.equal(socket.destroyed, true)
  })

  it('is paused before it has parsed a whole chunk of tiny messages, and passes them on in batches', async (t) => {
    const { peer, socket } = await connectRawClient(t, await network.startNode({ idle: true }))
    const countParsedMessages = watchParsedMessages(t)
    const onData = t.mock.method(WebSocketConnection.prototype, 'onData')
    peer.write(encodeTinyMessages(8_000))
    await until(() => socket.destroyed, 'the handshake has failed')

    const parsedCount = countParsedMessages()
    assert.ok(parsedCount > 0 && parsedCount < 2_000, `${parsedCount} messages were parsed`)
    assert.ok(onData.mock.callCount() < 20, `${onData.mock.callCount()} batches were passed on`)
  })

  it('is destroyed without a timeout if the peer keeps sending messages after the node has closed it', async (t) => {
    const watchSocket = t.mock.method(WebSocketConnection.prototype, 'watchSocket')
    const { peer, socket } = await connectRawClient(t, await network.startNode({ idle: true }))
    const connection = watchSocket.mock.calls[0]?.this as WebSocketConnection
    const countParsedMessages = watchParsedMessages(t)
    await connection.close()
    peer.write(encodeTinyMessages(8_000))
    await until(() => socket.destroyed, 'the socket is closed')

    const parsedCount = countParsedMessages()
    assert.ok(parsedCount > 0 && parsedCount < 2_000, `${parsedCount} messages were parsed`)
  })

  it('is destroyed before it has read a flood of empty fragments', async (t) => {
    const { peer, socket } = await connectRawClient(t, await network.startNode({ idle: true }))
    const flood = encodeFragmentFlood({ isMasked: true })
    peer.write(flood)
    await until(() => socket.destroyed, 'the socket is closed')
    assert.ok(socket.bytesRead < flood.length, `the node has read ${socket.bytesRead} bytes`)
  })

  it('is destroyed after the first empty message that consists of empty fragments', async (t) => {
    const { peer, socket } = await connectRawClient(t, await network.startNode({ idle: true }))
    const countParsedMessages = watchParsedMessages(t)
    peer.write(encodeFragmentFlood({ isMasked: true, data: [] }))
    await until(() => socket.destroyed, 'the socket is closed')
    const parsedCount = countParsedMessages()
    assert.ok(parsedCount > 0 && parsedCount <= 2, `${parsedCount} messages were parsed`)
  })
})

/** Makes a node dial a server that isn't a node, and returns that server's side of the connection, before any response. */
async function dialRawServer(t: TestContext, { host }: TestNode) {
  const server = createHttpServer().listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo

  const dial = new AbortController()
  const failed = host.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}/ws`), { signal: dial.signal }).then(
    () => assert.fail('the dial has succeeded'),
    (error: unknown) => error,
  )
  const [{ headers }, socket] = (await once(server, 'upgrade')) as [IncomingMessage, Socket]
  t.after(() => socket.destroy())
  const received: Buffer[] = []
  socket.on('data', (data: Buffer) => received.push(data))
  socket.on('end', () => socket.destroy())
  socket.on('error', () => socket.destroy())

  /** Completes the handshake of RFC 6455, and waits for the node's first message. */
  async function accept(frames = ''): Promise<void> {
    const key = createHash('sha1').update(`${headers['sec-websocket-key']}${HANDSHAKE_GUID}`).digest('base64')
    socket.write(
      `HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${key}\r\n\r\n${frames}`,
      'latin1',
    )
    await once(socket, 'data')
  }
  return { headers, socket, received, accept, dial, failed }
}

describe('an outbound WebSocket', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  it('is closed without a crash as soon as a message of more than 1 MiB begins', async (t) => {
    const { socket, received, accept, failed } = await dialRawServer(t, await network.startNode({ idle: true }))
    await accept()
    const header = Buffer.from([BINARY_FRAME, 127, 0, 0, 0, 0, 0, 0, 0, 0])
    header.writeBigUInt64BE(BigInt(MIB + 1), 2)
    socket.write(header)
    await failed
    await until(() => socket.destroyed, 'the socket is closed')

    // The last frame has two bytes of header, a mask of four bytes, and the masked close code.
    const frame = Buffer.concat(received).subarray(-8)
    assert.equal(frame.readUInt16BE(2) ^ frame.readUInt16BE(6), MESSAGE_TOO_BIG)
  })

  it('loses no message that arrives together with the response, such as the nonce of a private network', async (t) => {
    const { received, accept, dial, failed } = await dialRawServer(t, await network.startNode({ idle: true }))
    const agreement = '\u0013/multistream/1.0.0\n\u0007/noise\n'
    await accept(String.fromCodePoint(BINARY_FRAME, agreement.length) + agreement)
    // The first message of Noise is a key of 32 bytes, in a masked frame together with its length.
    const frameHeader = Buffer.from([BINARY_FRAME, 0x80 + 2 + 32])
    await until(() => Buffer.concat(received).includes(frameHeader), 'the node has begun the Noise handshake')
    dial.abort()
    await failed
  })

  it('is destroyed two seconds after a close frame, if the peer keeps its socket open', async (t) => {
    const { socket, accept, failed } = await dialRawServer(t, await network.startNode({ idle: true }))
    await accept()
    socket.removeAllListeners('end')
    t.mock.timers.enable({ apis: ['setTimeout'] })
    socket.write(Uint8Array.of(0x88, 0))
    await once(socket, 'end')
    t.mock.timers.tick(2_000)
    t.mock.timers.reset()
    assert.doesNotMatch(String(await failed), /timeout|aborted/i)
  })

  const floods = {
    pings: Buffer.alloc(2_000, Uint8Array.of(0x89, 0)),
    pongs: Buffer.alloc(2_000, Uint8Array.of(0x8a, 0)),
    'empty messages': Buffer.alloc(2_000, Uint8Array.of(BINARY_FRAME, 0)),
    'empty fragments': encodeFragmentFlood({ isMasked: false }),
  }
  for (const [name, flood] of Object.entries(floods)) {
    it(`is destroyed after a flood of ${name}, before the handshake times out`, async (t) => {
      const node = await network.startNode({ idle: true })
      const { socket, accept, failed } = await dialRawServer(t, node)
      await accept()
      socket.write(flood)
      assert.equal(describeDialError(await failed).code, 'handshake')
      assert.doesNotMatch(String(await failed), /timeout|aborted/i)
      await until(() => socket.destroyed, 'the socket is closed')
    })
  }

  it('offers no compression, with which a small message could fill the memory', async (t) => {
    const { headers, dial, failed } = await dialRawServer(t, await network.startNode({ idle: true }))
    dial.abort()
    await failed
    assert.equal(headers['sec-websocket-extensions'], undefined)
  })

  for (const stalledHandshake of ['WebSocket', 'libp2p']) {
    it(`is destroyed when the dial is given up during the ${stalledHandshake} handshake`, async (t) => {
      const { socket, accept, dial, failed } = await dialRawServer(t, await network.startNode({ idle: true }))
      if (stalledHandshake === 'libp2p') await accept()
      dial.abort()
      await failed
      await until(() => socket.destroyed, 'the socket is closed')
    })
  }
})

describe("a node's HTTP server", { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  it('accepts peers, and does not keep libp2p from stopping', async (t) => {
    const [node, peer] = await network.startNodes(2, { idle: true })
    assert.ok(node && peer)
    const { port } = await startHttpServer(t, node)
    await peer.host.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}/ws`))
    await waitUntilAllConnected([node, peer])
    await node.stop()
  })

  it('is also announced with its IPv4 addresses when it listens on all addresses', async () => {
    const { host } = await network.startNode({ idle: true })
    await host.services.httpServer.listen(host, 'http://[::]:8080')
    const addresses = host.getMultiaddrs().map((address) => stripPeerId(String(address)))
    assert.ok(addresses.includes('/ip4/127.0.0.1/tcp/8080/ws'), addresses.join())
  })
})

describe('a node behind an HTTPS proxy', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  it('accepts connections at its public address, which other peers can discover and dial', async (t) => {
    const port = await findFreePort()
    const address = `/ip4/127.0.0.1/tcp/${await startHttpsProxy(t, port)}/wss`
    const behind = await network.startNode({ listen: [`/ip4/127.0.0.1/tcp/${port}/ws`], announce: [address] })
    const joining = await network.startNode({ bootstrap: [address] })
    const other = await network.startNode({ bootstrap: [joining.address] })
    await waitUntilAllConnected([behind, joining, other])
    const [connection] = joining.host.getConnections(behind.host.peerId)
    assert.equal(connection?.remoteAddr.toString(), `${address}/p2p/${behind.peerId}`)
    await behind.publish('hello')
    await until(() => other.received.includes('hello'), 'it is received')

    const { addresses } = await other.host.peerStore.get(behind.host.peerId)
    const received = addresses.find((stored) => stored.multiaddr.toString().includes('/wss'))
    assert.ok(received, 'its public address is known')
    await other.host.dial(received.multiaddr, { force: true })
  })

  it('is reported with a likely cause when no WebSocket connection can be opened', async () => {
    const { logger } = await network.startNode({ bootstrap: [`/ip4/127.0.0.1/tcp/${await findFreePort()}/wss`] })
    await until(
      () => logger.at('warn').some((line) => /the WebSocket connection failed/.test(line)),
      'the warning is logged',
    )
  })

  it("is reported with the same cause by a browser's transport, which gets no details", async (t) => {
    const server = createHttpServer((_request, response) => response.writeHead(404).end()).listen(0, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    const { host } = await network.startNode({ idle: true, listen: [], clientTransports: [webSockets()] })
    const address = multiaddr(`/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}/ws`)
    await assert.rejects(host.dial(address), (error) => describeDialError(error).code === 'no-web-socket')
  })
})
