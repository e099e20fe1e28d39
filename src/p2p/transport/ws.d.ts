/** The part of the `ws` package that we use. The package has no type declarations of its own. */
declare module 'ws' {
  import type { EventEmitter } from 'node:events'
  import type { Agent, IncomingMessage } from 'node:http'
  import type { LookupFunction } from 'node:net'
  import type { Duplex } from 'node:stream'

  interface Limits {
    readonly maxPayload: number
    readonly maxBufferedChunks: number
    readonly maxFragments: number
    readonly perMessageDeflate: boolean
    readonly closeTimeout: number
  }

  export class WebSocket extends EventEmitter {
    constructor(url: string, options?: Limits & { readonly agent: Agent | undefined; readonly lookup?: LookupFunction })
    readonly bufferedAmount: number
    send(data: Uint8Array, onWritten: () => void): void
    pause(): void
    resume(): void
    close(): void
    terminate(): void
  }

  export class WebSocketServer {
    constructor(options: Limits & { readonly noServer: true })
    readonly clients: ReadonlySet<WebSocket>
    handleUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer, onOpen: (websocket: WebSocket) => void): void
  }
}
