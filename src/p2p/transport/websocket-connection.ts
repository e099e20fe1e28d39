import type { Duplex } from 'node:stream'
import { AbstractMultiaddrConnection, type AbstractMultiaddrConnectionInit, type SendResult } from '@libp2p/utils'
import type { WebSocket } from 'ws'
import type { Bytes } from '../connection/frame-assembler.ts'

const KIB = 1024

/** What a peer can make `ws` buffer, whichever side has dialed. It also stops responding to pings if the peer doesn't read. */
export const WEBSOCKET_LIMITS = {
  // Honest peers send far less at a time. With the default, anybody could make a node buffer 100 MiB before the handshake.
  maxPayload: 1024 * KIB,
  // The packets and the fragments of one message, for each of which `ws` keeps an object.
  maxBufferedChunks: 8_192,
  maxFragments: 1_024,
  // With compression, a small message could fill the memory.
  perMessageDeflate: false,
  // After a close frame, `ws` can discard whatever the peer sends for this many milliseconds, at any rate and outside the budget.
  closeTimeout: 2_000,
}
/** The longest message that this node sends. The layers above also have to wait while this much is unsent. */
const MAX_WRITE_BYTES = 128 * KIB
/** Pings, pongs and empty messages never reach the budget for unknown peers. A proxy sends a few, and a peer sends data every 20 seconds. */
const MAX_FRAMES_WITHOUT_DATA = 64
/**
 * The budget doesn't see the headers of frames either, and a message can have a thousand empty fragments. So the socket may receive only
 * this many bytes per byte of data, plus a fixed allowance. An honest peer's frames have more data than headers.
 */
const MAX_SOCKET_BYTES = { perDataByte: 4, allowance: 4 * KIB }
/** The close code of RFC 6455 for a socket that ended without a closing handshake. */
const ABNORMAL_CLOSURE = 1006

/** Presents a WebSocket of the `ws` package to libp2p. Unlike the standard WebSocket, it can be paused and destroyed. */
export class WebSocketConnection extends AbstractMultiaddrConnection {
  readonly #websocket: WebSocket
  #consecutiveFramesWithoutData = 0
  #dataBytes = 0
  /** What the socket had received before the chunk that `ws` is parsing. That chunk may also contain later messages. */
  #parsedSocketBytes = 0
  /** The messages from one chunk. They are passed on together, because libp2p's work is per message, however short it is. */
  readonly #pendingMessages: Buffer[] = []
  /** `ws` still parses the rest of its chunk after this is set. */
  #isTerminated = false

  constructor(websocket: WebSocket, init: AbstractMultiaddrConnectionInit) {
    super({ ...init, maxMessageSize: MAX_WRITE_BYTES })
    this.#websocket = websocket
    websocket.on('message', (data: Buffer) => this.#receive(data))
    websocket.on('ping', () => this.#countFrameWithoutData())
    websocket.on('pong', () => this.#countFrameWithoutData())
    // After an invalid or oversized frame, `ws` sends a close frame with the reason, and then emits an error.
    websocket.on('error', (error: Error) => this.abort(error))
    websocket.on('close', (code: number) => {
      this.#passOnMessages()
      if (code === ABNORMAL_CLOSURE) this.onRemoteReset()
      else this.onTransportClosed()
    })
  }

  /** Counts what the socket below the WebSocket receives. Call this before `ws` reads from it. */
  watchSocket(socket: Duplex): void {
    let receivedBytes = 0
    socket.prependListener('data', (chunk: Buffer) => {
      this.#parsedSocketBytes = receivedBytes
      receivedBytes += chunk.length
    })
  }

  sendData(data: Bytes): SendResult {
    this.#websocket.send(data.subarray(), () => {
      if (this.writableNeedsDrain && this.#hasRoom()) this.safeDispatchEvent('drain')
    })
    return { sentBytes: data.byteLength, canSendMore: this.#hasRoom() }
  }

  sendPause(): void {
    this.#websocket.pause()
  }

  sendResume(): void {
    this.#websocket.resume()
  }

  sendReset(): void {
    this.#isTerminated = true
    this.#websocket.terminate()
  }

  async sendClose(): Promise<void> {
    // A paused socket would never read the peer's response, and stay open until `ws` gives up.
    this.#websocket.resume()
    this.#websocket.close()
  }

  #receive(data: Buffer): void {
    if (this.#isTerminated) return
    this.#dataBytes += data.length
    const maxSocketBytes = MAX_SOCKET_BYTES.perDataByte * this.#dataBytes + MAX_SOCKET_BYTES.allowance
    if (this.#parsedSocketBytes > maxSocketBytes) {
      this.#terminate('the WebSocket frames carry too little data')
    } else if (data.length === 0 || this.status !== 'open') {
      // Once the node has begun to close the connection, the data is discarded, so nothing would pause the socket.
      this.#countFrameWithoutData()
    } else {
      this.#consecutiveFramesWithoutData = 0
      if (this.#pendingMessages.length === 0) queueMicrotask(() => this.#passOnMessages())
      this.#pendingMessages.push(data)
    }
  }

  #passOnMessages(): void {
    this.onData(Buffer.concat(this.#pendingMessages.splice(0)))
  }

  #countFrameWithoutData(): void {
    if (this.#isTerminated) return
    this.#consecutiveFramesWithoutData += 1
    if (this.#consecutiveFramesWithoutData > MAX_FRAMES_WITHOUT_DATA) {
      this.#terminate('too many WebSocket frames have no data')
    }
  }

  #terminate(reason: string): void {
    this.abort(new Error(reason))
    // `abort` does nothing after libp2p has closed the connection, but `ws` keeps parsing until the peer's close frame arrives.
    if (!this.#isTerminated) this.sendReset()
  }

  #hasRoom(): boolean {
    return this.#websocket.bufferedAmount < MAX_WRITE_BYTES
  }
}
