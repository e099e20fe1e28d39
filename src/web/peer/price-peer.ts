import { webSockets } from '@libp2p/websockets'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { Engine, type EngineEvent } from '../../core/consensus/engine.ts'
import type { PriceRow } from '../../core/consensus/price-rows.ts'
import { createEngineRules } from '../../core/consensus/statement-state.ts'
import { createTimeSlice } from '../../lib/async.ts'
import { systemClock as clock } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'
import { noopMetrics } from '../../lib/measurements.ts'
import type { ConnectedPeer } from '../../p2p/connected-peers.ts'
import { createTopic } from '../../p2p/gossip-topic.ts'
import { createHost } from '../../p2p/host.ts'
import { Inbox } from '../../core/gossip/inbox.ts'
import type { PeerAddresses, SavedPeers } from '../../p2p/known-peers.ts'
import { PeerManager } from '../../p2p/peer-manager.ts'
import { PeerScores } from '../../core/gossip/peer-scores.ts'
import { createPriceValidator } from '../../core/gossip/price-validator.ts'
import { SignatureVerifier, TimeBudget } from '../../core/gossip/signature-verifier.ts'
import { HistorySync } from '../../p2p/sync/history-sync.ts'
import { PeerSync } from '../../p2p/sync/peer-sync.ts'
import { createRequestStreams } from '../../p2p/sync/request-streams.ts'
import { getTopicNames } from '../../core/gossip/topics.ts'
import { getTrafficLimits } from '../../core/gossip/traffic-limits.ts'
import { createRelayTransport } from '../../p2p/transports.ts'
import { MEMBERS_PROTOCOL, encodeMembersMessage, decodeUnverifiedVersions } from '../../members/members-message.ts'
import { getConstantsAtTime } from '../../protocol/network.ts'
import { nobleSecp256k1 as curve } from '../../protocol/noble-secp256k1.ts'
import { BROWSER_AGENT } from '../../version.ts'
import type { PriceStore } from './price-store.ts'
import type { TrustedNetwork } from './trusted-network.ts'

/** Nodes to be connected to beside that of the page, so that one of them can disappear. */
const TARGET_PEERS = 3
const SYNC_INTERVAL_MS = 60_000
/** Time for verifying history, which a phone has less of. */
const HISTORY_TIME = { burstMs: 200, share: 0.3 }

const STORED = 'gossip-price-peers'
/** Nodes that the page can return to when its own is gone. */
const LIMIT = 64

function load(): readonly PeerAddresses[] {
  return JSON.parse(localStorage.getItem(STORED) ?? '[]') as readonly PeerAddresses[]
}

function change(peerId: string, added: readonly PeerAddresses[]): void {
  const others = load().filter((peer) => peer.peerId !== peerId)
  localStorage.setItem(STORED, JSON.stringify([...added, ...others].slice(0, LIMIT)))
}

/** The nodes that this browser was connected to. */
const peersInBrowser: SavedPeers = {
  load,
  save: (peer) => change(peer.peerId, [peer]),
  delete: (peerId) => change(peerId, []),
}

interface PricePeerOptions {
  readonly network: TrustedNetwork
  readonly store: PriceStore
  /** The multiaddr of the node that serves the page. */
  readonly address: string
  /** 32 bytes; undefined in a network that everybody can join. */
  readonly networkKey: Uint8Array | undefined
  /** How far back prices are fetched, milliseconds. */
  readonly historyMs: number
  /** Called when peers have connected or disconnected. */
  readonly onPeers: (peers: readonly ConnectedPeer[]) => void
  /** Called when the network has new versions. */
  readonly onVersions: () => void
}

/**
 * Joins the network, collects quorums and writes them to the store, for as long as the page is open. It does with prices
 * what a node does, but for signing.
 */
export async function startPricePeer(options: PricePeerOptions): Promise<void> {
  const { network, store, onPeers } = options
  const { constants } = network
  const { counters } = noopMetrics
  const components = { clock, counters, logger, random: Math.random }

  const scores = new PeerScores(
    {
      ...components,
      getPeerSigners: () => [],
      wasSignerPeer: () => false,
      connectedPeers: () => [],
      hangUp: (peerId) => host.services.connectedPeers.disconnect(peerId),
    },
    () => getTrafficLimits(getConstantsAtTime(constants, clock.now().wallMs)),
  )
  const name = getTopicNames(constants.network).prices
  const host = await createHost(components, {
    privateKey: await generateKeyPair('Ed25519'),
    listen: [],
    agentVersion: BROWSER_AGENT,
    networkKey: options.networkKey,
    access: scores,
    gossipsub: { topics: [name] },
    clientTransports: [webSockets(), createRelayTransport()],
  })
  const { connectedPeers } = host.services
  const showPeers = (): void => onPeers(connectedPeers.peers())
  connectedPeers.watch(showPeers)
  host.addEventListener('peer:identify', showPeers)

  const engine = new Engine(createEngineRules(constants))
  let cancelTick: (() => void) | undefined
  const handle = (event: EngineEvent): void => {
    for (const effect of engine.handle(event, clock.now())) {
      // What has a quorum is shown at once, and written again when it has grown.
      if (effect.kind === 'keep') void store.write([effect.row])
      if (effect.kind === 'commit') void commit(effect.row)
    }
    const delayMs = engine.getNextTickDelayMs(clock.now())
    cancelTick?.()
    cancelTick = delayMs === undefined ? undefined : clock.after(delayMs, () => handle({ kind: 'tick' }))
  }
  const commit = async (row: PriceRow): Promise<void> => {
    for (const [id, outcome] of await store.write([row])) handle({ kind: 'outcome', id, outcome })
  }

  const yieldToEventLoop = createTimeSlice(clock, () => clock.sleep(0))
  const verifier = new SignatureVerifier({ curve, yieldToEventLoop })
  const inbox = new Inbox(
    { ...components, scores, incompatiblePeers: { recordValidation: () => undefined } },
    {
      topic: createTopic({ ...components, host }, name),
      label: 'prices',
      validator: createPriceValidator(
        {
          clock,
          verifier,
          pool: engine.pool,
          getPeerSigners: () => [],
          deliver(attestations) {
            for (const attestation of attestations) handle({ kind: 'received', attestation, reemit: false })
          },
        },
        constants,
      ),
    },
  )

  const budget = new TimeBudget({ clock }, HISTORY_TIME)
  const history = { ...components, constants, verifier, budget, history: store, table: store }
  const sync = new PeerSync(
    {
      ...components,
      constants,
      streams: createRequestStreams({ ...components, host }),
      penalize: (peerId, fault) => scores.penalize(peerId, fault),
      pending: engine.pool,
      receive: (data, peerId) => inbox.receive(data, peerId),
      isBanned: (peerId) => scores.isBanned(peerId),
      // In an open network anybody can create a false history.
      history: constants.signers.open ? undefined : new HistorySync(history, options.historyMs),
    },
    { intervalMs: SYNC_INTERVAL_MS },
  )

  // Nodes send changes of the members. Relays only serve peers with a protocol of this network, such as this one.
  createRequestStreams({ ...components, host }, MEMBERS_PROTOCOL).serve(async (message) => {
    if (network.update(decodeUnverifiedVersions(message, constants.network))) options.onVersions()
    const newest = network.newestVersionId ?? null
    const pending = { changes: [], approvals: [], proposed: [] }
    return encodeMembersMessage({ network: constants.network, newest, versions: [], pending, requests: [] })
  })

  inbox.start()
  sync.start()
  new PeerManager(
    { ...components, host, savedPeers: peersInBrowser },
    { bootstrapAddresses: [options.address], getGoal: () => ({ targetPeers: TARGET_PEERS, requiredPeers: [] }) },
  ).start()
}

/** Only what is to be reported is of interest in a page. */
const logger: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: (message, { error } = {}) => reportError(new Error(message, { cause: error })),
  child: () => logger,
}
