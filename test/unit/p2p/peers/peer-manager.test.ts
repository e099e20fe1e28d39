import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import type { PeerId } from '@libp2p/interface'
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id'
import type { Multiaddr } from '@multiformats/multiaddr'
import { stripPeerId } from '../../../../src/p2p/peers/addresses.ts'
import type { GossipHost } from '../../../../src/p2p/host-types.ts'
import { DIAL_TIMEOUT_MS } from '../../../../src/p2p/peers/dialer.ts'
import { MAX_KNOWN_PEERS, type PeerAddresses, type SavedPeers } from '../../../../src/p2p/peers/known-peers.ts'
import { MAX_DIAL_FAILURES, PeerManager, type PeerManagerOptions } from '../../../../src/p2p/peers/peer-manager.ts'
import type { PeerGoal } from '../../../../src/p2p/peers/peer-selection.ts'
import { BROWSER_AGENT } from '../../../../src/version.ts'
import { defer } from '../../../helpers/defer.ts'
import { createPeerStoreInMemory } from '../../../helpers/p2p/libp2p-network.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { mockDnsRecords } from '../../../helpers/lib/slow-dns.ts'

const BOOTSTRAP = '/ip4/10.0.0.1/tcp/8000'

async function createPeerId(): Promise<string> {
  return peerIdFromPrivateKey(await generateKeyPair('Ed25519')).toString()
}
const [SELF, BOOT, A, B, C] = [
  await createPeerId(),
  await createPeerId(),
  await createPeerId(),
  await createPeerId(),
  await createPeerId(),
]

/** The default listen address of a peer. */
const getAddress = (peerId: string): string => `/dns4/${peerId.toLowerCase()}/tcp/1`

/** A mock libp2p node; `online` maps each reachable address to the peer ID that listens there. */
class FakeHost extends EventTarget {
  readonly peerId = peerIdFromString(SELF)
  readonly online = new Map<string, string>()
  readonly dials: string[] = []
  readonly agents = new Map<string, string>()
  searches = 0
  readonly searchedKeys: Uint8Array[] = []
  /** Dials hang until they are aborted. */
  isHanging = false
  closesAtOnce = false
  /** The peers in the response to each search. */
  reported: readonly string[] = []
  onSearch = (): void => undefined
  readonly #connected = new Set<string>()
  readonly #discovered = new Set<string>()
  readonly #identified = new Map<string, object>()
  readonly peerStore = {
    has: async (id: PeerId) => id.equals(this.peerId) || this.#discovered.has(id.toString()),
    get: async (id: PeerId) => ({ addresses: [{ multiaddr: getAddress(id.toString()) }] }),
  }
  readonly services = {
    connectedPeers: {
      getIdentifyResult: (peerId: string) => ({
        ...this.#identified.get(peerId),
        agentVersion: this.agents.get(peerId),
      }),
      getAnnouncedAddresses: () => undefined,
    },
    dht: { getClosestPeers: (key: Uint8Array) => this.#search(key) },
  }

  getPeers = (): PeerId[] => [...this.#connected].map((id) => peerIdFromString(id))
  getConnections = (): [] => []

  get connected(): string[] {
    return [...this.#connected].toSorted()
  }

  async dial(target: Multiaddr | Multiaddr[], { signal }: { readonly signal: AbortSignal }) {
    const [address = ''] = [target].flat().map((dialed) => stripPeerId(dialed.toString()))
    this.dials.push(address)
    if (this.isHanging) await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()))
    signal.throwIfAborted()
    const peerId = this.online.get(address)
    if (peerId === undefined) throw Object.assign(new Error('nothing there'), { code: 'ECONNREFUSED' })
    if (peerId === SELF) throw Object.assign(new Error('own'), { name: 'InvalidPeerIdError' })
    this.connect(peerId)
    if (this.closesAtOnce) this.disconnect(peerId)
    return { remotePeer: peerIdFromString(peerId) }
  }

  connect(peerId: string): void {
    if (this.#connected.has(peerId)) return
    this.#connected.add(peerId)
    this.#emit('peer:connect', peerIdFromString(peerId))
  }

  disconnect(peerId: string): void {
    this.#connected.delete(peerId)
    this.#emit('peer:disconnect', peerIdFromString(peerId))
  }

  discover(...peerIds: readonly string[]): void {
    for (const peerId of peerIds) {
      this.#discovered.add(peerId)
      this.#emit('peer:discovery', { id: peerId })
    }
  }

  identify(peerId: string, ...listenAddrs: readonly string[]): void {
    const connection = { direction: 'inbound', remoteAddr: '/ip4/10.0.0.9/tcp/5' }
    this.#identified.set(peerId, { peerId, connection, listenAddrs })
    this.#emit('peer:identify', { peerId, connection, listenAddrs })
  }

  #search(key: Uint8Array): object[] {
    this.searchedKeys.push(key)
    this.searches += 1
    this.onSearch()
    return [{ name: 'PEER_RESPONSE', closer: this.reported.map((id) => ({ id: peerIdFromString(id) })) }]
  }

  #emit(event: string, detail: unknown): void {
    this.dispatchEvent(new CustomEvent(event, { detail }))
  }
}

function fail(): never {
  throw new Error('disk full')
}

function startManager(
  t: TestContext,
  options: Partial<
    PeerManagerOptions & PeerGoal & { savedPeers: SavedPeers; host: FakeHost; isBusy: () => boolean }
  > = {},
) {
  const { host = new FakeHost(), savedPeers, isBusy, targetPeers = 8, requiredPeers = [] } = options
  const parts = { clock: new ManualClock(), logger: new RecordingLogger(), counters: new RecordingCounters() }
  const manager = new PeerManager(
    { ...parts, host: host as unknown as GossipHost, random: () => 0, savedPeers, isBusy },
    { bootstrapAddresses: [BOOTSTRAP], getGoal: () => ({ targetPeers, requiredPeers }), ...options },
  )
  defer(t, () => manager.stop())
  manager.start()
  return { ...parts, host, manager }
}

describe('PeerManager: bootstrap addresses', () => {
  it('dials a bootstrap address until it responds, and logs once that the node joined the network', async (t) => {
    const { host, clock, logger } = startManager(t)
    await clock.advance(1_000)
    host.online.set(BOOTSTRAP, BOOT)
    await clock.advance(1_500)
    assert.deepEqual(host.connected, [BOOT])
    await clock.advance(600_000)
    assert.deepEqual(logger.at('info'), ['joined the network'])
    assert.deepEqual(logger.at('warn'), [])
  })

  it('reconnects within 18 seconds after an outage and logs one warning and one recovery message', async (t) => {
    const { host, clock, logger } = startManager(t)
    host.online.set(BOOTSTRAP, BOOT)
    await clock.advance(60_000)
    host.online.clear()
    host.disconnect(BOOT)
    await clock.advance(600_000)
    const warnings = logger.at('warn').filter((line) => line.includes(BOOTSTRAP))
    assert.equal(warnings.length, 1)
    assert.match(warnings[0] ?? '', /GP_BOOTSTRAPADDR/)
    host.online.set(BOOTSTRAP, BOOT)
    await clock.advance(18_000)
    assert.deepEqual(host.connected, [BOOT])
    await clock.advance(11_000)
    assert.equal(logger.at('info').filter((line) => line.endsWith(`${BOOTSTRAP} is back`)).length, 1)
  })

  it('limits dials and log messages when a bootstrap node closes every connection', async (t) => {
    const host = new FakeHost()
    host.closesAtOnce = true
    host.online.set(BOOTSTRAP, BOOT)
    const { clock, logger } = startManager(t, { host })
    await clock.advance(600_000)
    assert.ok(host.dials.length < 70, `${host.dials.length} dials in ten minutes`)
    const lines = [...logger.at('info'), ...logger.at('warn')]
    assert.ok(lines.length <= 4, lines.join('\n'))
    assert.ok(lines.some((line) => line.includes('GP_ALLOWPEERS')))
  })

  it('dials an unresponsive bootstrap address again after a timeout and logs the reason', async (t) => {
    const { host, clock, logger } = startManager(t)
    host.online.set(BOOTSTRAP, BOOT)
    await clock.advance(60_000)
    host.isHanging = true
    host.disconnect(BOOT)
    const dials = host.dials.length
    await clock.advance(DIAL_TIMEOUT_MS)
    assert.equal(host.dials.length, dials + 1)
    await clock.advance(1_000)
    assert.equal(host.dials.length, dials + 2)
    assert.match(logger.at('warn').join(), /timed out/)
  })

  it('skips its own address, and warns about a copied peer key if no peer is connected', async (t) => {
    for (const isAlone of [true, false]) {
      const host = new FakeHost()
      host.online.set(BOOTSTRAP, SELF)
      const { clock, logger } = startManager(t, { host })
      await clock.advance(1_000)
      if (!isAlone) host.connect(A)
      await clock.advance(600_000)
      assert.equal(host.dials.length, 1)
      assert.ok(logger.at('info')[0]?.includes(`${BOOTSTRAP} is this node itself`))
      assert.equal(logger.at('warn').length, isAlone ? 1 : 0)
      if (isAlone) assert.match(logger.at('warn').join(), / peer-key .*GP_DATADIR/)
    }
  })

  it('blames a wildcard address, and not the peer key, for leading to itself', async (t) => {
    for (const address of ['/ip4/0.0.0.0/tcp/8000', '/ip6/::/tcp/8000']) {
      const host = new FakeHost()
      host.online.set(address, SELF)
      const { clock, logger, manager } = startManager(t, { host, bootstrapAddresses: [address] })
      assert.equal(manager.hasPeerAddresses(), true)
      await clock.advance(60_000)
      assert.equal(manager.hasPeerAddresses(), false)
      assert.match(logger.at('warn').join(), /GP_BOOTSTRAPADDR/)
      assert.doesNotMatch(logger.at('warn').join(), /peer-key/)
    }
  })

  it('stops dialing a host name that only leads to itself once it has a peer, and does not report it as unreachable', async (t) => {
    mockDnsRecords(t, [{ address: '10.0.0.1', family: 4 }])
    const host = new FakeHost()
    host.online.set(getAddress(SELF), SELF).set(BOOTSTRAP.replace('8000', '1'), SELF)
    const { clock, logger, manager } = startManager(t, { host, bootstrapAddresses: [getAddress(SELF)] })
    await clock.advance(5_000)
    assert.ok(host.dials.length > 1, 'a load balancer may lead to another node next time')

    host.connect(A)
    const dialCount = host.dials.length
    await clock.advance(600_000)
    assert.equal(host.dials.length, dialCount)
    assert.deepEqual([logger.at('warn'), manager.getUnreachableAddresses()], [[], []])
  })

  it('dials an address shared by a bootstrap node and a saved peer once, then the saved peer separately if that fails', async (t) => {
    const savedPeers = createPeerStoreInMemory({ peerId: BOOT, addresses: [BOOTSTRAP, getAddress(BOOT)] })
    const { host, clock, counters } = startManager(t, { savedPeers })
    assert.deepEqual(host.dials, [BOOTSTRAP])
    await clock.advance(1_000)
    assert.ok(counters.count('gp_dials_total', { target: 'peer', outcome: 'refused' }) > 0)
    assert.ok(counters.count('gp_dials_total', { target: 'bootstrap', outcome: 'refused' }) > 0)
  })
})

describe('PeerManager: other peers', () => {
  it('dials saved peers while the bootstrap node is down', async (t) => {
    const host = new FakeHost()
    host.online.set(getAddress(A), A)
    const { clock } = startManager(t, {
      host,
      savedPeers: createPeerStoreInMemory({ peerId: A, addresses: [getAddress(A)] }),
    })
    await clock.settle()
    assert.deepEqual(host.connected, [A])
  })

  it('dials peers found by a DHT search until the target number is connected', async (t) => {
    const host = new FakeHost()
    host.online.set(BOOTSTRAP, BOOT)
    for (const id of [A, B, C]) host.online.set(getAddress(id), id)
    host.onSearch = () => host.discover(A, B, C)
    const { clock } = startManager(t, { host, targetPeers: 2 })
    await clock.advance(2_000)
    assert.equal(host.connected.length, 3, 'the bootstrap node and two more')
    const { searches } = host
    await clock.advance(600_000)
    assert.equal(host.searches, searches)
  })

  it('dials nodes even if browsers have made as many connections', async (t) => {
    const { host, clock } = startManager(t, { targetPeers: 1 })
    host.agents.set(A, BROWSER_AGENT)
    host.connect(A)
    host.online.set(getAddress(B), B)
    host.discover(B)
    await clock.advance(1_000)
    assert.deepEqual(host.connected, [A, B].toSorted())
  })

  it('warns when the last node disconnects, but not when a browser does', async (t) => {
    const { host, clock, logger } = startManager(t, { bootstrapAddresses: [] })
    host.agents.set(A, BROWSER_AGENT)
    for (const [peerId, expectedWarnings] of [
      [A, 0],
      [B, 1],
    ] as const) {
      host.connect(peerId)
      await clock.advance(60_000)
      host.disconnect(peerId)
      await clock.advance(60_000)
      assert.equal(logger.at('warn').length, expectedWarnings)
    }
  })

  it('replaces a disconnected peer', async (t) => {
    const { host, clock } = startManager(t, { bootstrapAddresses: [], targetPeers: 1 })
    host.connect(A)
    host.discover(B)
    host.online.set(getAddress(B), B)
    await clock.advance(60_000)
    assert.deepEqual(host.connected, [A])
    host.disconnect(A)
    await clock.advance(250)
    assert.deepEqual(host.connected, [B])
  })

  it('dials only allowed peers', async (t) => {
    const { host, clock } = startManager(t, { bootstrapAddresses: [], isAllowed: (peerId) => peerId !== A })
    host.discover(A, B)
    await clock.advance(250)
    assert.deepEqual(host.dials, [getAddress(B)])
  })

  it('dials previously connected peers first', async (t) => {
    const savedPeers = createPeerStoreInMemory({ peerId: B, addresses: [getAddress(B)] })
    const host = new FakeHost()
    const { clock } = startManager(t, { host, savedPeers, bootstrapAddresses: [], targetPeers: 1 })
    host.discover(A)
    await clock.advance(250)
    assert.deepEqual(host.dials, [B, A].map(getAddress))
  })

  it('deletes a saved peer after repeated dial failures, but only while another peer is connected', async (t) => {
    const savedPeers = createPeerStoreInMemory({ peerId: A, addresses: [getAddress(A)] })
    const { host, clock } = startManager(t, { savedPeers, bootstrapAddresses: [] })
    await clock.advance(3 * MAX_DIAL_FAILURES * 60_000)
    assert.equal(savedPeers.load().length, 1)
    host.connect(B)
    await clock.advance(MAX_DIAL_FAILURES * 60_000)
    assert.deepEqual(savedPeers.load(), [])
    const { length } = host.dials
    await clock.advance(600_000)
    assert.equal(host.dials.length, length)
  })

  it('forgets a visitor without a saved address even while no peer is connected, unless it is a signer', async (t) => {
    const { host, clock } = startManager(t, { bootstrapAddresses: [], isSignerPeer: (peerId) => peerId === B })
    for (const peerId of [A, B]) {
      host.connect(peerId)
      host.discover(peerId)
      host.identify(peerId)
      host.disconnect(peerId)
    }
    await clock.advance(MAX_DIAL_FAILURES * 60_000)
    const { length } = host.dials
    await clock.advance(120_000)
    assert.deepEqual(new Set(host.dials.slice(length)), new Set([getAddress(B)]))
  })

  it('dials a forgotten peer again when a search reports it, but never the node itself', async (t) => {
    const { host, clock } = startManager(t, { bootstrapAddresses: [] })
    host.connect(B)
    host.discover(A)
    await clock.advance(2 * MAX_DIAL_FAILURES * 60_000)
    assert.equal(host.dials.length, MAX_DIAL_FAILURES)

    for (const peerId of [A, SELF]) host.online.set(getAddress(peerId), peerId)
    host.reported = [SELF, A]
    await clock.advance(1_200_000)
    assert.deepEqual(host.dials.slice(MAX_DIAL_FAILURES), [getAddress(A)])
  })

  it('saves a connected peer once for each change of its addresses', (t) => {
    const saved: PeerAddresses[] = []
    const { host } = startManager(t, {
      savedPeers: { ...createPeerStoreInMemory(), save: (peer) => void saved.push(peer) },
    })
    host.discover(A)
    host.connect(A)
    for (const port of [1, 1, 2]) host.identify(A, `/ip4/10.0.0.7/tcp/${port}`)
    host.identify(B)
    assert.deepEqual(saved, [
      { peerId: A, addresses: ['/ip4/10.0.0.7/tcp/1'] },
      { peerId: A, addresses: ['/ip4/10.0.0.7/tcp/2'] },
    ])
  })

  it('saves a connected peer even if discovery has filled the list of known peers', async (t) => {
    const savedPeers = createPeerStoreInMemory()
    const { host } = startManager(t, { savedPeers })
    host.discover(...Array.from({ length: MAX_KNOWN_PEERS + 1 }, (_, index) => `invented-${index}`))
    host.connect(A)
    host.identify(A, '/ip4/10.0.0.7/tcp/1')
    assert.equal(savedPeers.load().length, 1)
  })

  it('connects to peers and logs a warning when saving them fails', async (t) => {
    const host = new FakeHost()
    host.online.set(BOOTSTRAP, BOOT)
    const { clock, logger } = startManager(t, { host, savedPeers: { load: fail, save: fail, delete: fail } })
    await clock.settle()
    host.identify(BOOT, BOOTSTRAP)
    assert.deepEqual(host.connected, [BOOT])
    assert.match(logger.at('warn').join('\n'), /GP_DATADIR/)
  })
})

describe('PeerManager', () => {
  it('searches every ten minutes while no new peers are found', async (t) => {
    const { host, clock } = startManager(t)
    host.online.set(BOOTSTRAP, BOOT)
    await clock.advance(1_800_000)
    const [searches, dials] = [host.searches, host.dials.length]
    await clock.advance(6_000_000)
    assert.equal(host.searches - searches, 10)
    assert.equal(host.dials.length, dials)
  })

  it('keeps a limited search rate while a peer repeatedly connects and disconnects', async (t) => {
    const { host, clock } = startManager(t, { bootstrapAddresses: [] })
    host.connect(A)
    for (let elapsedMs = 0; elapsedMs < 600_000; elapsedMs += 500) {
      host.connect(B)
      await clock.advance(250)
      host.disconnect(B)
      await clock.advance(250)
    }
    assert.ok(host.searches > 60 && host.searches < 300, `${host.searches} searches in ten minutes`)
  })

  it('logs one warning when all peers are disconnected', async (t) => {
    const { host, clock, logger } = startManager(t, { bootstrapAddresses: [] })
    host.connect(A)
    await clock.advance(120_000)
    host.disconnect(A)
    await clock.advance(600_000)
    assert.match(logger.at('warn').join('\n'), /^.*GP_BOOTSTRAPADDR.*$/)
  })

  it('aborts pending dials on stop and does nothing afterwards', async (t) => {
    const host = new FakeHost()
    host.isHanging = true
    const { manager, clock, logger } = startManager(t, { host })
    manager.start()
    assert.equal(host.dials.length, 1)
    await manager.stop()
    await manager.stop()
    host.connect(A)
    assert.equal(clock.pending, 0)
    assert.deepEqual(logger.lines, [])
  })
})

/** Identifies as many strangers as the list of known peers has room for. */
function fillKnownPeers(host: FakeHost): void {
  for (let index = 0; index < MAX_KNOWN_PEERS; index++) host.identify(`stranger-${index}`, '/ip4/10.0.0.7/tcp/1')
}

describe('PeerManager: signers', () => {
  it('dials a signer although it has enough connections, and no other peer', async (t) => {
    const { host, clock } = startManager(t, { targetPeers: 1, requiredPeers: [B] })
    for (const id of [B, C]) host.online.set(getAddress(id), id)
    host.connect(A)
    host.discover(C, B)
    await clock.advance(60_000)
    assert.deepEqual(host.connected, [A, B].toSorted())
  })

  it('searches for the address of a signer by its peer id, and stops once it is connected', async (t) => {
    const host = new FakeHost()
    host.online.set(getAddress(B), B)
    host.connect(A)
    host.onSearch = () => host.discover(B)
    const { clock } = startManager(t, { host, targetPeers: 1, requiredPeers: [B] })
    await clock.advance(600_000)
    assert.deepEqual(host.searchedKeys, [peerIdFromString(B).toMultihash().bytes])
    assert.deepEqual(host.connected, [A, B].toSorted())
  })

  it('backs off when a signer reports an invalid peer id', async (t) => {
    const { host, clock, logger } = startManager(t, {
      bootstrapAddresses: [],
      targetPeers: 1,
      requiredPeers: ['nonsense'],
    })
    host.connect(A)
    await clock.advance(600_000)
    assert.ok(host.searches <= 6, `${host.searches} searches`)
    assert.deepEqual(logger.at('error'), [])
  })

  it('keeps the address of a signer that is down, however many strangers connect', async (t) => {
    const savedPeers = createPeerStoreInMemory()
    savedPeers.save({ peerId: B, addresses: [getAddress(B)] })
    const { host, clock } = startManager(t, { savedPeers, requiredPeers: [B], isSignerPeer: (peerId) => peerId === B })
    await clock.advance(1_000)
    assert.ok(host.dials.includes(getAddress(B)))
    fillKnownPeers(host)
    assert.ok(savedPeers.load().some(({ peerId }) => peerId === B))
  })

  it("saves a signer's address when its first status arrives, although strangers have filled the list", async (t) => {
    const savedPeers = createPeerStoreInMemory()
    const signerPeers = new Set<string>()
    const isSignerPeer = (peerId: string): boolean => signerPeers.has(peerId)
    const { host, clock } = startManager(t, { savedPeers, targetPeers: 0, isSignerPeer })
    fillKnownPeers(host)
    host.connect(B)
    host.identify(B, getAddress(B))
    signerPeers.add(B)
    await clock.advance(1_000)
    assert.deepEqual(savedPeers.load().find(({ peerId }) => peerId === B)?.addresses, [getAddress(B)])
    assert.equal(savedPeers.load().length, MAX_KNOWN_PEERS)
  })

  it('dials a signer immediately on request, despite its backoff, and only once at a time', async (t) => {
    const { host, clock, manager } = startManager(t, { bootstrapAddresses: [], requiredPeers: [B] })
    host.discover(B)
    await clock.advance(600_000)
    const dialCount = host.dials.length
    host.online.set(getAddress(B), B)
    manager.dialNow(B)
    manager.dialNow(B)
    await clock.settle()
    manager.dialNow(B)
    await clock.settle()
    assert.deepEqual([host.connected, host.dials.length], [[B], dialCount + 1])
  })

  it('keeps dialing an unreachable signer forever', async (t) => {
    const { host, clock } = startManager(t, { requiredPeers: [B], isSignerPeer: (peerId) => peerId === B })
    host.connect(A)
    host.discover(B)
    await clock.advance(2 * MAX_DIAL_FAILURES * 60_000)
    host.online.set(getAddress(B), B)
    await clock.advance(61_000)
    assert.deepEqual(host.connected, [A, B].toSorted())
  })
})

describe('PeerManager: pacing', () => {
  it('starts two dials at a time, and more once they have stalled', async (t) => {
    const { host, clock } = startManager(t, { bootstrapAddresses: [] })
    host.isHanging = true
    host.discover(A, B, C)
    await clock.advance(500)
    assert.equal(host.dials.length, 2)
    await clock.advance(1_000)
    assert.equal(host.dials.length, 3)
  })

  it('runs one dial at a time and no search next to it while the node is busy, and catches up afterwards', async (t) => {
    let isBusy = true
    const { host, clock } = startManager(t, { bootstrapAddresses: [], isBusy: () => isBusy })
    host.isHanging = true
    host.connect(BOOT)
    host.discover(A, B, C)
    await clock.advance(DIAL_TIMEOUT_MS - 1)
    assert.deepEqual([host.dials.length, host.searches], [1, 0])
    isBusy = false
    await clock.advance(2_500)
    assert.equal(new Set(host.dials).size, 3)
    assert.ok(host.searches > 0)
  })

  it('connects to all peers even if the node is always busy and its bootstrap node is down', async (t) => {
    const { host, clock } = startManager(t, { isBusy: () => true })
    for (const id of [A, B, C]) host.online.set(getAddress(id), id)
    host.discover(A, B, C)
    await clock.advance(10_000)
    assert.deepEqual(host.connected, [A, B, C].toSorted())
  })
})

describe('PeerManager: with nobody left to dial', () => {
  it('wakes up only on the shared beat, and still redials a lost peer promptly', async (t) => {
    const host = new FakeHost()
    host.online.set(BOOTSTRAP, BOOT).set(getAddress(A), A)
    const getGoal = t.mock.fn(() => ({ targetPeers: 1, requiredPeers: [A] }))
    const { clock } = startManager(t, { host, getGoal })
    host.discover(A)
    await clock.advance(60_000)

    getGoal.mock.resetCalls()
    await clock.advance(60_000)
    assert.ok(getGoal.mock.callCount() <= 8, `${getGoal.mock.callCount()} calls`)

    host.disconnect(A)
    await clock.advance(1_250)
    assert.ok(host.connected.includes(A))
  })
})

describe('PeerManager: a failed dial', () => {
  it('is logged with the address', async (t) => {
    const { host, clock, logger } = startManager(t)
    host.discover(A)
    await clock.advance(5_000)
    assert.ok(JSON.stringify(logger.lines).includes(getAddress(A)))
  })
})
