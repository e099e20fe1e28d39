import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import type { ConnectionProtector, MessageStream, MultiaddrConnection } from '@libp2p/interface'
import { preSharedKey } from '@libp2p/pnet'
import type { Bytes } from '../../../../src/p2p/connection/frame-assembler.ts'
import { MeteredConnection } from '../../../../src/p2p/connection/metered-connection.ts'
import { createPrivateNetwork } from '../../../../src/p2p/connection/private-network.ts'
import { FakeStream } from '../../../helpers/p2p/fake-stream.ts'

const KEY = Buffer.alloc(32, 1)

function connect(first: ConnectionProtector, second: ConnectionProtector): Promise<[MessageStream, MessageStream]> {
  const [firstSocket, secondSocket] = [new FakeStream(), new FakeStream()]
  return Promise.all([first.protect(link(firstSocket, secondSocket)), second.protect(link(secondSocket, firstSocket))])
}

function link(from: FakeStream, to: FakeStream): MultiaddrConnection {
  from.sendData = (data) => {
    to.onData(data as Bytes)
    return { sentBytes: data.byteLength, canSendMore: true }
  }
  const metered: MeteredConnection = new MeteredConnection(from as unknown as MultiaddrConnection, () =>
    metered.release(Infinity),
  )
  return metered
}

function assertDelivers(from: MessageStream, to: MessageStream, lengths: readonly number[]): void {
  const received: Uint8Array[] = []
  to.addEventListener('message', ({ data }) => received.push(data.subarray()))
  const chunks = lengths.map((length) => randomBytes(length))
  for (const chunk of chunks) from.send(chunk)
  assert.ok(Buffer.concat(received).equals(Buffer.concat(chunks)))
}

describe('a private network', () => {
  it("is compatible with libp2p's, which releases up to 1.2 use", async () => {
    const psk = Buffer.from(`/key/swarm/psk/1.0.0/\n/base16/\n${KEY.toString('hex')}`)
    const [local, remote] = await connect(createPrivateNetwork(KEY), preSharedKey({ psk })())
    const lengths = [1, 62, 1, 64, 65, 3, 100_000, 127, 30]
    assertDelivers(local, remote, lengths)
    assertDelivers(remote, local, lengths)
  })

  it('keeps working after thousands of connections', async () => {
    const network = createPrivateNetwork(KEY)
    const [local, remote] = await connect(network, network)
    for (let count = 0; count < 3_000; count++) assertDelivers(...(await connect(network, network)), [1_000])
    assertDelivers(local, remote, Array(200).fill(30))
  })
})
