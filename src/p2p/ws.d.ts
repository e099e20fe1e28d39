/** The part of the `ws` package that we use. The package has no type declarations of its own. */
declare module 'ws' {
  import type { EventEmitter } from 'node:events'
  import type { Agent } from 'node:http'

  interface ClientOptions {
    readonly maxPayload: number
    readonly perMessageDeflate: boolean
    readonly agent: Agent | undefined
  }

  export class WebSocket extends EventEmitter {
    constructor(url: string, options: ClientOptions)
    binaryType: 'nodebuffer' | 'arraybuffer'
    pause(): void
    resume(): void
    terminate(): void
  }
}
