import type { PoolView } from '../../../core/consensus/statement-pool.ts'
import { getSourceDelayMs } from '../../../core/consensus/timing.ts'
import type { SourcePrice } from '../../../core/sources/medians.ts'
import { formatSource } from '../../../core/sources/exchanges.ts'
import type { Clock } from '../../../lib/clock.ts'
import type { CodeWithSeverity } from '../../../lib/problem-definitions.ts'
import { formatCount, formatUtcTime } from '../../../lib/text.ts'
import { toChecksumAddress } from '../../../protocol/address.ts'
import { type SettingsByRound, type NetworkSettings, getSettingsAtTime } from '../../../protocol/network.ts'
import { getRoundAt } from '../../../protocol/statement.ts'
import type { MonitoredNode } from '../monitored-node.ts'
import type { Finding } from './problems.ts'

/** How long a node may take to connect after startup, and to receive a price after the start of a round. */
const GRACE_MS = 60_000
/** If rounds are shorter than {@link GRACE_MS}, a price counts as missing after two rounds plus this margin. */
const SHORT_ROUND_MARGIN_MS = 10_000
/** A row that has waited this long is a problem. Waiting for a turn to write, or for a retry, takes much less time. */
const MAX_ROW_WAIT_MS = 300_000
/** With a short quiet period, a row can be due before a healthy signer has sent its network versions. */
const MAX_ROW_HOLD_MS = 10_000

/** A reason why a node can't do its work right now. */
export interface ReadinessProblem extends Finding {
  readonly code: CodeWithSeverity<'not-ready'>
}

export interface ReadinessOptions {
  readonly node: Pick<
    MonitoredNode,
    'writer' | 'clockMonitor' | 'findReachProblem' | 'hasEarlyQuorum' | 'lastPriceAtMs' | 'hasReachedDatabase'
  > & {
    readonly signer: Pick<MonitoredNode['signer'], 'getProblem'>
    readonly topics: { readonly prices: Pick<MonitoredNode['topics']['prices'], 'countPeers' | 'countMeshPeers'> }
  }
  /** Explains why the data directory is not writable, if it is known not to be. */
  readonly getDiskProblem: () => string | undefined
  /** Explains why the remote signer is failing, if it is known to be. The result follows the words "the remote signer". */
  readonly getSigningProblem: () => string | undefined
  /** Explains why this node's configuration can't provide prices for these network settings, if it can't. */
  readonly getSourceProblem: (settings: NetworkSettings) => string | undefined
  /** Returns the latest result from each exchange. */
  readonly sources: () => readonly SourcePrice[]
  /** Whether the price source returned a price when it was tested at startup. */
  readonly hasSourceProbeSucceeded: () => boolean
  readonly clock: Clock
  readonly settings: SettingsByRound
}

/** Returns a function that lists everything that keeps a gossip node from doing its work. An empty list means it is ready. */
export function createReadinessCheck(options: ReadinessOptions): () => readonly ReadinessProblem[] {
  const startedAtMs = options.clock.now().monoMs
  return () => [...listPeerProblems(options, startedAtMs), ...listLocalProblems(options, startedAtMs)]
}

/**
 * Explains why a node is not signing, although it may be ready. A ready node with a new data directory sits out the current
 * round, for example, so restarting another signer at that time can cost the quorum.
 */
export function findSigningDelay(
  node: Pick<MonitoredNode, 'hasProposed'> & {
    readonly signer: Pick<MonitoredNode['signer'], 'address' | 'completeFromMs'>
  },
  { clock, settings }: Pick<ReadinessOptions, 'clock' | 'settings'>,
): string | undefined {
  const { address, completeFromMs } = node.signer
  const { signers, intervalMs } = settings
  const round = getRoundAt(clock.now().wallMs, intervalMs)
  if (!signers.allows(address, round)) {
    return `this node's key ${toChecksumAddress(address)} is not a signer in the current round: check the key, and GP_SIGNERS or the list of members`
  }

  const firstCompleteRound = Math.ceil(completeFromMs / intervalMs)
  if (round < firstCompleteRound) {
    const startTime = formatUtcTime(firstCompleteRound * intervalMs)
    return `GP_DATADIR contains no complete signing history for this key: signing starts with the round at ${startTime}`
  }
  return node.hasProposed()
    ? undefined
    : 'this node has not signed a price since it started: if this continues, check its log'
}

/**
 * Whether the other signers have reached a quorum in a round after this node's last price. If they haven't, and this node's source is
 * failing, then the source is down for everybody.
 */
export function isNetworkSigningWithoutNode(
  node: Pick<MonitoredNode, 'lastPriceAtMs'> & { readonly engine: { readonly pool: Pick<PoolView, 'getPending'> } },
  { clock, settings }: Pick<ReadinessOptions, 'clock' | 'settings'>,
): boolean {
  const now = clock.now()
  const priceAgeMs = now.monoMs - (node.lastPriceAtMs() ?? Number.NEGATIVE_INFINITY)
  const lastPriceRound = Math.floor((now.wallMs - priceAgeMs) / settings.intervalMs)
  return node.engine.pool
    .getPending(now)
    .some(({ phase, statement }) => phase !== 'collecting' && statement.round > lastPriceRound)
}

function listPeerProblems(options: ReadinessOptions, startedAtMs: number): readonly ReadinessProblem[] {
  const { node, clock, settings } = options
  const { monoMs, wallMs } = clock.now()
  const { minimumSigners } = getSettingsAtTime(settings, wallMs)
  const { prices: topic } = node.topics
  const peerCount = topic.countPeers()

  const reachProblem = node.findReachProblem()
  if (reachProblem !== undefined) {
    const isStartupOver = monoMs - startedAtMs > GRACE_MS
    const requirement = `a quorum requires ${formatCount(minimumSigners, 'signer')}`
    if (reachProblem.isIsolated === true) {
      // `isolated` only adds the cause. Monitors that look for `peers` or `signers` must find them in this case too.
      const reason = `${requirement}, but no other node is connected`
      return [
        { code: isStartupOver ? 'signers' : 'peers', reason },
        { code: 'isolated', reason: reachProblem.reason },
      ]
    }
    if (isStartupOver) {
      return [{ code: 'signers', about: reachProblem.about, reason: `${requirement}, but ${reachProblem.reason}` }]
    }

    // The first statuses may still be on their way.
    const requiredPeers = minimumSigners - 1
    if (peerCount < requiredPeers || !node.hasEarlyQuorum()) {
      if (reachProblem.hasUnlistedKeys === true) {
        return [{ code: 'peers', about: reachProblem.about, reason: `${requirement}, but ${reachProblem.reason}` }]
      }
      // The message has no count of peers, because that of the topic omits bootstrap nodes and new connections.
      const reason = `this node is still looking for the ${formatCount(requiredPeers, 'other signer')} that a quorum requires`
      return [{ code: 'peers', reason }]
    }
  }

  if (peerCount > 0 && topic.countMeshPeers() === 0) {
    const reason = 'this node is not exchanging messages with any peer yet: its gossipsub mesh is empty'
    return [{ code: 'mesh', reason }]
  }
  return []
}

/** Lists the problems that have nothing to do with peers. */
function listLocalProblems(options: ReadinessOptions, startedAtMs: number): readonly ReadinessProblem[] {
  const { node, clock, getDiskProblem, getSigningProblem } = options
  const problems: ReadinessProblem[] = []
  const addIfPresent = (code: ReadinessProblem['code'], reason: string | undefined): void => {
    if (reason) problems.push({ code, reason })
  }

  const priceProblem = findPriceProblem(options, startedAtMs)
  if (priceProblem !== undefined) problems.push(priceProblem)
  addIfPresent('clock', node.clockMonitor.getProblem())
  addIfPresent('disk', getDiskProblem())

  const signingProblem = getSigningProblem()
  if (signingProblem) {
    problems.push({ code: 'signer', reason: `this node cannot sign: the remote signer ${signingProblem}` })
  }
  addIfPresent('shared-key', node.signer.getProblem())

  const tableProblem = node.writer.getProblem()
  if (tableProblem !== undefined) {
    const reason = `the database table cannot be written: ${tableProblem}`
    problems.push({ code: 'table', reason, about: reason })
  } else if (!node.hasReachedDatabase()) {
    const reason = node.writer.hasStarted
      ? 'this node has not reached its database yet'
      : 'this node is waiting for a peer to report any changes of the network, and uses its database only after that'
    problems.push({ code: 'starting', reason })
  }

  const oldestWaitMs = node.writer.getOldestWaitMs() ?? 0
  const hold = node.writer.describeHold()
  if (hold !== undefined && oldestWaitMs > MAX_ROW_HOLD_MS) {
    problems.push({ code: 'waiting-row', reason: `prices are signed but not written, because ${hold}` })
  } else if (oldestWaitMs > MAX_ROW_WAIT_MS) {
    const since = formatUtcTime(clock.now().wallMs - oldestWaitMs)
    const reason = `a price has been waiting to be written to the database since ${since}`
    problems.push({ code: 'waiting-row', reason })
  }
  return problems
}

function findPriceProblem(options: ReadinessOptions, startedAtMs: number): ReadinessProblem | undefined {
  const { node, clock, settings, getSourceProblem } = options
  const { monoMs, wallMs } = clock.now()
  const current = getSettingsAtTime(settings, wallMs)
  const sourceProblem = getSourceProblem(current)
  if (sourceProblem !== undefined) return { code: 'price', reason: sourceProblem }

  const lastPriceAtMs = node.lastPriceAtMs()
  const waitedMs = monoMs - (lastPriceAtMs ?? startedAtMs)
  const waitingSinceMs = wallMs - waitedMs
  const lastPriceWallMs = lastPriceAtMs === undefined ? undefined : waitingSinceMs
  const maxWaitMs = getMaxPriceWaitMs(settings, lastPriceWallMs) + getSourceDelayMs(current.source)
  const isOverdue = waitedMs > maxWaitMs
  const hasResponded = lastPriceAtMs !== undefined || options.hasSourceProbeSucceeded()
  if (hasResponded && !isOverdue) return undefined

  const noPrice = `no price has been received from ${formatSource(current.source)}`
  const failure = options.sources().find(({ problem }) => problem !== undefined)?.problem
  if (failure === undefined && !isOverdue) return { code: 'starting', reason: `${noPrice} yet` }

  const cause = failure === undefined ? '' : `: ${failure}`
  return { code: 'price', reason: `${noPrice} since ${formatUtcTime(waitingSinceMs)}${cause}` }
}

/**
 * Returns how long a node may wait for its next price before that price counts as missing.
 *
 * @param lastPriceWallMs - when the previous price arrived, or undefined if the node is waiting for its first one
 */
function getMaxPriceWaitMs({ intervalMs }: SettingsByRound, lastPriceWallMs: number | undefined): number {
  if (intervalMs < GRACE_MS) {
    const maxWaitMs = 2 * intervalMs + SHORT_ROUND_MARGIN_MS
    return lastPriceWallMs === undefined ? Math.max(maxWaitMs, GRACE_MS) : maxWaitMs
  }

  if (lastPriceWallMs === undefined) return GRACE_MS
  const untilNextRoundMs = intervalMs - (lastPriceWallMs % intervalMs)
  return untilNextRoundMs + GRACE_MS
}
