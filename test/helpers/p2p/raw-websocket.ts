import { once } from 'node:events'
import { type Socket, connect } from 'node:net'

/** Opens a WebSocket to a port of this machine without a library, so that the caller can write any frames. */
export async function openRawWebSocket(port: number, { allowHalfOpen = false } = {}): Promise<Socket> {
  const socket = connect({ host: '127.0.0.1', port, allowHalfOpen })
  socket.on('error', () => socket.destroy())
  socket.write(
    'GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n' +
      `Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${Buffer.alloc(16).toString('base64')}\r\n\r\n`,
  )
  await once(socket, 'data')
  return socket
}

/** Returns a client's binary messages of two bytes each. */
export function encodeTinyMessages(count: number): Buffer {
  const header = [0x82, 0x80 + 2]
  const mask = [0, 0, 0, 0]
  const frame = Buffer.from([...header, ...mask, 1, 1])
  return Buffer.alloc(count * frame.length, frame)
}
