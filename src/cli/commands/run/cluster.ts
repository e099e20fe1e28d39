import type { Command } from 'commander'
import { readEnvironment } from '../../../config/environment.ts'
import { requireVariables } from '../../../config/config.ts'
import { systemClock } from '../../../lib/clock.ts'
import { getOrInsert } from '../../../lib/memoize.ts'
import { formatList } from '../../../lib/text.ts'
import { formatLine, parseRecord } from '../../../monitoring/log-format.ts'
import type { StopRequest } from '../../../node/stop-signals.ts'
import { formatClusterBanner, getLogPrefix, runClusterOnScreen } from './cluster-screen.ts'
import { type ClusterOptions, DEFAULT_CLUSTER_DIR, listUnusedVariables } from '../../../cluster/cluster-plan.ts'
import { type Cluster, CLUSTER_STOP_TIMEOUT_MS, startCluster } from '../../../cluster/cluster.ts'
import { createParser, createIntegerParser } from '../../options/flags.ts'
import { createProcessLogger, runUntilStopped } from '../../runtime.ts'
import { supportsColor, supportsEscapeSequences, getLayout } from '../../output/terminal.ts'

export const HELP = `
Starts Postgres, a bootstrap node and several signing nodes, and runs them until you press Ctrl-C. Keys and prices are kept in the
data directory for the next start. In a clone of the repository, npm start runs this command.

The nodes inherit your GP_* variables. If GP_DATABASEURL is set, they use that database and no Postgres is started. The first
signing node serves the dashboard, at GP_HTTPADDR or on the first free port from 8080.

If the price source is unreachable at startup, the cluster prints a warning and uses simulated prices in a separate network.

A terminal shows a live overview. You get the log instead with --verbose, in a pipe, or if GP_HTTPADDR is empty.

Examples:
  gossip-price cluster
  gossip-price cluster --simulate --interval 10
  gossip-price cluster --nodes 5 --data-dir ~/test-cluster --verbose

Exit codes:
  0   The cluster was stopped with Ctrl-C or SIGTERM.
  1   It could not start, for example because a port is in use.
  78  The configuration is invalid.`

/** `gossip-price cluster`: a whole network on this machine. */
export function register(command: Command): void {
  command
    .option(
      '--nodes <number>',
      'number of signing nodes, not counting the bootstrap node',
      createIntegerParser(1, 64),
      4,
    )
    .option('--interval <seconds>', 'length of a round (default: 600)', createIntegerParser(1, 604_800))
    .option(
      '--quiet-period <seconds>',
      'how long to wait after the last signature before writing a price (default: a fifth of a round, at most 30)',
      createParser('a number of seconds above 0', (text) =>
        /^\d+(\.\d+)?$/.test(text) && Number(text) > 0 ? Number(text) : undefined,
      ),
    )
    .option('--simulate', 'use simulated prices instead of an exchange')
    .option('--verbose', 'print the log instead of writing it to cluster.log in the data directory')
    .option('--data-dir <directory>', 'where to keep keys, node data and the database', DEFAULT_CLUSTER_DIR)
    .option(
      '--port-base <port>',
      'first port for the nodes and Postgres (default: free ports from 8000)',
      createIntegerParser(1, 65_000),
    )
    .action(runCluster)
}

async function runCluster({ verbose, ...options }: ClusterOptions & { readonly verbose?: boolean }): Promise<void> {
  const env = readEnvironment()
  const { logLevel: level, logFormat, httpAddress } = requireVariables(env, ['logLevel', 'logFormat', 'httpAddress'])
  const unused = formatList(listUnusedVariables(env), Infinity)
  if (unused !== '') {
    process.stderr.write(
      `gossip-price: a cluster does not use ${unused}: its data is in ${options.dataDir} (--data-dir), and its signers are its own nodes. To run one node, use gossip-price node\n`,
    )
  }
  // The screen shows the overview of the node that serves HTTP.
  const hasOverview = httpAddress.kind !== 'off'
  if (supportsEscapeSequences(process.stdout) && verbose !== true && logFormat !== 'json' && hasOverview) {
    return runClusterOnScreen(options, env, level)
  }

  // Otherwise the lines of all processes are printed.
  const format = logFormat === 'json' ? 'json' : 'text'
  const colour = supportsColor(process.stdout)
  const logger = createProcessLogger({ level, format, prefix: getLogPrefix('cluster', options) })
  const isRepeated = createRepeatFilter()
  let isStarting = true
  const onLine = (name: string, line: string): void => {
    if (format === 'text' && isStarting && isRepeated(name, line)) return
    const text = format === 'json' ? line : formatLine(line, { colour, prefix: getLogPrefix(name, options) })
    logger.print(`${text}\n`)
  }
  const start = async ({ fail: onFatal }: StopRequest): Promise<Cluster> => {
    const cluster = await startCluster({ clock: systemClock, logger, onLine, onFatal }, options, env)
    isStarting = false
    if (format === 'text') logger.print(formatClusterBanner(cluster, options, getLayout(process.stdout).paint))
    return cluster
  }
  await runUntilStopped(logger, start, CLUSTER_STOP_TIMEOUT_MS)
}

/**
 * Finds lines that another node has logged already, such as those about the network.
 *
 * @returns whether a line is repeated; errors never are
 */
export function createRepeatFilter(): (name: string, line: string) => boolean {
  const firstNames = new Map<string, string>()
  return (name, line) => {
    const record = parseRecord(line)
    if (record?.part !== 'node' || record.level === 'error') return false
    const text = JSON.stringify({ ...record, time: undefined })
    return getOrInsert(firstNames, text, () => name) !== name
  }
}
