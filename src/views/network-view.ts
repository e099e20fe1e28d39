import type { NodeEvent, NodeView } from '../api/node-view.ts'
import { timeText } from '../api/price-json.ts'
import type { ApiJson } from '../api/schemas.ts'
import type { DayLedger } from '../days/day-ledger.ts'
import type { OverdueDay } from '../days/overdue-days.ts'
import type { Components } from '../lib/components.ts'
import { Emitter } from '../lib/emitter.ts'
import { asSentence } from '../lib/text.ts'
import { TokenBucket } from '../lib/token-bucket.ts'
import type { NodeDirectory } from '../p2p/notices/node-directory.ts'
import type { PeerList } from '../p2p/connected-peers.ts'
import type { Address } from '../protocol/address.ts'
import type { SignedDay } from '../protocol/days/day-record.ts'
import { type ConstantsByRound, agreedConstants, constantsAt, isSimulatedNetwork } from '../protocol/network.ts'
import { decimal } from '../protocol/price.ts'
import { type SignerSet, formatSigner } from '../protocol/signer-set.ts'
import type { AgreedConstants } from '../protocol/status.ts'
import { constantsDigest } from '../protocol/typed-data.ts'
import { defaultPairFirst } from '../protocol/members/network-version.ts'
import type { VersionChain } from '../protocol/members/version-chain.ts'
import { isBootstrapAgent } from '../version.ts'
import type { ReadinessFault } from '../monitoring/readiness.ts'
import type { SeenNodes } from './seen-nodes.ts'

/** What changes without an event is checked this often, milliseconds. */
const CHECK_MS = 5_000

/**
 * Events about peers and nodes outside the signer set: so many at once, and so many a second. Anybody can create any number
 * of them, and they would replace all others in what is kept for API clients.
 */
const UNKNOWN_PEERS = { capacity: 100, refillPerSecond: 1 }

export interface NetworkViewOptions extends Pick<Components, 'clock' | 'logger'> {
  readonly directory: Pick<NodeDirectory, 'signerOf'>
  readonly peerList: PeerList
  readonly seen: Pick<SeenNodes, 'noteConnection'>
  readonly constants: ConstantsByRound
  /** The signer of this node; none on a bootstrap node, which has no key. */
  readonly own?: Address
  /** Whether peers need the network key. */
  readonly isPrivate: boolean
  /** None if the network is configured by variables. */
  readonly versions: () => VersionChain
  /** @default none: the node signs no days */
  readonly days?: Pick<DayLedger, 'signedDays' | 'overdue'> | undefined
  /** Certificates of further time-stamp authorities, in base64. @default none */
  readonly stampRoots?: readonly string[] | undefined
  /** Why the node does not work now. @default nothing prevents it: a bootstrap node waits for nobody */
  readonly readinessFaults?: (() => readonly ReadinessFault[]) | undefined
}

/** What differs between gossip nodes and bootstrap nodes. */
export type OwnPart = Pick<
  ApiJson<'Network'>,
  'role' | 'nodes' | 'outage' | 'nextPrice' | 'clockOffsetMs' | 'requests' | 'sources'
>

/** What every node shows through its API: peers, other nodes, and events about them. */
export abstract class NetworkView implements Pick<NodeView, 'network' | 'intervalMs' | 'describe' | 'peers'> {
  readonly network: string
  readonly intervalMs: number
  readonly #options: NetworkViewOptions
  readonly #events: Emitter<NodeEvent>
  readonly #unknownPeers: TokenBucket
  #faults: string | undefined
  #states: ReadonlyMap<string, ApiJson<'Node'>['state']> = new Map()
  #cancelCheck: (() => void) | undefined
  #unwatchPeers: (() => void) | undefined

  constructor(options: NetworkViewOptions) {
    this.#options = options
    this.network = options.constants.network
    this.intervalMs = options.constants.intervalMs
    this.#events = new Emitter(options.logger)
    this.#unknownPeers = new TokenBucket(UNKNOWN_PEERS, options.clock.now().monoMs)
  }

  protected abstract ownPart(): OwnPart

  /** Called every {@link CHECK_MS}. */
  protected onCheck(): void {}

  versions(): VersionChain {
    return this.#options.versions()
  }

  signedDays(): readonly SignedDay[] {
    return this.#options.days?.signedDays() ?? []
  }

  overdueDays(): readonly OverdueDay[] {
    return this.#options.days?.overdue() ?? []
  }

  /** Idempotent, as {@link stop} is. */
  start(): void {
    if (this.#cancelCheck !== undefined) return
    const { peerList, seen } = this.#options
    this.#unwatchPeers = peerList.watch((peerId, up) => {
      seen.noteConnection(peerId, up)
      this.publish({ kind: 'peer', data: { peerId, up } })
    })
    this.#check()
  }

  stop(): void {
    this.#cancelCheck?.()
    this.#unwatchPeers?.()
  }

  readiness(): readonly string[] {
    return healthJson(this.#readinessFaults()).sentences
  }

  describe(): ApiJson<'Network'> {
    const { constants, own: self = null, isPrivate, clock } = this.#options
    const { signers } = constants
    const own = this.ownPart()
    const isUnknown = own.role === 'bootstrap' && signers.open
    const agreed = isUnknown ? undefined : agreedConstants(constantsAt(constants, clock.now().wallMs))
    const versions = this.versions()
    const newest = versions.at(-1)
    return {
      network: this.network,
      simulated: isSimulatedNetwork(this.network),
      private: isPrivate,
      pin: newest?.id ?? (agreed === undefined ? null : constantsDigest(agreed)),
      client: newest === undefined ? clientOptions(signers, agreed) : { pin: newest.id },
      self,
      constants: agreed === undefined ? null : constantsJson(agreed, versions[0]),
      signers: signers.open ? null : signers.entries.map(formatSigner),
      ...versionJson(newest),
      health: healthJson(this.#readinessFaults()),
      ...own,
      stampRoots: this.#options.stampRoots ?? [],
      links: linksOf(own.nodes, this.peers()),
    }
  }

  peers(): ApiJson<'Peers'> {
    const { directory, peerList } = this.#options
    return {
      peerId: peerList.peerId,
      addresses: peerList.addresses(),
      peers: peerList.peers().map((peer) => {
        const { peerId, agent, addresses, connectedAtMs, direction, connection } = peer
        return {
          peerId,
          signer: directory.signerOf(peerId) ?? null,
          agent: agent ?? null,
          bootstrap: isBootstrapAgent(agent),
          addresses,
          connectedSince: timeText(connectedAtMs),
          direction,
          connection,
        }
      }),
    }
  }

  subscribe(listener: (event: NodeEvent) => void): () => void {
    return this.#events.subscribe(listener)
  }

  publish(event: NodeEvent): void {
    const { directory, clock } = this.#options
    const isUnknown =
      (event.kind === 'peer' && directory.signerOf(event.data.peerId) === undefined) ||
      (event.kind === 'node' && !event.data.listed)
    if (isUnknown && !this.#unknownPeers.take(1, clock.now().monoMs)) return
    this.#events.emit(event)
  }

  #check(): void {
    const { clock, logger } = this.#options
    this.#cancelCheck = clock.after(CHECK_MS, () => this.#check())
    try {
      this.onCheck()
      this.#publishChanges()
    } catch (error) {
      logger.error('the state of the node was not checked: please report this', { error })
    }
  }

  #publishChanges(): void {
    const found = this.#readinessFaults()
    const faults = JSON.stringify(found.map(({ code, about }) => [code, about]))
    if (faults !== this.#faults) this.publish({ kind: 'health', data: healthJson(found) })
    this.#faults = faults
    const { nodes } = this.ownPart()
    for (const node of nodes) {
      const before = this.#states.get(node.signer)
      if (before !== undefined && before !== node.state) this.publish({ kind: 'node', data: node })
    }
    this.#states = new Map(nodes.map(({ signer, state }) => [signer, state]))
  }

  #readinessFaults(): readonly ReadinessFault[] {
    return this.#options.readinessFaults?.() ?? []
  }
}

function healthJson(faults: readonly ReadinessFault[]): ApiJson<'Health'> {
  const sentences = faults.map(({ reason }) => asSentence(reason))
  return { ready: faults.length === 0, sentences, codes: faults.map(({ code }) => code) }
}

/** @param first - version of the network */
function constantsJson(
  { network: _network, maxDeviation, pairs, ...constants }: AgreedConstants,
  first: VersionChain[number] | undefined,
): ApiJson<'Network'>['constants'] {
  const ordered = defaultPairFirst(pairs, first?.version)
  return { ...constants, pairs: ordered, maxDeviationPercent: decimal(maxDeviation, 7) }
}

/** What clients of a network without signed versions need. */
function clientOptions(signers: SignerSet, agreed: AgreedConstants | undefined): ApiJson<'Network'>['client'] {
  if (signers.open || agreed === undefined) return null
  const { network, minimumSigners: minimum, intervalMs } = agreed
  return { network, signers: signers.entries.map(formatSigner), minimum, intervalMs }
}

/** The newest version, and what it calls its members, by address. */
function versionJson(newest: VersionChain[number] | undefined): Pick<ApiJson<'Network'>, 'version' | 'names'> {
  if (newest === undefined) return { version: null, names: {} }
  const { number, firstRound, members } = newest.version
  const names = members.flatMap(({ signer, name }) => (name === '' ? [] : [[signer, name]]))
  return { version: { id: newest.id, number, firstRound }, names: Object.fromEntries(names) }
}

/** The connections of this node, and those that other nodes report. */
function linksOf(nodes: readonly ApiJson<'Node'>[], own: ApiJson<'Peers'>): ApiJson<'Network'>['links'] {
  const others = nodes.filter(({ peerId, state }) => peerId !== own.peerId && state !== 'gone')
  return [
    ...own.peers.map(({ peerId }) => ({ from: own.peerId, to: peerId })),
    ...others.flatMap(({ peerId, peers }) => (peers ?? []).map((to) => ({ from: peerId, to }))),
  ]
}
