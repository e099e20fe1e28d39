import { type StreamMessage, openEventStream, createStreamChannel } from './state/event-stream.ts'

/** Holds the event stream for all tabs of a browser, for as long as one of them is open. */

const channel = createStreamChannel()
let state: StreamMessage | undefined

// A tab that is opened later is told how the stream is.
self.addEventListener('connect', (event) => {
  if (state !== undefined) (event as MessageEvent).ports[0]?.postMessage(state)
})

openEventStream((message) => {
  if (message.kind === 'open' || message.kind === 'lost') state = message
  channel.postMessage(message)
})
