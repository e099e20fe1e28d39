import { mkdirSync, openSync, statSync, truncateSync, writeSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { Writable } from 'node:stream'
import type { Environment } from '../../../config/variables.ts'
import { systemClock as clock } from '../../../lib/clock.ts'
import { quoteForShell } from '../../../lib/files.ts'
import type { LogLevel } from '../../../lib/logger.ts'
import { escapeUnprintable } from '../../../lib/text.ts'
import { type FormatOptions, PREFIX_COLORS, formatLine, parseRecord } from '../../../monitoring/log-format.ts'
import { createLogger } from '../../../monitoring/logger.ts'
import type { StopRequest } from '../../../node/stop-signals.ts'
import { PACKAGE_DIRECTORY } from '../../../version.ts'
import { type ClusterOptions, DEFAULT_CLUSTER_DIR, getNodeNames } from '../../../cluster/cluster-plan.ts'
import { type Cluster, CLUSTER_STOP_TIMEOUT_MS, startCluster } from '../../../cluster/cluster.ts'
import { openLiveScreen } from '../../output/live-screen.ts'
import { NodeApi } from '../../connect/node-api.ts'
import { LiveOverview, OVERVIEW_REFRESH_MS } from '../monitor/status.ts'
import { runUntilStopped } from '../../runtime.ts'
import { type Layout, type Paint, wrapToWidth } from '../../output/terminal.ts'

/** How long a warning is shown. */
const WARNING_MS = 60_000
/** Lines of the log that explain why a cluster ended. */
const SHOWN_LINES = 12
/** A larger log file is emptied when a cluster starts. */
const LARGEST_LOG_BYTES = 50_000_000
/** New users should not have to wait longer than this for a second price. */
const LONG_INTERVAL_MS = 60_000
const NOTICE_LINES = 2

/** What the terminal shows of a cluster. */
export interface ClusterState {
  /** Signing nodes; undefined until Postgres runs. */
  readonly startedNodes?: number
  /** Undefined while it starts. */
  readonly cluster?: Cluster
  /** A recent warning or error. */
  readonly warning?: string | undefined
  readonly isStopping?: boolean
}

/** Runs a cluster until it is stopped: a terminal shows its state, and a file gets its log. */
export async function runClusterOnScreen(options: ClusterOptions, env: Environment, level: LogLevel): Promise<void> {
  const logFile = join(options.dataDir, 'cluster.log')
  const write = openLogFile(logFile)
  let lastLines: readonly string[] = []
  let state: ClusterState = {}
  let overview: LiveOverview | undefined
  const linesOf = (layout: Layout): readonly string[] => [
    ...formatClusterScreen(state, { ...layout, options, logFile }),
    '',
    ...(overview?.render(layout, { silence: 'The first node does not answer: the log says why' }) ?? []),
  ]
  const screen = openLiveScreen({ clock, output: process.stdout, process, render: linesOf })
  screen.signal.addEventListener('abort', () => update({ isStopping: true }))

  function update(change: ClusterState): void {
    state = { ...state, ...change }
    screen.draw()
  }

  const usualWarnings = new Set<string>()
  let warnedAtMs = 0
  function onLine(name: string, line: string): void {
    const text = formatLine(line, { colour: false, prefix: getLogPrefix(name, options) })
    write(`${text}\n`)
    lastLines = [...lastLines, text].slice(-SHOWN_LINES)
    const record = parseRecord(line)
    if (record?.level !== 'warn' && record?.level !== 'error') return
    // Warnings that are usual at each start are not shown when a node restarts, either.
    if (state.cluster === undefined) usualWarnings.add(record.msg)
    if (usualWarnings.has(record.msg)) return
    warnedAtMs = clock.now().monoMs
    update({ warning: text })
  }

  function onProgress(startedNodes: number): void {
    if (state.isStopping === true) throw new Error('the start was interrupted')
    update({ startedNodes })
  }

  async function showOverview(url: string): Promise<void> {
    overview = new LiveOverview(new NodeApi(url))
    const refresh = async (): Promise<void> => {
      await overview?.update(screen.signal)
      if (clock.now().monoMs - warnedAtMs > WARNING_MS) update({ warning: undefined })
    }
    await refresh()
    screen.draw()
    await screen.refreshEvery(OVERVIEW_REFRESH_MS, refresh)
  }

  function explain(): void {
    screen.close()
    if (lastLines.length > 0) process.stderr.write(`${lastLines.join('\n')}\n\nThe whole log is in ${logFile}\n`)
  }

  const stream = new Writable({
    write(line: Buffer, _encoding, done) {
      onLine('cluster', line.toString().trimEnd())
      done()
    },
  })
  const logger = createLogger({ stream, clock }, { level, format: 'json' })

  async function start({ fail: onFatal, reason }: StopRequest): Promise<Pick<Cluster, 'stop'>> {
    const components = { clock, logger, onLine, onProgress, onFatal }
    const cluster = await startCluster(components, options, env).catch((error: unknown) => {
      if (state.isStopping !== true) explain()
      throw error
    })
    update({ cluster })
    if (cluster.dashboardUrl !== undefined) void showOverview(cluster.dashboardUrl)
    return {
      async stop() {
        await cluster.stop()
        screen.close()
        const why = await reason
        if (why.kind === 'asked') process.stdout.write(`Stopped. The log is in ${logFile}\n`)
        else {
          explain()
          process.stderr.write(`gossip-price: ${why.error.message}\n`)
        }
      },
    }
  }
  await runUntilStopped(logger, start, CLUSTER_STOP_TIMEOUT_MS)
}

/** Opens a log file for appending, and returns a function that writes to it. Lines that cannot be written are lost. */
function openLogFile(path: string): (text: string) => void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) > LARGEST_LOG_BYTES) truncateSync(path)
  const file = openSync(path, 'a', 0o600)
  return (text) => {
    try {
      writeSync(file, text)
    } catch {
      // The cluster goes on without its log.
    }
  }
}

/** The name of a process before its lines, with a colour for each node. */
export function getLogPrefix(name: string, { nodes }: ClusterOptions): FormatOptions['prefix'] {
  const colour = PREFIX_COLORS[getNodeNames(nodes).indexOf(name) % PREFIX_COLORS.length] ?? 'white'
  return { text: name.padEnd('bootstrap'.length), colour }
}

/** The screen of `npm start`: its progress, and then addresses and commands, above the overview of the network. */
export function formatClusterScreen(
  { startedNodes, cluster, warning, isStopping = false }: ClusterState,
  { options, logFile, paint, width }: Layout & { readonly options: ClusterOptions; readonly logFile: string },
): readonly string[] {
  const notices = [cluster?.sourceWarning, isStopping ? 'Stopping the nodes, and then Postgres' : warning]
  const step = (name: string, isDone: boolean, text: string): string =>
    `   ${isDone ? paint.green('✓') : ' '} ${name.padEnd(13)}${text}`.trimEnd()
  const steps = [
    step('Postgres', startedNodes !== undefined, startedNodes === undefined ? 'starting' : ''),
    step('nodes', startedNodes === options.nodes, `${startedNodes ?? 0} of ${options.nodes}`),
  ]
  const content =
    cluster === undefined
      ? [` ${paint.bold('Starting a network on this machine')}`, '', ...steps, '']
      : [
          `   dashboard  ${paint.bold(cluster.dashboardUrl ?? '')}`,
          `   database   ${commandOf('psql', options)}`,
          formatTiming(cluster),
        ]
  const isSlow = cluster !== undefined && cluster.constants.intervalMs > LONG_INTERVAL_MS
  const flags = cluster?.isSimulated === true ? ' --simulate' : ''
  return [
    ...content,
    `   log        ${quoteForShell(logFile)}`,
    '   stop       Ctrl-C',
    ...(isSlow ? [paint.dim(`   For a price every 10 seconds: ${START}${flags} --interval 10`)] : []),
    ...notices
      .filter((text) => text !== undefined)
      .flatMap((text) => wrapToWidth(` ${escapeUnprintable(text)}`, { width, indent: ' ' }).slice(0, NOTICE_LINES))
      .map(paint.yellow),
  ]
}

/** How to run commands: a checkout has no `gossip-price` in the PATH. */
const [PROGRAM, START] =
  basename(dirname(PACKAGE_DIRECTORY)) === 'node_modules'
    ? ['gossip-price', 'gossip-price cluster']
    : ['npm run gossip-price --', 'npm start --']

/** The addresses of a cluster and the commands for it, for an output that scrolls. */
export function formatClusterBanner(cluster: Cluster, options: ClusterOptions, paint: Paint): string {
  const { constants, dashboardUrl, isSimulated, sourceWarning: unreachable } = cluster
  const warnings = [
    ...(unreachable === undefined ? [] : [unreachable]),
    ...(isSimulated
      ? ['PRICES ARE SIMULATED. They are signed in a separate network: use them only for tests.', '']
      : []),
  ]
  const rule = '─'.repeat(78)
  const lines = [
    ...warnings.map((line) => ` ${paint.yellow(line)}`),
    ` ${paint.bold(constants.network)}: ${options.nodes} signing nodes and a bootstrap node`,
    '',
    ...(dashboardUrl === undefined
      ? []
      : [`   dashboard  ${paint.bold(dashboardUrl)}`, `   terminal   ${commandOf('status', options)}`]),
    `   newest     ${commandOf('prices', options)}`,
    `   database   ${commandOf('psql', options)}`,
    formatTiming(cluster),
    '   stop       Ctrl-C',
  ]
  return ['', rule, ...lines, rule, '', ''].join('\n')
}

function formatTiming({ constants: { intervalMs, quietPeriodMs } }: Cluster): string {
  return `   timing     a round every ${intervalMs / 1_000} s, quiet period ${quietPeriodMs / 1_000} s`
}

/** A command with the option that it needs to find the cluster. */
function commandOf(name: string, { dataDir }: ClusterOptions): string {
  return `${PROGRAM} ${name}${dataDir === DEFAULT_CLUSTER_DIR ? '' : ` --data-dir ${quoteForShell(dataDir)}`}`
}
