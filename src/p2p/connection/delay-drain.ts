import type { MessageStream } from '@libp2p/interface'

/**
 * Delays a stream's `drain` event until its write buffer is empty. Call this on the lowest layer of a connection, before the layer above
 * adds its listeners. That is the transport's connection, or the stream to a relay.
 *
 * libp2p emits the event as soon as the peer has read a little, and each layer then passes all of its unsent data to the layer below.
 * A peer that reads slowly could then make any amount collect in the lowest buffer, where the limits of `YamuxGuard` don't see it.
 */
export function delayDrainUntilEmpty(stream: MessageStream): void {
  let isDelayed = false
  stream.addEventListener('drain', (event) => {
    isDelayed = stream.writeBufferLength > 0
    if (isDelayed) event.stopImmediatePropagation()
  })
  stream.addEventListener('idle', () => {
    // If the last write has filled the socket again, another `drain` event follows.
    if (isDelayed && !stream.writableNeedsDrain) stream.dispatchEvent(new Event('drain'))
  })
}
