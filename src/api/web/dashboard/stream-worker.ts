/** A shared worker that holds one event stream for all tabs of a browser. It runs as long as any of the tabs is open. */

import { type StreamMessage, createStreamChannel, openEventStream } from './state/event-stream.ts'

const channel = createStreamChannel()
let lastConnectionMessage: StreamMessage | undefined

// A tab that opens later has missed the last `open` or `lost` message, so send it again.
self.addEventListener('connect', (event) => {
  const [port] = (event as MessageEvent).ports
  if (lastConnectionMessage !== undefined) port?.postMessage(lastConnectionMessage)
})

openEventStream((message) => {
  if (message.kind === 'open' || message.kind === 'lost') lastConnectionMessage = message
  channel.postMessage(message)
})
