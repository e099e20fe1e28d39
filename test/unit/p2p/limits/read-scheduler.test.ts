import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { MultiaddrConnection } from '@libp2p/interface'
import { BYTES_BETWEEN_BREAKS, HANDSHAKE_BYTES, ReadScheduler } from '../../../../src/p2p/limits/read-scheduler.ts'
import { SETTLE_MS, WAITING_AFTER_MS } from '../../../../src/p2p/limits/cpu-meter.ts'
import { MAX_DEBT_MS, WARN_AFTER_MS, UnknownPeerBudget } from '../../../../src/p2p/limits/unknown-peer-budget.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { FakeStream } from '../../../helpers/p2p/fake-stream.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const KIB = 1024
const RATE = { capacity: 256 * KIB, refillPerSecond: 96 * KIB, cpuShare: 0.1 }
/** The last turn may overdraw the budget. */
const TURN_BYTES = 3 * KIB

function createBudget() {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const signerPeers = new Set<string>()
  const cpu = { ms: 0 }
  const isUnknownPeer = (peerId: string): boolean => !signerPeers.has(peerId)
  const budget = new UnknownPeerBudget({ clock, logger }, { size: RATE, isUnknownPeer, readCpuMs: () => cpu.ms })
  const scheduler = new ReadScheduler({ clock }, budget)
  const total = { bytes: 0 }

  /** @param earlyBytes - what the peer sends during the handshake */
  async function connect(peerId: string, earlyBytes = 0) {
    const socket = new FakeStream()
    const send = (bytes: number): void => socket.onData(new Uint8Array(bytes))
    const peer = {
      socket,
      readBytes: 0,
      isClosed: false,
      send,
      disconnect: (): void => undefined,
      onRead: (): unknown => undefined,
    }
    await scheduler.add(socket as unknown as MultiaddrConnection, async (connection) => {
      connection.addEventListener('message', ({ data }) => {
        peer.readBytes += data.byteLength
        total.bytes += data.byteLength
        peer.onRead()
      })
      connection.addEventListener('close', () => (peer.isClosed = true))
      peer.disconnect = () => connection.abort(new Error('disconnected'))
      send(earlyBytes)
      connection.peerId = peerId
      if (peerId === 'refused') throw new Error('refused')
    })
    return peer
  }
  return { clock, logger, signerPeers, total, cpu, budget, connect }
}

describe('reading from known peers', () => {
  it('lets the event loop run in between, and lets them take turns', async () => {
    const { clock, signerPeers, total, connect } = createBudget()
    signerPeers.add('flooder').add('honest')
    const [flooder, honest] = [await connect('flooder'), await connect('honest')]
    flooder.send(2_048 * KIB)
    honest.send(KIB)
    assert.equal(total.bytes, BYTES_BETWEEN_BREAKS)

    let floodBeforeHonest = 0
    honest.onRead = () => (floodBeforeHonest = flooder.readBytes)
    await clock.advance(0)
    assert.equal(total.bytes, 2_049 * KIB)
    assert.ok(floodBeforeHonest < 2 * BYTES_BETWEEN_BREAKS, `${floodBeforeHonest} bytes`)
  })
})

describe('the CPU time of unknown peers', () => {
  /** The burst, and a minute's share. */
  const ALLOWED_MS = 267 + 6_000

  it('is over budget while a running task has left a large debt, but never for a signer', async () => {
    const { clock, cpu, budget, signerPeers, connect } = createBudget()
    signerPeers.add('signer')
    const stranger = await connect('stranger')
    stranger.send(12)
    await budget.chargeWhile('stranger', async () => {
      cpu.ms += 300
      assert.equal(budget.isOverBudget('stranger'), false)
      cpu.ms += 700
      assert.deepEqual([budget.isOverBudget('other stranger'), budget.isOverBudget('signer')], [true, false])
    })
    await clock.advance(10_000)
    assert.equal(budget.isOverBudget('stranger'), false)
  })

  const costs: Readonly<Record<string, (test: ReturnType<typeof createBudget>) => unknown>> = {
    'while their bytes are read': ({ cpu }) => (cpu.ms += 100),
    'in a timer without a delay': ({ clock, cpu }) => clock.after(0, () => (cpu.ms += 100)),
    'after waiting for the database': ({ clock, cpu, budget }) =>
      budget.chargeWhile('stranger', async () => {
        await clock.sleep(WAITING_AFTER_MS + 4 * SETTLE_MS)
        cpu.ms += 100
      }),
    'by other code during a short wait': ({ clock, cpu, budget }) => {
      clock.after(WAITING_AFTER_MS / 2, () => (cpu.ms += 100))
      return budget.chargeWhile('stranger', () => clock.sleep(WAITING_AFTER_MS))
    },
  }
  for (const [when, spendCpuTime] of Object.entries(costs)) {
    it(`is limited to its share if it is spent ${when}`, async () => {
      const test = createBudget()
      const peer = await test.connect('stranger')
      peer.onRead = () => spendCpuTime(test)
      for (let count = 0; count < 600; count++) {
        peer.send(12)
        await test.clock.advance(100)
      }
      assert.ok(Math.abs(test.cpu.ms - ALLOWED_MS) <= 200, `${test.cpu.ms} ms`)
    })
  }

  it("doesn't include the node's own work while their request waits for a locked table", async () => {
    const { clock, cpu, budget, connect } = createBudget()
    const observer = await connect('observer')
    observer.send(100)
    const request = budget.chargeWhile('observer', () => clock.sleep(4_000))
    for (let count = 0; count < 40; count++) {
      cpu.ms += 100
      await clock.advance(100)
    }
    await request
    observer.send(100)
    assert.equal(observer.readBytes, 200)
  })

  it('delays them only for a limited time, and without a warning, however much is measured at once', async () => {
    const { clock, cpu, logger, connect } = createBudget()
    const observer = await connect('observer')
    observer.send(100)
    cpu.ms += 60_000
    observer.send(100)
    await clock.advance(MAX_DEBT_MS - 100)
    assert.equal(observer.readBytes, 100)
    await clock.advance(300)
    assert.deepEqual([observer.readBytes, logger.at('warn')], [200, []])
  })

  it("doesn't include the node's own work between their messages", async () => {
    const { clock, cpu, logger, connect } = createBudget()
    const observer = await connect('observer')
    for (let count = 0; count < 100; count++) {
      observer.send(100)
      await clock.advance(SETTLE_MS)
      cpu.ms += 1_000
    }
    assert.deepEqual([observer.readBytes, logger.at('warn')], [10_000, []])
  })
})

describe('the bytes of unknown peers', () => {
  it('gives all unknown peers one budget, however often they reconnect', async () => {
    const { clock, total, connect } = createBudget()
    for (let number = 0; number < 100; number++) {
      const peer = await connect(`peer ${number}`)
      peer.send(64 * KIB)
      await clock.advance(100)
      peer.disconnect()
    }
    const allowedBytes = RATE.capacity + 10 * RATE.refillPerSecond
    assert.ok(Math.abs(total.bytes - allowedBytes) <= 2 * TURN_BYTES, `${total.bytes} bytes`)
    await clock.advance(100)
    assert.equal(clock.pending, 0)
  })

  it('causes a warning only if they keep using up the budget', async () => {
    const { clock, logger, connect } = createBudget()
    const peer = await connect('stranger')
    for (let burst = 0; burst < 2; burst++) {
      peer.send(RATE.capacity + RATE.refillPerSecond)
      await clock.advance(WARN_AFTER_MS)
    }
    assert.deepEqual(logger.at('warn'), [])

    peer.send(RATE.capacity + (2 + WARN_AFTER_MS / 1_000) * RATE.refillPerSecond)
    await clock.advance(WARN_AFTER_MS + 1_000)
    assert.equal(logger.at('warn').length, 1)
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
    await clock.advance(0)

    const signer = await connect('signer', 500)
    signer.send(2_000 * KIB)
    await clock.advance(0)
    assert.equal(signer.readBytes, 500 + 2_000 * KIB)

    signerPeers.add('new signer')
    await clock.advance(100)
    assert.equal(newSigner.readBytes, 2_000 * KIB)
  })

  it('reads only the size of a handshake for free, and nothing more from a peer that is refused', async () => {
    const { clock, total, connect } = createBudget()
    await assert.rejects(connect('refused', 64 * KIB))
    await clock.advance(1_000)
    assert.equal(total.bytes, HANDSHAKE_BYTES)
  })

  for (const end of ['onTransportClosed', 'onRemoteReset'] as const) {
    it(`still wait for the budget after ${end}, and keep their connection's slot until they are read`, async () => {
      const { clock, connect } = createBudget()
      const peer = await connect('stranger')
      peer.send(RATE.capacity + RATE.refillPerSecond)
      peer.socket[end]()
      await clock.advance(500)
      assert.equal(peer.isClosed, false)
      await clock.advance(1_000)
      assert.deepEqual([peer.readBytes, peer.isClosed], [RATE.capacity + RATE.refillPerSecond, true])
    })
  }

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
