import type { StatementSnapshot } from '../core/consensus/statement-state.ts'
import type { Components } from '../lib/components.ts'
import type { Counters, Gauges, GaugeReading } from '../lib/measurements.ts'
import type { Topic } from '../core/gossip/topics.ts'
import { type ConstantsByRound, type NetworkConstants, getConstantsAtTime } from '../protocol/network.ts'
import { REFUSAL_REASONS } from '../protocol/refusal.ts'
import { getRoundAt } from '../protocol/statement.ts'
import { VERSION } from '../version.ts'
import type { NodeView } from '../api/node-view.ts'
import type { ApiJson } from '../api/schemas/api-schemas.ts'
import type { MonitoredNode } from './monitored-node.ts'
import { isEdgeRefusal } from './refusal-descriptions.ts'
import { isReachableSigner } from './reachability.ts'

type Source = ApiJson<'Network'>['sources'][number]
type Topics = Readonly<Record<string, Pick<Topic, 'countPeers' | 'countMeshPeers'>>>

/** Measures what every node has. */
export function measureNode(gauges: Gauges, topics: Topics, view: NodeView): void {
  gauges.watch('gp_build_info', () => [{ value: 1, labels: { version: VERSION } }])
  gauges.watch('gp_ready', () => (view.getReadinessFailures().length === 0 ? 1 : 0))
  gauges.watch('gp_healthy', () => (view.describe().health.healthy ? 1 : 0))
  gauges.watch('gp_peers', () => view.getPeers().peers.length)
  const named = Object.entries(topics)
  gauges.watch('gp_topic_peers', () => named.map(([topic, each]) => ({ value: each.countPeers(), labels: { topic } })))
  gauges.watch('gp_mesh_peers', () =>
    named.map(([topic, each]) => ({ value: each.countMeshPeers(), labels: { topic } })),
  )
  gauges.watch('gp_nodes', () => {
    const byState = Map.groupBy(view.describe().nodes, ({ state }): string => state)
    return ['here', 'behind', 'gone'].map((state) => ({ value: byState.get(state)?.length ?? 0, labels: { state } }))
  })
  gauges.watch('gp_clock_offset_seconds', () => {
    const { clockOffsetMs } = view.describe()
    return clockOffsetMs === null ? undefined : clockOffsetMs / 1_000
  })
}

interface MetricsOptions extends Pick<Components, 'counters' | 'gauges' | 'histograms' | 'clock'> {
  readonly constants: ConstantsByRound
}

/** Measures what only gossip nodes have. */
export function measureGossipNode(
  node: Pick<MonitoredNode, 'engine' | 'writer'>,
  view: Pick<NodeView, 'describe' | 'getOverdueDays'>,
  { gauges, clock, constants }: MetricsOptions,
): void {
  const { signers, intervalMs } = constants
  gauges.watch('gp_interval_seconds', () => intervalMs / 1_000)
  gauges.watch('gp_minimum_signers', () => getConstantsAtTime(constants, clock.now().wallMs).minimumSigners)
  gauges.watch('gp_signers', () => (signers.open ? 0 : signers.getSizeAt(getRoundAt(clock.now().wallMs, intervalMs))))
  gauges.watch('gp_signer_info', () =>
    Array.from(new Set(signers.entries.map(({ address }) => address))).flatMap((signer) => {
      const name = constants.getSignerName(signer)
      return name === undefined ? [] : { value: 1, labels: { signer, name } }
    }),
  )
  gauges.watch('gp_reachable_signers', () => view.describe().nodes.filter(isReachableSigner).length)
  const watchPairs = (name: string, measure: (network: ApiJson<'Network'>, pair: string) => number): void =>
    gauges.watch(name, () => {
      const network = view.describe()
      const { pairs } = getConstantsAtTime(constants, clock.now().wallMs)
      return pairs.map((pair) => ({ value: measure(network, pair), labels: { pair } }))
    })
  watchPairs('gp_price_overdue', ({ health }, pair) =>
    Number(health.problems.some(({ code, pairs }) => code === 'overdue' && pairs.includes(pair))),
  )
  watchPairs('gp_signing_signers', ({ nodes, health }, pair) => {
    const inactive = new Set(health.notSigning.filter(({ pairs }) => pairs.includes(pair)).map(({ signer }) => signer))
    return nodes.filter((other) => isReachableSigner(other) && !inactive.has(other.signer)).length
  })
  gauges.watch('gp_statements', () =>
    Object.entries(node.engine.pool.countByPhase()).map(([phase, value]) => ({ value, labels: { phase } })),
  )
  const watchSources = (name: string, valueOf: (source: Source) => number | null): void =>
    gauges.watch(name, () =>
      view.describe().sources.flatMap((source): readonly GaugeReading[] => {
        const value = valueOf(source)
        return value === null ? [] : [{ value, labels: { source: source.name, pair: source.pair } }]
      }),
    )
  watchSources('gp_source_price', ({ price }) => (price === null ? null : Number(price)))
  watchSources('gp_source_price_timestamp_seconds', ({ time }) => (time === null ? null : Date.parse(time) / 1_000))
  watchSources('gp_source_left_out', ({ problem }) => (problem === null ? 0 : 1))
  gauges.watch('gp_missing_day_records', () => view.getOverdueDays().length)
  gauges.watch('gp_table_available', () => (node.writer.getProblem() === undefined ? 1 : 0))
  gauges.watch('gp_outbox_rows', () => node.writer.countWaiting())
  gauges.watch('gp_outbox_age_seconds', () => (node.writer.getOldestWaitMs() ?? 0) / 1_000)
}

/** Counts what becomes of statements. */
export function measureStatements(
  { events, own }: { readonly events: MonitoredNode['events']; readonly own: string },
  options: MetricsOptions,
): void {
  const { counters, gauges, histograms, clock, constants } = options
  const { signers, intervalMs } = constants
  const newestMs = new Map<string, number>()
  gauges.watch('gp_last_committed_timestamp_seconds', () =>
    Array.from(newestMs, ([pair, ms]) => ({ value: ms / 1_000, labels: { pair } })),
  )
  const notePrice = measurePairTimes(options, 'gp_last_price_timestamp_seconds')
  const noteQuorum = measurePairTimes(options, 'gp_last_quorum_timestamp_seconds')
  let started: NetworkConstants | undefined
  const startCounters = (): void => {
    const { wallMs } = clock.now()
    const current = getConstantsAtTime(constants, wallMs)
    if (current === started) return
    started = current
    startCountersAtZero(counters, current.pairs, signers.getSignersAt(getRoundAt(wallMs, intervalMs)))
  }
  startCounters()

  const countEnded = ({ statement, signatures, refusals, leftOut }: StatementSnapshot): void => {
    for (const address of signatures.keys()) counters.add('gp_signatures_total', { signer: address })
    if (leftOut !== undefined) return
    const { minimumSigners } = constants.at(statement.round)
    for (const address of signers.getSignersAt(statement.round)) {
      // Nodes without the range check can give a quorum to a proposal that this signer was right to leave out.
      const refusal = refusals.get(address)?.refusal
      const isExcused =
        signatures.size >= minimumSigners && refusal !== undefined && isEdgeRefusal(refusal, statement, constants)
      if (!signatures.has(address) && !isExcused) counters.add('gp_signatures_missing_total', { signer: address })
    }
  }
  events.subscribe((activity) => {
    if (activity.kind === 'observed') notePrice(activity.observation.pair)
    if (activity.kind === 'late-signature') counters.add('gp_late_signatures_total', { signer: activity.signer })
    if (activity.kind !== 'engine') return
    startCounters()
    for (const effect of activity.effects) {
      if (effect.kind === 'refused' && effect.refusal.signer !== own) {
        const { signer, refusal } = effect.refusal
        counters.add('gp_refusals_received_total', { signer, reason: refusal.reason })
      }
      if (effect.kind !== 'moved') continue
      const { to, held, heldForMs } = effect
      const { pair, observedAt } = held.statement
      if (to === 'quorum') {
        noteQuorum(pair)
        if (heldForMs !== undefined) histograms.observe('gp_quorum_seconds', heldForMs / 1_000, { pair })
      }
      if (to === 'committed') newestMs.set(pair, Math.max(observedAt, newestMs.get(pair) ?? 0))
      if (to === 'committed' || to === 'expired') countEnded(held)
    }
  })
}

/**
 * Measures when something last happened to each pair of the current round; before that, since when the pair is known here.
 *
 * @param name - of the gauge, in seconds since the Unix epoch
 * @returns takes note that it has happened to a pair
 */
function measurePairTimes({ gauges, clock, constants }: MetricsOptions, name: string): (pair: string) => void {
  const seconds = new Map<string, number>()
  const note = (pair: string): void => void seconds.set(pair, clock.now().wallMs / 1_000)
  // A pair that was removed is not measured any more: nobody is to be alerted.
  const currentPairs = (): readonly string[] => {
    const { pairs } = getConstantsAtTime(constants, clock.now().wallMs)
    for (const pair of pairs) if (!seconds.has(pair)) note(pair)
    return pairs
  }
  currentPairs()
  gauges.watch(name, () => currentPairs().map((pair) => ({ value: seconds.get(pair) ?? 0, labels: { pair } })))
  return note
}

/** A counter that appears with its first event shows no increase by it: known labels start at 0. */
function startCountersAtZero(counters: Counters, pairs: readonly string[], signers: readonly string[]): void {
  const start = (name: string, label: string, values: readonly string[]): void => {
    for (const value of values) counters.add(name, { [label]: value }, 0)
  }
  start('gp_statements_proposed_total', 'pair', pairs)
  start('gp_statements_co_signed_total', 'pair', pairs)
  start('gp_rounds_missed_total', 'pair', pairs)
  start('gp_statements_moved_total', 'to', ['quorum', 'closed', 'committed', 'disputed', 'parked', 'expired'])
  start('gp_signatures_total', 'signer', signers)
  start('gp_signatures_missing_total', 'signer', signers)
  start('gp_late_signatures_total', 'signer', signers)
  start('gp_refusals_total', 'code', REFUSAL_REASONS)
  start('gp_rows_total', 'outcome', ['written', 'present', 'slot-taken', 'refused'])
  start('gp_commit_conflicts_total', 'outcome', ['present', 'slot-taken'])
}
