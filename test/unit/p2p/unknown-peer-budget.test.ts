import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ConnectionEncrypter, MessageStream, PeerId, SecuredConnection } from '@libp2p/interface'
import { HANDSHAKE_BYTES, UnknownPeerBudget } from '../../../src/p2p/unknown-peer-budget.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'
import { FakeStream } from '../../helpers/p2p/fake-stream.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'

const KIB = 1024
const RATE = { capacity: 256 * KIB, refillPerSecond: 96 * KIB }
/** The last turn may overdraw the budget. */
const TURN_BYTES = 2 * KIB

function createBudget() {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const signerPeers = new Set<string>()
  const budget = new UnknownPeerBudget({ clock, logger }, { rate: RATE, isUnknownPeer: (id) => !signerPeers.has(id) })
  const total = { bytes: 0 }

  /** @param earlyBytes - what the peer sends during the handshake */
  async function connect(peerId: string, earlyBytes = 0) {
    const socket = new FakeStream()
    const peer = { socket, readBytes: 0, send: (bytes: number) => socket.onData(new Uint8Array(bytes)) }
    async function secure(connection: MessageStream): Promise<SecuredConnection> {
      connection.addEventListener('message', ({ data }) => {
        peer.readBytes += data.byteLength
        total.bytes += data.byteLength
      })
      peer.send(earlyBytes)
      return { connection, remotePeer: peerId as unknown as PeerId }
    }
    const encrypter: ConnectionEncrypter = { protocol: '/test', secureInbound: secure, secureOutbound: secure }
    await budget.wrapEncrypter(encrypter).secureInbound(socket)
    return peer
  }
  return { clock, logger, signerPeers, total, connect }
}

describe('UnknownPeerBudget', () => {
  it('gives all unknown peers one budget, however often they reconnect', async () => {
    const { clock, logger, total, connect } = createBudget()
    for (let number = 0; number < 100; number++) {
      const peer = await connect(`peer ${number}`)
      peer.send(64 * KIB)
      await clock.advance(100)
      peer.socket.abort(new Error('reconnecting'))
    }
    const allowedBytes = RATE.capacity + 10 * RATE.refillPerSecond
    assert.ok(Math.abs(total.bytes - allowedBytes) <= 2 * TURN_BYTES, `${total.bytes} bytes`)
    assert.equal(logger.at('warn').length, 1)
    assert.equal(clock.pending, 0)
  })

  it('pauses a connection while it has to wait, and loses none of its bytes', async () => {
    const { clock, connect } = createBudget()
    const peer = await connect('stranger')
    peer.send(RATE.capacity + RATE.refillPerSecond)
    await clock.settle()
    assert.equal(peer.socket.readStatus, 'paused')
    await clock.advance(2_000)
    assert.deepEqual([peer.readBytes, peer.socket.readStatus], [RATE.capacity + RATE.refillPerSecond, 'readable'])
  })

  it('never delays a known peer, and stops delaying a peer when it becomes known', async () => {
    const { clock, signerPeers, connect } = createBudget()
    signerPeers.add('signer')
    const newSigner = await connect('new signer')
    newSigner.send(2_000 * KIB)

    const signer = await connect('signer', 500)
    signer.send(2_000 * KIB)
    assert.equal(signer.readBytes, 500 + 2_000 * KIB)

    signerPeers.add('new signer')
    await clock.advance(100)
    assert.equal(newSigner.readBytes, 2_000 * KIB)
  })

  it('reads only the size of a handshake for free, and nothing more from a peer that is refused', async () => {
    const { clock, connect } = createBudget()
    const peer = await connect('refused', 64 * KIB)
    peer.socket.abort(new Error('refused'))
    await clock.advance(1_000)
    assert.equal(peer.readBytes, HANDSHAKE_BYTES)
  })

  it('reads a newcomer first, although 199 others are flooding', async () => {
    const { clock, connect } = createBudget()
    for (let number = 0; number < 199; number++) (await connect(`flooder ${number}`)).send(512 * KIB)
    await clock.advance(60_000)

    const newcomer = await connect('newcomer')
    newcomer.send(16 * KIB)
    await clock.advance(250)
    assert.equal(newcomer.readBytes, 16 * KIB)
  })

  it('reads a newcomer and an old, quiet peer, although flooders reconnect as fast as they are admitted', async () => {
    const { clock, connect } = createBudget()
    const observer = await connect('observer')
    observer.send(200 * KIB)
    await clock.advance(600_000)

    async function floodForOneSecond(): Promise<void> {
      for (let number = 0; number < 10; number++) {
        const flooder = await connect('flooder')
        flooder.send(64 * KIB)
        await clock.advance(100)
      }
    }
    for (let second = 0; second < 10; second++) await floodForOneSecond()

    const newcomer = await connect('newcomer')
    newcomer.send(8 * KIB)
    observer.send(4 * KIB)
    await floodForOneSecond()
    assert.deepEqual([newcomer.readBytes, observer.readBytes], [8 * KIB, 204 * KIB])
  })
})
