import type { Command } from 'commander'
import { requireConfig } from '../../../config/config.ts'
import { readEnvironment } from '../../../config/environment.ts'
import { systemClock } from '../../../lib/clock.ts'
import { noopMetrics } from '../../../lib/measurements.ts'
import { parseTime } from '../../../lib/time.ts'
import { formatCount } from '../../../lib/text.ts'
import { EXIT_CODES, watchForStop } from '../../../node/stop-signals.ts'
import { type PeerResult, type ResyncReport, resync } from '../../../node/resync.ts'
import type { HistoryProgress } from '../../../p2p/sync/history-sync.ts'
import { CommandError, formatError, getExitCode } from '../../errors.ts'
import { createParser } from '../../options/flags.ts'
import { createProgressBar } from '../../output/progress-bar.ts'
import { createCommandLogger } from '../../runtime.ts'
import { type JsonFlag, formatJsonLine, printLines } from '../../output/terminal.ts'

/** Connections are closed within this time after Ctrl-C, milliseconds. */
const STOP_DEADLINE_MS = 10_000

interface ResyncFlags extends JsonFlag {
  /** Milliseconds since the Unix epoch, the beginning of a UTC day. */
  readonly from?: number
}

export const HELP = `
Use this after losing a database or restoring it from an old backup. Stop the node first, and run the command with the node's GP_*
variables. (A running node catches up by itself, as far back as GP_HISTORY.)

Every downloaded row is verified: its id, its signatures, and that it has a quorum of the signers of its round. Existing rows are
not changed. You can stop the command at any time, and the next run continues where it left off.

Examples:
  gossip-price resync
  gossip-price resync --from 2026-01-01

Exit codes:
  0   The history now matches that of all connected nodes.
  1   It may be incomplete: no node serves a history, a node sent invalid responses or did not finish, statements were skipped, or the command was interrupted.
  78  The configuration is invalid.`

/** `gossip-price resync`: restores committed history from other nodes. */
export function register(command: Command): void {
  command
    .option(
      '--from <date>',
      'the first day to restore, for example 2025-01-31 (default: as far back as GP_HISTORY)',
      parseDay,
    )
    .option('--json', 'print the result as JSON')
    .action(resyncHistory)
}

const parseDay = createParser('a day, as 2025-01-31', (text) =>
  text.length === 10 && text >= '1970' ? parseTime(text) : undefined,
)

/** Restores history, prints the result, and ends the process. */
async function resyncHistory(flags: ResyncFlags): Promise<void> {
  const config = requireConfig(readEnvironment())
  if (flags.from !== undefined && flags.from > systemClock.now().wallMs)
    throw new CommandError('--from is in the future')
  const { stderr } = process
  const logger = createCommandLogger(config.logLevel === 'debug' ? 'debug' : 'warn')
  const request = watchForStop(
    // The message about a stop is written below.
    { clock: systemClock, logger: { ...logger, info: () => undefined } },
    { deadlineMs: STOP_DEADLINE_MS },
  )

  let bar = createProgressBar(stderr, { lines: true })
  const rows = { before: 0, ofPeer: 0 }
  const writeStep = (text: string): void => {
    bar.clear()
    bar = createProgressBar(stderr, { lines: true })
    stderr.write(stderr.isTTY ? `… ${text}` : `${text}\n`)
  }
  try {
    writeStep('looking for other nodes')
    const report = await resync(
      { ...noopMetrics, clock: systemClock, random: Math.random, logger, onFatal: request.fail },
      config,
      {
        historyMs: flags.from === undefined ? config.historyMs : systemClock.now().wallMs - flags.from,
        signal: request.signal,
        onPeer(peerId, { done, all }) {
          rows.before += rows.ofPeer
          rows.ofPeer = 0
          writeStep(`asking ${peerId} (${done + 1} of ${all})`)
        },
        onProgress(progress) {
          rows.ofPeer = progress.rows
          bar.update(progress.fraction, (elapsedMs) => progressText(progress, elapsedMs))
        },
      },
    )
    bar.clear()
    printReport(report, flags)
  } catch (error) {
    bar.clear()
    const count = (rows.before + rows.ofPeer).toLocaleString('en')
    const wasAsked = error === request.signal.reason && (await request.reason).kind === 'asked'
    const failure = wasAsked ? new CommandError(`stopped after ${count} rows; run it again to continue`) : error
    stderr.write(formatError(failure, { stack: config.logLevel === 'debug' }))
    process.exitCode = getExitCode(error)
  }
  await logger.flush()
  process.exit()
}

function progressText({ rows, days, daysDone }: HistoryProgress, elapsedMs: number): string {
  const rate = Math.round((1_000 * rows) / Math.max(1, elapsedMs))
  const day = `day ${Math.min(daysDone + 1, days)} of ${days}`
  return `${rows.toLocaleString('en')} rows, ${rate.toLocaleString('en')} rows/s, ${day}`
}

function printReport(report: ResyncReport, { json }: ResyncFlags): void {
  const problems = listResyncProblems(report)
  if (json === true) process.stdout.write(formatJsonLine(toResyncJson(report)))
  for (const problem of problems) process.stderr.write(`gossip-price: ${problem}\n`)
  if (problems.length > 0) process.exitCode = EXIT_CODES.failed
  const sentence = summarizeResync(report)
  if (json !== true) printLines([sentence])
}

/** What is wrong with the result, a sentence each; the history agrees with that of all peers when there is nothing. */
export function listResyncProblems({ peers }: ResyncReport): readonly string[] {
  const problems = Array.from(peers).flatMap(([peerId, { outcome, reason }]) => {
    if (outcome === 'lied') return [`peer ${peerId} gave a false response (${reason}) and got no further requests`]
    return outcome === 'stopped' ? [`synchronising with peer ${peerId} stopped (${reason}): run it again`] : []
  })
  const leftOut = Math.max(0, ...Array.from(peers.values(), (peer) => peer.leftOut))
  if (leftOut > 0) {
    const advice = 'add those of earlier rounds to GP_SIGNERS, as ADDRESS@FROM-TO'
    problems.push(`${formatCount(leftOut, 'statement')} had no quorum of the signers that this node knows: ${advice}`)
  }
  const refused = sum(peers, (peer) => peer.refused)
  if (refused > 0) problems.push(`${formatCount(refused, 'row')} could not be written: the database rejects them`)
  return problems
}

/** What was done, in a sentence. @throws {CommandError} when no node served its history */
export function summarizeResync({ peers, history }: ResyncReport): string {
  const results = [...peers.values()]
  const agreeing = results.filter(({ outcome }) => outcome === 'same' || outcome === 'complete').length
  if (agreeing === 0) throw new CommandError(whyNoHistory(new Set(results.map(({ outcome }) => outcome))))
  const has = `the history has ${formatCount(history.rows, 'row')} in ${formatCount(history.days, 'day')}, the same as ${formatCount(agreeing, 'other node')}`
  const sources = results.filter((peer) => rowsOf(peer) > 0)
  if (sources.length === 0) return `no rows were missing: ${has}`
  return `restored ${formatCount(sum(peers, rowsOf), 'row')} from ${formatCount(sources.length, 'node')}; ${has}`
}

/** The same for programs. */
export function toResyncJson(report: ResyncReport): Readonly<Record<string, unknown>> {
  const { peers, history } = report
  return {
    rows: sum(peers, rowsOf),
    disputed: sum(peers, (peer) => peer.disputed),
    history,
    peers: Array.from(peers, ([peerId, peer]) => ({
      peer: peerId,
      outcome: peer.outcome,
      ...(peer.reason === undefined ? {} : { reason: peer.reason }),
      rows: rowsOf(peer),
      leftOut: peer.leftOut,
      refused: peer.refused,
    })),
    troubles: listResyncProblems(report),
  }
}

function whyNoHistory(outcomes: ReadonlySet<PeerResult['outcome']>): string {
  if (outcomes.size === 0) return 'no node could be reached: check GP_BOOTSTRAPADDR, and whether one is running'
  if (outcomes.has('lied') || outcomes.has('stopped')) return 'no node sent its whole history'
  return outcomes.has('shared')
    ? 'all connected nodes use this same database: running nodes write lost rows of the last 14 days again by themselves, and earlier ones have to come from a backup'
    : 'no connected node serves its history: check GP_HISTORY there'
}

function rowsOf({ written, disputed }: PeerResult): number {
  return written + disputed
}

function sum(peers: ResyncReport['peers'], countOf: (peer: PeerResult) => number): number {
  return Array.from(peers.values()).reduce((total, peer) => total + countOf(peer), 0)
}
