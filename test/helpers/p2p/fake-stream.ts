import type { Logger } from '@libp2p/interface'
import { AbstractStream, type SendResult } from '@libp2p/utils'

const log: Logger = Object.assign(() => undefined, {
  error: () => undefined,
  trace: () => undefined,
  enabled: false,
  newScope: () => log,
})

/** A libp2p stream without a peer. A test calls `onData` to make bytes arrive. */
export class FakeStream extends AbstractStream {
  constructor() {
    super({ id: 'fake', log, direction: 'inbound' })
  }

  sendData({ byteLength }: { readonly byteLength: number }): SendResult {
    return { sentBytes: byteLength, canSendMore: true }
  }

  sendReset = (): void => undefined
  sendPause = (): void => undefined
  sendResume = (): void => undefined
  sendCloseWrite = async (): Promise<void> => undefined
  sendCloseRead = async (): Promise<void> => undefined
}
