import type { Components } from '../../lib/components.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { type BucketOptions, TokenBuckets } from '../../lib/token-bucket.ts'
import { WIRE_VERSION, readMessageNetwork, readMessageVersion } from './header.ts'
import type { PeerScores } from './peer-scores.ts'
import type { ShapeSettings } from './price-message.ts'
import { type NonCanonicalEncoding, type ValidationResult, wasDroppedUnvalidated } from './validation-result.ts'

const MAX_TRACKED_PEERS = 512
const MAX_LISTED_PEERS = 5
/** Anyone can create new peer ids, so warnings are rate-limited. Signers' peers have a separate bucket of the same size. */
const WARNING_RATE: BucketOptions = { capacity: 16, refillPerSecond: 1 / 60 }

/** What the log calls the messages from each source. A source is either a gossip topic or the sync protocol. */
const MESSAGE_NOUNS = { prices: 'prices', status: 'statuses', refusals: 'refusals', sync: 'sync messages' } as const

/** Anybody can connect and send such messages, so advice about this node comes with a caution unless the peer is a signer's. */
const UNKNOWN_PEER_CAUTION =
  'This peer is not known to be a signer, so change nothing on this node unless you know its operator'

type MessageSource = keyof typeof MESSAGE_NOUNS
export type TopicLabel = Exclude<MessageSource, 'sync'>

export interface PeerSummary {
  readonly peerId: string
  /** The name and version of the peer's software. */
  readonly agent?: string | undefined
  /** On the wall clock. */
  readonly connectedAtMs?: number
}

interface IncompatiblePeersComponents extends Pick<Components, 'clock' | 'logger'> {
  /** Returns the connected peers. */
  readonly peers: () => readonly PeerSummary[]
  readonly scores: Pick<PeerScores, 'isSignerPeer'>
}

interface Incompatibility {
  readonly source: MessageSource
  readonly code: string
  /** The offending message, if it is available. */
  readonly data?: Uint8Array | undefined
  readonly encoding?: NonCanonicalEncoding | undefined
}

interface Problem {
  readonly code: string
  /** Completes the phrase "peer X sends". */
  readonly description: string
  /** On the wall clock. */
  readonly atMs: number
}

interface PeerRecord {
  readonly loggedCodes: Set<string>
  readonly problems: Map<MessageSource, Problem>
}

/**
 * Tells the operator about peers whose messages this node rejects or can't read, which usually means that their settings or
 * software differ.
 *
 * It logs one warning per peer and validation code. It also lists the problem in {@link describeProblems} until the peer
 * disconnects or sends a valid message of the same kind.
 */
export class IncompatiblePeers {
  readonly #components: IncompatiblePeersComponents
  readonly #settings: ShapeSettings
  readonly #records = new RecentMap<string, PeerRecord>({ limit: MAX_TRACKED_PEERS })
  /** Keyed by whether the peer belongs to a signer. */
  readonly #warningBuckets = new TokenBuckets<boolean>({ ...WARNING_RATE, limit: 2 })
  #suppressedWarnings = 0

  constructor(components: IncompatiblePeersComponents, settings: ShapeSettings) {
    this.#components = components
    this.#settings = settings
  }

  /** Records a problem if the result points to one, and clears the peer's previous problem if the message was fine. */
  recordValidation(
    peerId: string,
    message: { readonly source: MessageSource; readonly data: Uint8Array; readonly verdict: ValidationResult },
  ): void {
    const { source, data, verdict } = message
    const hasOtherFormat = verdict.kind === 'ignore' && (verdict.code === 'version' || verdict.code === 'encoding')
    if (verdict.kind === 'reject' || hasOtherFormat) {
      this.recordProblem(peerId, { source, data, ...verdict })
    } else if (!wasDroppedUnvalidated(verdict)) {
      this.#records.get(peerId)?.problems.delete(source)
    }
  }

  recordProblem(peerId: string, incompatibility: Incompatibility): void {
    const { source, code } = incompatibility
    const description = `${MESSAGE_NOUNS[source]} ${describeIncompatibility(incompatibility, this.#settings)}`
    const problem = { code, description, atMs: this.#components.clock.now().wallMs }

    const record: PeerRecord = this.#records.get(peerId) ?? { loggedCodes: new Set(), problems: new Map() }
    record.problems.set(source, problem)
    this.#records.set(peerId, record)

    if (record.loggedCodes.has(code)) return
    const wasLogged = this.#warn(peerId, problem)
    if (wasLogged) record.loggedCodes.add(code)
  }

  /** Describes the problems of a few connected peers, in one sentence each. Signers' peers come first, then the most recent. */
  describeProblems(): readonly string[] {
    const { peers, scores } = this.#components
    const hasProblems = [...this.#records.values()].some(({ problems }) => problems.size > 0)
    if (!hasProblems) return []

    const entries: { peer: PeerSummary; problem: Problem; isSigner: boolean }[] = []
    for (const peer of peers()) {
      const problem = this.#findLatestProblem(peer)
      if (problem !== undefined) entries.push({ peer, problem, isSigner: scores.isSignerPeer(peer.peerId) })
    }

    const signersFirst = entries.toSorted((a, b) => {
      if (a.isSigner !== b.isSigner) return a.isSigner ? -1 : 1
      return b.problem.atMs - a.problem.atMs
    })
    return signersFirst.slice(0, MAX_LISTED_PEERS).map(({ peer, problem }) => `Peer ${this.#describe(peer, problem)}.`)
  }

  #describe(peer: PeerSummary, { description }: Problem): string {
    const text = `${formatPeer(peer)} sends ${description}`
    return this.#components.scores.isSignerPeer(peer.peerId) ? text : `${text}. ${UNKNOWN_PEER_CAUTION}`
  }

  #findLatestProblem({ peerId, connectedAtMs = 0 }: PeerSummary): Problem | undefined {
    const problems = [...(this.#records.get(peerId)?.problems.values() ?? [])]
    // A non-canonical encoding doesn't keep this node from reading the messages, so it can't explain missing prices.
    const relevant = problems.filter(({ code, atMs }) => code !== 'encoding' && atMs >= connectedAtMs)
    return relevant.toSorted((a, b) => b.atMs - a.atMs)[0]
  }

  /** Logs a warning, and returns false if the rate limit suppressed it. */
  #warn(peerId: string, problem: Problem): boolean {
    const { clock, logger, peers, scores } = this.#components
    const mayLog = this.#warningBuckets.take(scores.isSignerPeer(peerId), 1, clock.now().monoMs)
    if (!mayLog) {
      this.#suppressedWarnings += 1
      return false
    }

    const peer = peers().find((connected) => connected.peerId === peerId) ?? { peerId }
    let message = `peer ${this.#describe(peer, problem)}`
    if (this.#suppressedWarnings > 0) message += `; ${this.#suppressedWarnings} similar warnings were suppressed`
    logger.warn(message, { code: problem.code })
    this.#suppressedWarnings = 0
    return true
  }
}

/** Describes what is wrong with a peer's messages and how to fix it. The result follows a plural noun, such as "prices". */
function describeIncompatibility(incompatibility: Incompatibility, settings: ShapeSettings): string {
  const { code, data = new Uint8Array(), encoding } = incompatibility
  const { network, intervalMs, maximumSigners } = settings
  switch (code) {
    case 'version':
      return describeVersionMismatch(readMessageVersion(data))
    case 'encoding':
      return `in a non-canonical encoding (${encoding?.differences.join(', ')}): this node accepts them and forwards them re-encoded; update the software that produced them`
    case 'wrong-network':
      return `for ${describeRemoteNetwork(readMessageNetwork(data))}, but this node is in ${network}: set the same GP_NETWORK on both nodes`
    case 'bad-round':
      return `that this node rejects: their round does not match their timestamp at this node's round length of ${intervalMs / 1_000} s; set the same GP_FETCHPRICEINTERVAL on both nodes`
    case 'too-many-signatures':
      return `that this node rejects: they have more than ${maximumSigners} signatures; set the same GP_MAXIMUMSIGNERCOUNT on both nodes`
    default:
      return `that this node rejects: ${code}, see docs/protocol.md; update the peer's software, or report this to its developers`
  }
}

function describeVersionMismatch(version: number): string {
  const expected = `but this node reads version ${WIRE_VERSION}`
  if (version === 0) return `without a wire version, ${expected}: the peer's software must set the version field`
  const outdated = version > WIRE_VERSION ? 'this node' : 'the peer'
  return `of wire version ${version}, ${expected}: update ${outdated}`
}

/** The name comes from an untrusted peer, so it is included only if it is safe to print in logs and terminals. */
function describeRemoteNetwork(name: string): string {
  return /^[\w.-]{1,64}$/.test(name) ? `the network ${name}` : 'a different network'
}

/** The peer chooses its `agent`, which is quoted so that it can't pass for this node's own words. */
function formatPeer({ peerId, agent }: PeerSummary): string {
  return agent === undefined ? peerId : `${peerId} (${JSON.stringify(agent)})`
}
