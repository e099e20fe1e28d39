import type { Components } from '../../lib/components.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { type BucketOptions, TokenBuckets } from '../../lib/token-bucket.ts'
import type { PeerScores } from './peer-scores.ts'
import type { ShapeRules } from './price-message.ts'
import { type NonCanonicalEncoding, type ValidationResult, wasDroppedUnvalidated } from './validation-result.ts'
import { WIRE_VERSION, readMessageNetwork, readMessageVersion } from './header.ts'

/** Peers whose problems are remembered. */
const MAX_TRACKED_PEERS = 512
/** Peers that are listed at a time. */
const MAX_LISTED_PEERS = 5
/** New peer ids are free and must not fill the log. Peers of signers have as many warnings of their own. */
const WARNINGS: BucketOptions = { capacity: 16, refillPerSecond: 1 / 60 }

/** What peers send: messages of a topic, by its label, or sync requests and responses. */
const CONTENT = { prices: 'prices', status: 'statuses', refusals: 'refusals', sync: 'questions or answers' } as const
type Source = keyof typeof CONTENT
export type TopicLabel = Exclude<Source, 'sync'>

/** What is known of a connected peer. */
export interface PeerSummary {
  readonly peerId: string
  /** Name and version of its software. */
  readonly agent?: string | undefined
  /** Milliseconds since the Unix epoch. */
  readonly connectedAtMs?: number
}

interface IncompatiblePeersComponents extends Pick<Components, 'clock' | 'logger'> {
  readonly peers: () => readonly PeerSummary[]
  readonly scores: Pick<PeerScores, 'isSignerPeer'>
}

interface Incompatibility {
  readonly source: Source
  readonly code: string
  /** The bytes of the message, where they are at hand. */
  readonly data?: Uint8Array | undefined
  readonly encoding?: NonCanonicalEncoding | undefined
}

interface Problem {
  readonly code: string
  readonly text: string
  /** Wall clock. */
  readonly atMs: number
}

/**
 * The peers whose messages this node cannot read or rejects. For each peer and code there is one warning in the log, and
 * a sentence for explanations until the peer disconnects or sends a valid message from the same source.
 */
export class IncompatiblePeers {
  readonly #components: IncompatiblePeersComponents
  readonly #rules: ShapeRules
  readonly #records = new RecentMap<
    string,
    { readonly loggedCodes: Set<string>; readonly problems: Map<Source, Problem> }
  >({ limit: MAX_TRACKED_PEERS })
  /** By whether a peer is that of a signer. */
  readonly #warnings = new TokenBuckets<boolean>({ ...WARNINGS, limit: 2 })
  #suppressed = 0

  constructor(components: IncompatiblePeersComponents, rules: ShapeRules) {
    this.#components = components
    this.#rules = rules
  }

  /** Records the result of a validation. */
  recordValidation(
    peerId: string,
    message: { readonly source: Source; readonly data: Uint8Array; readonly verdict: ValidationResult },
  ): void {
    const { source, data, verdict } = message
    // Those that this node cannot read, or only just.
    const isUnusual = verdict.kind === 'ignore' && (verdict.code === 'version' || verdict.code === 'encoding')
    if (verdict.kind === 'reject' || isUnusual) {
      this.recordProblem(peerId, { source, data, ...verdict })
    } else if (!wasDroppedUnvalidated(verdict)) {
      this.#records.get(peerId)?.problems.delete(source)
    }
  }

  /** Records a fault of a peer. */
  recordProblem(peerId: string, fault: Incompatibility): void {
    const { source, code } = fault
    const record = this.#records.get(peerId) ?? { loggedCodes: new Set(), problems: new Map<Source, Problem>() }
    const text = `${CONTENT[source]} ${describe(fault, this.#rules)}`
    record.problems.set(source, { code, text, atMs: this.#components.clock.now().wallMs })
    this.#records.set(peerId, record)
    if (!record.loggedCodes.has(code) && this.#warn(peerId, { code, text })) record.loggedCodes.add(code)
  }

  /** A sentence for each connected peer with a problem: peers of signers first, then the latest, five at most. */
  describeProblems(): readonly string[] {
    const { peers, scores } = this.#components
    if ([...this.#records.values()].every(({ problems }) => problems.size === 0)) return []
    return peers()
      .flatMap((peer) => {
        const [latest] = [...(this.#records.get(peer.peerId)?.problems.values() ?? [])]
          // Messages in an unusual encoding are read.
          .filter(({ code, atMs }) => code !== 'encoding' && atMs >= (peer.connectedAtMs ?? 0))
          .toSorted((a, b) => b.atMs - a.atMs)
        return latest === undefined ? [] : [{ peer, ...latest, rank: scores.isSignerPeer(peer.peerId) ? 0 : 1 }]
      })
      .toSorted((a, b) => a.rank - b.rank || b.atMs - a.atMs)
      .slice(0, MAX_LISTED_PEERS)
      .map(({ peer, text }) => `Peer ${nameOf(peer)} sends ${text}.`)
  }

  #warn(peerId: string, { code, text }: Pick<Problem, 'code' | 'text'>): boolean {
    const { clock, logger, peers, scores } = this.#components
    if (!this.#warnings.take(scores.isSignerPeer(peerId), 1, clock.now().monoMs)) {
      this.#suppressed += 1
      return false
    }
    const peer = peers().find((each) => each.peerId === peerId) ?? { peerId }
    const more = this.#suppressed === 0 ? '' : `; ${this.#suppressed} more messages of other peers are not listed here`
    logger.warn(`peer ${nameOf(peer)} sends ${text}${more}`, { code })
    this.#suppressed = 0
    return true
  }
}

/** What is wrong with the messages of a peer, and what to do about it. */
function describe({ code, data = new Uint8Array(), encoding }: Incompatibility, rules: ShapeRules): string {
  const { network, intervalMs, maximumSigners } = rules
  switch (code) {
    case 'version':
      return versionPhrase(readMessageVersion(data))
    case 'encoding':
      return `encoded with ${encoding?.differences.join(', ')}, for which older nodes ban it: this node reads them and sends them on in the usual encoding; update the software that wrote them`
    case 'wrong-network':
      return `of the network ${networkPhrase(readMessageNetwork(data))}, and this is ${network}: set the same GP_NETWORK on both`
    case 'bad-round':
      return `that this node rejects: the round does not follow from the time with rounds of ${intervalMs / 1_000} s, as here; set the same GP_FETCHPRICEINTERVAL on both`
    case 'too-many-signatures':
      return `that this node rejects: they have more than ${maximumSigners} signatures; set the same GP_MAXIMUMSIGNERCOUNT on both`
    default:
      return `that this node rejects: ${code}, see docs/protocol.md; update the software there, or report this to its developers`
  }
}

function versionPhrase(version: number): string {
  if (version === 0)
    return `without a wire version, and this node reads version ${WIRE_VERSION}: the software there must name the version`
  const outdated = version > WIRE_VERSION ? 'this node' : 'the node there'
  return `of wire version ${version}, and this node reads version ${WIRE_VERSION}: update ${outdated}`
}

/** Text of an unknown peer, for logs and terminals. */
function networkPhrase(name: string): string {
  return /^[\w.-]{1,64}$/.test(name) ? name : 'of another name'
}

function nameOf({ peerId, agent }: PeerSummary): string {
  return agent === undefined ? peerId : `${peerId} (${agent})`
}
