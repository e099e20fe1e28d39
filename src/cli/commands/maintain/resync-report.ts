import { MERGE_A_BACKUP } from '../../../lib/manual-links.ts'
import { groupIntoRanges } from '../../../lib/ranges.ts'
import { formatCount, formatList } from '../../../lib/text.ts'
import type { PeerResult, ResyncReport } from '../../../node/resync.ts'
import { EXIT_CODES } from '../../../node/runtime/stop-signals.ts'
import { getSkippedRowsAdvice } from '../../../p2p/sync/history-sync.ts'
import { type DayNumber, formatDayRange } from '../../../protocol/days/day-record.ts'
import { CommandError } from '../../errors.ts'
import { formatJsonLine, printLines } from '../../output/terminal.ts'

const MAX_LISTED_PERIODS = 10

interface ReportOptions {
  readonly json: boolean
  /** Whether the user has asked for a period, with `--from`. */
  readonly hasStartDate: boolean
}

/**
 * Prints the result of `gossip-price resync`, and sets the exit code.
 *
 * @throws {CommandError} if no node provided its complete history
 */
export function printResyncReport(report: ResyncReport, { json, hasStartDate }: ReportOptions): void {
  const { problems, notes } = sortResyncFindings(report, { hasStartDate })
  if (json) process.stdout.write(formatJsonLine(toResyncJson(report, problems)))
  for (const message of [...problems, ...notes]) process.stderr.write(`gossip-price: ${message}\n`)
  if (problems.length > 0) process.exitCode = EXIT_CODES.failed

  // Compute the summary even with --json, because `summarizeResync` throws if no node provided its history.
  const summary = summarizeResync(report)
  if (!json) printLines([summary])
}

/**
 * Sorts the findings into problems, which fail the command, and notes. Days that no peer serves are only a problem if the user has asked
 * for them, because scripts repeat the command until it succeeds, and peers may have deleted old days on purpose.
 */
export function sortResyncFindings(
  report: ResyncReport,
  { hasStartDate }: Pick<ReportOptions, 'hasStartDate'>,
): Record<'problems' | 'notes', readonly string[]> {
  const problems = listResyncProblems(report)
  if (report.incompleteDays.length === 0) return { problems, notes: [] }

  const hasAllServedRows = problems.length === 0 && [...report.peers.values()].some(isFullyCopied)
  const cause = hasAllServedRows
    ? ". No connected node serves them, so repeating this command won't help. Unless they were deleted on purpose, check GP_HISTORY " +
      `on the other nodes, or ${MERGE_A_BACKUP}`
    : ''
  const message = `the database is still missing rows of ${formatIncompleteDays(report)}${cause}`
  return hasStartDate ? { problems: [...problems, message], notes: [] } : { problems, notes: [message] }
}

function formatIncompleteDays({ incompleteDays, network }: ResyncReport): string {
  const periods = groupIntoRanges(incompleteDays)
  const names = periods.map(({ first, last }) => formatDayRange(first as DayNumber, last as DayNumber, network))
  return `${formatCount(incompleteDays.length, 'signed day')} (${formatList(names, MAX_LISTED_PERIODS)})`
}

/** Lists the reasons why the database may be missing rows that a peer has. */
export function listResyncProblems({ peers, hasVersions }: ResyncReport): readonly string[] {
  const problems: string[] = []
  for (const [peerId, { outcome, reason }] of peers) {
    if (outcome === 'lied') {
      problems.push(`peer ${peerId} sent an invalid response (${reason}) and was not queried again`)
    }
    if (reason === 'postponed') {
      problems.push(
        `peer ${peerId} has rows of signed days that lack today's quorum: start the node, which copies them once it reaches enough signers`,
      )
    } else if (outcome === 'stopped') {
      problems.push(`syncing with peer ${peerId} stopped (${reason}): run the command again`)
    }
  }

  // `leftOut` counts the statements (signed prices) that we skipped because they have no quorum. Different peers are likely to
  // send the same statements, so we report the largest count rather than the sum.
  const skippedCount = Math.max(0, ...Array.from(peers.values(), (peer) => peer.leftOut))
  if (skippedCount > 0) {
    problems.push(
      `${formatCount(skippedCount, 'statement')} had no quorum of the signers that this node knows: ${getSkippedRowsAdvice(hasVersions)}`,
    )
  }

  const rejectedCount = sumOverPeers(peers, (peer) => peer.rejected)
  if (rejectedCount > 0) {
    problems.push(`${formatCount(rejectedCount, 'row')} could not be written: the database rejects them`)
  }
  return problems
}

/**
 * Describes what was restored.
 *
 * @throws {CommandError} if no node provided its complete history
 */
export function summarizeResync({ peers, history }: ResyncReport): string {
  const results = [...peers.values()]
  const copiedCount = results.filter(isFullyCopied).length
  if (copiedCount === 0) throw new CommandError(explainMissingHistory(results))

  const size = `${formatCount(history.rows, 'row')} in ${formatCount(history.days, 'day')}`
  const state = `the history has ${size}, including all rows served by ${formatCount(copiedCount, 'other node')}`
  const sourceCount = results.filter((peer) => countRestoredRows(peer) > 0).length
  if (sourceCount === 0) return `no rows were restored: ${state}`

  const restoredCount = sumOverPeers(peers, countRestoredRows)
  return `restored ${formatCount(restoredCount, 'row')} from ${formatCount(sourceCount, 'node')}; ${state}`
}

/** Converts the report into the output of `--json`. */
export function toResyncJson(
  { peers, history }: ResyncReport,
  problems: readonly string[],
): Readonly<Record<string, unknown>> {
  return {
    rows: sumOverPeers(peers, countRestoredRows),
    disputed: sumOverPeers(peers, (peer) => peer.disputed),
    history,
    peers: Array.from(peers, ([peerId, peer]) => ({
      peer: peerId,
      outcome: peer.outcome,
      ...(peer.reason !== undefined && { reason: peer.reason }),
      rows: countRestoredRows(peer),
      leftOut: peer.leftOut,
      refused: peer.rejected,
    })),
    // Scripts read the list of problems under this field name.
    troubles: problems,
  }
}

function explainMissingHistory(results: readonly PeerResult[]): string {
  const outcomes = new Set(results.map(({ outcome }) => outcome))
  if (outcomes.size === 0) return 'no node could be reached: check GP_BOOTSTRAPADDR, and that another node is running'
  if (outcomes.has('lied') || outcomes.has('stopped')) return 'no node sent its whole history'
  if (outcomes.has('shared')) {
    // `shared` means that the peer writes to the same database as this node, so it has nothing that we are missing.
    return `all connected nodes use this same database: running nodes restore lost rows of the last 14 days by themselves. For older rows, ${MERGE_A_BACKUP}`
  }
  return 'no connected node serves its history: check GP_HISTORY on those nodes'
}

/** The outcome is `same` if the peer had nothing new, and `complete` if its other rows have been downloaded. */
function isFullyCopied({ outcome }: PeerResult): boolean {
  return outcome === 'same' || outcome === 'complete'
}

function countRestoredRows({ written, disputed }: PeerResult): number {
  return written + disputed
}

function sumOverPeers(peers: ResyncReport['peers'], getCount: (peer: PeerResult) => number): number {
  let total = 0
  for (const peer of peers.values()) total += getCount(peer)
  return total
}
