import { getSourceDelayMs } from '../core/consensus/timing.ts'
import type { Clock } from '../lib/clock.ts'
import { formatCount, formatUtcTime } from '../lib/text.ts'
import { formatSource } from '../sources/exchanges.ts'
import { type ConstantsByRound, type NetworkConstants, getConstantsAtTime } from '../protocol/network.ts'
import type { MonitoredNode } from './monitored-node.ts'

/** After a start, connections may be missing for this time, and prices after that of a round, milliseconds. */
const GRACE_MS = 60_000
/** Shorter rounds are over before. After two of them, a price that is late by this may still arrive, milliseconds. */
const SHORT_GRACE_MS = 10_000
/** Turns to write, and the longest wait between two tries, are far shorter, milliseconds. */
const OLD_ROW_MS = 300_000

/** Why a node cannot do its work now. */
export interface ReadinessProblem {
  readonly code: 'peers' | 'mesh' | 'signers' | keyof ReturnType<typeof ownFaults>
  /** A change of it makes another fault. Measured values change all the time, and are only in the reason. */
  readonly about?: string | number
  readonly reason: string
}

export interface ReadinessOptions {
  readonly node: Pick<MonitoredNode, 'writer' | 'clockMonitor' | 'findReachProblem' | 'lastPriceAtMs'> & {
    readonly signer: Pick<MonitoredNode['signer'], 'getProblem'>
    readonly topics: { readonly prices: Pick<MonitoredNode['topics']['prices'], 'countPeers' | 'countMeshPeers'> }
  }
  /** Why this node's own disk cannot be written now; undefined when it can, as far as is known. */
  readonly getDiskProblem: () => string | undefined
  /** Why there are no signatures of this node now; undefined when there are, as far as is known. */
  readonly getSigningProblem: () => string | undefined
  /** Why the settings of this node allow no prices with these constants. */
  readonly getSourceProblem: (constants: NetworkConstants) => string | undefined
  readonly clock: Clock
  readonly constants: ConstantsByRound
}

/** Returns a function that checks whether a gossip node can do its work; it returns nothing when it can. */
export function createReadinessCheck(options: ReadinessOptions): () => readonly ReadinessProblem[] {
  const startedAtMs = options.clock.now().monoMs
  return () => [
    ...peerFaults(options, options.clock.now().monoMs - startedAtMs > GRACE_MS),
    ...Object.entries(ownFaults(options, startedAtMs)).flatMap(([code, reason]) =>
      reason ? [{ code: code as ReadinessProblem['code'], reason, ...(code === 'table' && { about: reason }) }] : [],
    ),
  ]
}

/** The reason for each code that has nothing to do with peers; false or undefined where nothing is wrong. */
function ownFaults(options: ReadinessOptions, startedAtMs: number) {
  const {
    node,
    getDiskProblem: diskFault,
    getSigningProblem: signingFault,
    getSourceProblem: sourceFault,
    clock,
    constants,
  } = options
  const { monoMs, wallMs } = clock.now()
  const lastPriceAtMs = node.lastPriceAtMs()
  const sincePriceMs = monoMs - (lastPriceAtMs ?? startedAtMs)
  const lastWallMs = lastPriceAtMs === undefined ? undefined : wallMs - sincePriceMs
  const current = getConstantsAtTime(constants, wallMs)
  const isPriceMissing = sincePriceMs > priceLimitMs(constants, lastWallMs) + getSourceDelayMs(current.source)
  const missing = `no price has been received from ${formatSource(current.source)} since ${formatUtcTime(wallMs - sincePriceMs)}`
  const signing = signingFault()
  const table = node.writer.getProblem()
  const oldestRowMs = node.writer.getOldestWaitMs() ?? 0
  return {
    price: sourceFault(current) ?? (isPriceMissing && missing),
    clock: node.clockMonitor.getProblem(),
    disk: diskFault(),
    signer: signing && `this node signs nothing: the remote signer ${signing}`,
    'shared-key': node.signer.getProblem(),
    table: table !== undefined && `the database table cannot be written: ${table}`,
    'waiting-row':
      oldestRowMs > OLD_ROW_MS &&
      `a price has been waiting to be written to the database since ${formatUtcTime(wallMs - oldestRowMs)}`,
  }
}

/** How long after a price the next one is missing. @param lastWallMs - when it came; undefined before the first one */
function priceLimitMs({ intervalMs }: ConstantsByRound, lastWallMs: number | undefined): number {
  const isFirst = lastWallMs === undefined
  if (intervalMs < GRACE_MS) return Math.max(2 * intervalMs + SHORT_GRACE_MS, isFirst ? GRACE_MS : 0)
  return GRACE_MS + (isFirst ? 0 : intervalMs - (lastWallMs % intervalMs))
}

function peerFaults({ node, clock, constants }: ReadinessOptions, isSettled: boolean): readonly ReadinessProblem[] {
  const { minimumSigners } = getConstantsAtTime(constants, clock.now().wallMs)
  const { prices } = node.topics
  const peers = prices.countPeers()
  const wanted = minimumSigners - 1
  const fault = node.findReachProblem()
  if (fault !== undefined && isSettled) {
    const reason = `a quorum requires ${formatCount(minimumSigners, 'signer')}, but ${fault.reason}`
    return [{ code: 'signers', about: fault.about, reason }]
  }
  // Until the first statuses arrive, nobody knows which peers are signers.
  if (fault !== undefined && peers < wanted) {
    const reason = `this node is connected to ${formatCount(peers, 'other node')}, but a quorum requires ${formatCount(wanted, 'other signer')}`
    return [{ code: 'peers', about: peers, reason }]
  }
  if (peers === 0 || prices.countMeshPeers() > 0) return []
  return [
    { code: 'mesh', reason: 'this node is not exchanging messages with any peer yet: its gossipsub mesh is empty' },
  ]
}
