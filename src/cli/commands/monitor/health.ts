import type { Command } from 'commander'
import { redactUrls } from '../../../lib/secret-value.ts'
import { escapeUnprintable } from '../../../lib/text.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import { type NodeFlags, addNodeFlags } from '../../options/flags.ts'
import { type NetworkResponse, type NodeApi, findNode, listWarnings } from '../../connect/node-api.ts'
import { type JsonFlag, printLines, printResult } from '../../output/terminal.ts'

export const HELP = `
A node is healthy when it is ready, no pair's newest price in its table is overdue, and its signatures count. The command
prints "ready" if so, and otherwise one reason per line. Warnings that don't fail the check go to standard error. An uptime
monitor gets the same result from /healthz.

With --ready, only the node itself is checked, as in /readyz: its peers, price source, clock, disk, key and database.

Examples:
  gossip-price health
  gossip-price health --url http://127.0.0.1:8080 --json
  until gossip-price health --ready; do sleep 5; done

Exit codes:
  0  The node is healthy (with --ready: the node is ready).
  1  It is not, or it does not respond.`

/** The warnings are optional, so a slow node is not given long for them. */
const DETAILS_TIMEOUT_MS = 1_000

const PRICES_NOT_CHECKED =
  'Only readiness was checked, because /healthz did not respond as a node does. If the node is behind a proxy, forward that path too.'

interface HealthFlags extends NodeFlags, JsonFlag {
  readonly ready?: boolean
}

/** The response to one health check. */
interface Probe {
  readonly status: number
  /** `foreign` means that the response is not a node's verdict. */
  readonly result: 'passed' | 'failed' | 'foreign'
  readonly lines: readonly string[]
}

/** `gossip-price health`. A URL that ends with `/readyz` or `/livez` selects just that check. */
export function register(command: Command): void {
  command
    .option('--ready', 'check only that this node is ready, even if prices are overdue')
    .option('--json', 'print the result, the reasons and the warnings as one JSON object')
  addNodeFlags(command).action(checkHealth)
}

async function checkHealth(flags: HealthFlags): Promise<void> {
  const node = await findNode(flags)
  const url = redactUrls(node.url)
  const { pathname } = new URL(node.url)
  const isLivenessCheck = pathname.endsWith('/livez')
  const checksPrices = flags.ready !== true && !isLivenessCheck && !pathname.endsWith('/readyz')

  const readiness = await probe(node, isLivenessCheck ? '/livez' : '/readyz')
  const ready = readiness.result === 'passed'
  const isNode = readiness.result !== 'foreign'
  const health = checksPrices && isNode ? await probe(node, '/healthz') : undefined
  const network = isLivenessCheck || !isNode ? undefined : await fetchNetwork(node)
  const healthReasons = health && findHealthReasons(health, network)

  const notNode = `${url} answers with status ${readiness.status}, but not as a node: start the node, or name it with --url URL`
  const readinessLines = isNode ? readiness.lines : [notNode]
  const isUnhealthy = healthReasons !== undefined && healthReasons.length > 0
  const passed = ready && !isUnhealthy
  // On success this is the word "ready", which scripts compare with the output.
  const lines = isUnhealthy ? healthReasons : readinessLines
  const requests = network === undefined ? [] : listWarnings(network)
  if (health !== undefined && healthReasons === undefined && network === undefined && !isUnknownRoute(health)) {
    requests.push(PRICES_NOT_CHECKED)
  }

  const verdicts = { ready, ...(healthReasons !== undefined && { healthy: passed }) }
  printResult(flags, { ...verdicts, reasons: passed ? [] : lines, requests, url }, lines.map(escapeUnprintable))
  if (flags.json !== true) printLines(requests.map(escapeUnprintable), process.stderr)
  if (!passed) process.exitCode = EXIT_CODES.failed
}

async function probe(node: NodeApi, path: '/livez' | '/readyz' | '/healthz'): Promise<Probe> {
  const { status, text } = await node.request(path)
  const body = text.trim()
  const lines = body.split('\n').filter((line) => line !== '')
  // Many programs listen on the default port, and some respond to every request with status 200.
  if (status === 200 && /^(?:live|ready|healthy)$/.test(body)) return { status, result: 'passed', lines }
  const isVerdict = status === 503 && /^[^<{]/.test(body)
  return { status, result: isVerdict ? 'failed' : 'foreign', lines }
}

/** Undefined if the request fails: a proxy may forward only the health checks. */
function fetchNetwork(node: NodeApi): Promise<NetworkResponse | undefined> {
  return node.get<NetworkResponse>('/v1/network', AbortSignal.timeout(DETAILS_TIMEOUT_MS)).catch(() => undefined)
}

/** Why the node is unhealthy. Undefined if that is unknown, as with a node of release 0.5 or earlier. */
function findHealthReasons(health: Probe, network: NetworkResponse | undefined): readonly string[] | undefined {
  if (health.result !== 'foreign') return health.result === 'passed' ? [] : health.lines
  const { sentences = [], problems } = network?.health ?? {}
  return problems && [...sentences, ...problems.map(({ sentence }) => sentence)]
}

/**
 * Whether the program itself says that it has no such route, rather than a proxy's error page. Nodes of release 0.5 and
 * earlier respond with 404, or with 503 while their network is being created. `gossip-price push` responds with 404.
 */
function isUnknownRoute({ status, lines: [firstLine = ''] }: Probe): boolean {
  return (status === 404 || status === 503) && firstLine !== '' && !firstLine.startsWith('<')
}
