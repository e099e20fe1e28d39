// Formats the output of `npm run simulate`.

import { createColors } from 'picocolors'
import { ALL_INVARIANTS } from '../checks/violation.ts'
import type { RunSummary } from '../run-summary.ts'
import { formatCommand } from './options.ts'

const LABEL_WIDTH = 9

export interface ReportOptions {
  readonly useColor: boolean
}

/** Formats the combined statistics of one or more successful runs. */
export function formatReport(runs: readonly RunSummary[], { useColor }: ReportOptions): string {
  type Selector = (run: RunSummary) => number
  const sum = (select: Selector): number => runs.reduce((subtotal, run) => subtotal + select(run), 0)
  const formatTotal = (select: Selector): string => sum(select).toLocaleString('en')
  const formatCounter = (name: keyof RunSummary['counters']): string => formatTotal((run) => run.counters[name])
  const rowCount = sum((run) => run.counters.rows)
  const formatPerRow = (select: Selector): string => formatRatio(sum(select), rowCount)

  const linesByLabel = {
    rows:
      `${formatCounter('rows')} committed out of ${formatCounter('quorums')} statements with a quorum, ` +
      `${formatCounter('disputes')} lost their slot to another statement`,
    range:
      `checked for ${formatCounter('checkedSignatures')} signatures; the narrower range of the proposals in ` +
      `${formatCounter('coveredRounds')} of ${formatCounter('pricedRounds')} rounds with a price`,
    closed: `${formatTotal((run) => run.closedRounds)} incomplete rounds were final before their deadline`,
    messages:
      `${formatTotal((run) => run.messages)}, ${formatPerRow((run) => run.messages)} per row; ` +
      `${formatPerRow((run) => run.bytes)} bytes per row; ${formatTotal((run) => run.syncRequests)} sync requests`,
    SQL: `${formatPerRow((run) => run.queryCounts.writes)} write and ${formatPerRow((run) => run.queryCounts.reads)} read statements per row`,
    faults:
      `${formatTotal((run) => run.restarts)} restarts, ${formatCounter('refusals')} refusals, ` +
      `${formatCounter('equivocations')} equivocations detected, ${formatCounter('honestDisconnects')} honest peers disconnected`,
    days: `${formatTotal((run) => run.signedDays.days)}, ${formatTotal((run) => run.signedDays.unsignedDays)} of them without a signed record`,
    time: `${(sum((run) => run.elapsedMs) / 1_000).toFixed(1)} s for ${formatTotal((run) => run.events)} events`,
  }

  const { bold } = createColors(useColor)
  return Object.entries(linesByLabel)
    .map(([label, line]) => `${bold(label.padEnd(LABEL_WIDTH))} ${line}\n`)
    .join('')
}

/** Formats a run's parameters on one line. */
export function formatScenario(run: RunSummary): string {
  const { seed, nodes, rounds } = run.options
  const parts = [
    `${nodes} nodes`,
    `${rounds} rounds of ${run.intervalMs / 1_000} s`,
    `quorum ${run.minimumSigners}`,
    `at most ${run.maximumSigners} signatures`,
    `quiet period ${run.quietPeriodMs / 1_000} s`,
    `${run.pairCount} pairs`,
    run.tables === 'shared' ? 'one shared database' : 'one database per node',
    `${run.dishonest} dishonest`,
  ]
  if (run.isDisputable && run.dishonest > 0) parts.push('enough to dispute slots')
  return `seed ${seed}: ${parts.join(', ')}`
}

/** Formats a run's violation, along with the command that reproduces it. */
export function formatViolation(run: RunSummary, { useColor }: ReportOptions): string {
  const { violation } = run
  if (violation === undefined) return ''

  const { red, bold } = createColors(useColor)
  const { invariant, message, cause } = violation
  const lines = [red(`violation of ${invariant}: ${ALL_INVARIANTS[invariant]}`), formatScenario(run), message]
  if (cause !== undefined) lines.push(cause)
  lines.push(`reproduce ${bold(formatCommand(run.options))}`, '          (add --trace to print every event)')
  return `${lines.join('\n')}\n`
}

function formatRatio(amount: number, divisor: number): string {
  if (divisor === 0) return '–'
  const ratio = amount / divisor
  return ratio.toFixed(ratio < 10 ? 2 : 0)
}
