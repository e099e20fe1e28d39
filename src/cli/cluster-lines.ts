import { basename, dirname } from 'node:path'
import { quoteForShell } from '../lib/files.ts'
import { printable } from '../lib/text.ts'
import { type ClusterOptions, DEFAULT_DATA_DIR } from './cluster/cluster-plan.ts'
import type { Cluster, ClusterProgress } from './cluster/cluster.ts'
import { type Layout, type Paint, wrapToWidth } from './terminal.ts'
import { PACKAGE_DIRECTORY } from '../version.ts'

/** New users should not have to wait longer than this for a second price. */
const LONG_INTERVAL_MS = 60_000
const NOTICE_LINES = 2

/** What the terminal shows of a cluster. */
export interface ClusterState {
  readonly progress: ClusterProgress
  /** Undefined while it starts. */
  readonly cluster: Cluster | undefined
  /** A recent warning or error. */
  readonly warning: string | undefined
  readonly isStopping: boolean
}

/** The screen of `npm start`: its progress, and then addresses and commands, above the overview of the network. */
export function clusterLines(
  { progress, cluster, warning, isStopping }: ClusterState,
  { options, logFile, paint, width }: Layout & { readonly options: ClusterOptions; readonly logFile: string },
): readonly string[] {
  const notices = [
    ...(cluster === undefined ? [] : unreachableTexts(cluster)),
    ...(isStopping ? ['Stopping the nodes, and then Postgres'] : []),
    ...(isStopping || warning === undefined ? [] : [warning]),
  ]
  const content =
    cluster === undefined
      ? [` ${paint.bold('Starting a network on this machine')}`, '', ...progressLines(progress, options, paint), '']
      : [`   dashboard  ${paint.bold(cluster.dashboardUrl ?? '')}`, `   database   ${PROGRAM} psql${whereOf(options)}`]
  const isSlow = cluster !== undefined && cluster.constants.intervalMs > LONG_INTERVAL_MS
  const flags = cluster?.simulated === undefined ? '' : ' --simulate'
  return [
    ...content,
    `   log        ${quoteForShell(logFile)}`,
    '   stop       Ctrl-C',
    ...(isSlow ? [paint.dim(`   For a price every 10 seconds: ${START}${flags} --interval 10`)] : []),
    ...notices.flatMap((text) =>
      wrapToWidth(` ${printable(text)}`, { width, indent: ' ' })
        .slice(0, NOTICE_LINES)
        .map(paint.yellow),
    ),
  ]
}

/** How to run commands: a checkout has no `gossip-price` in the PATH. */
const [PROGRAM, START] =
  basename(dirname(PACKAGE_DIRECTORY)) === 'node_modules'
    ? ['gossip-price', 'gossip-price cluster']
    : ['npm run gossip-price --', 'npm start --']

/** The addresses of a cluster and the commands for it, for an output that scrolls. */
export function clusterBanner(cluster: Cluster, options: ClusterOptions, paint: Paint): string {
  const { constants, dashboardUrl, simulated } = cluster
  const warnings = [
    ...unreachableTexts(cluster),
    ...(simulated === undefined
      ? []
      : ['PRICES ARE SIMULATED. They are signed in a separate network: use them only for tests.', '']),
  ]
  const rule = '─'.repeat(78)
  const lines = [
    ...warnings.map((line) => ` ${paint.yellow(line)}`),
    ` ${paint.bold(constants.network)}: ${options.nodes} signing nodes and a bootstrap node`,
    '',
    ...(dashboardUrl === undefined
      ? []
      : [`   dashboard  ${paint.bold(dashboardUrl)}`, `   terminal   ${PROGRAM} status${whereOf(options)}`]),
    `   newest     ${PROGRAM} prices${whereOf(options)}`,
    `   database   ${PROGRAM} psql${whereOf(options)}`,
    '   stop       Ctrl-C',
  ]
  return ['', rule, ...lines, rule, '', ''].join('\n')
}

function progressLines(progress: ClusterProgress, { nodes }: ClusterOptions, paint: Paint): readonly string[] {
  const line = (name: string, done: boolean, text = ''): string =>
    `   ${done ? paint.green('✓') : ' '} ${name.padEnd(13)}${text}`.trimEnd()
  return [
    line('Postgres', progress.hasPostgres, progress.hasPostgres ? '' : 'starting'),
    line('nodes', progress.nodes === nodes, `${progress.nodes} of ${nodes}`),
  ]
}

function unreachableTexts({ simulated }: Cluster): readonly string[] {
  if (typeof simulated !== 'object') return []
  return [`${simulated.unreachable.join(', ').toUpperCase()} CANNOT BE REACHED: ${simulated.reason}`]
}

/** The option that other commands need to find the cluster. */
function whereOf({ dataDir }: ClusterOptions): string {
  return dataDir === DEFAULT_DATA_DIR ? '' : ` --data-dir ${quoteForShell(dataDir)}`
}
