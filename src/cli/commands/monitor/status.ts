import type { Command } from 'commander'
import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import { systemClock } from '../../../lib/clock.ts'
import { CommandError } from '../../errors.ts'
import { type NodeFlags, addNodeFlags } from '../../options/flags.ts'
import { openLiveScreen } from '../../output/live-screen.ts'
import { type NetworkResponse, type NodeApi, findNode } from '../../connect/node-api.ts'
import { type LatestPrice, type Overview, formatOverview } from './status-overview.ts'
import {
  type Layout,
  formatRoughDuration,
  supportsEscapeSequences,
  formatJsonLine,
  getLayout,
  printLines,
  wrapToWidth,
} from '../../output/terminal.ts'

export const HELP = `
Shows the network as one node sees it: the node's health, how many signers are online and signing, the newest price of each
pair, every known node, and the statements that are not in the table yet.

On a terminal, the overview is refreshed every 2 seconds until you press q. In a pipe, it is printed once.

Examples:
  gossip-price status
  gossip-price status --once --url http://127.0.0.1:8080
  gossip-price status --json | jq .health

Exit codes:
  0  The node responded, even if it is unhealthy. Use "gossip-price health" for monitoring.
  1  The node does not respond.`

/** How often the overview is refreshed on a terminal. */
export const OVERVIEW_REFRESH_MS = 2_000

/** `gossip-price status`: the network as a running node sees it. */
export function register(command: Command): void {
  command
    .option('--once', 'print the overview once, even on a terminal')
    .option('--json', 'print the response of /v1/network once, as one line of JSON')
  addNodeFlags(command).action(showStatus)
}

async function showStatus(flags: NodeFlags & { readonly json?: boolean; readonly once?: boolean }): Promise<void> {
  const { stdin: input, stdout: output } = process
  const node = await findNode(flags)
  if (flags.json === true) return void output.write(formatJsonLine(await node.get('/v1/network')))
  const overview = new LiveOverview(node)
  await overview.update()
  if (overview.error !== undefined) throw overview.error
  if (flags.once === true || !supportsEscapeSequences(output)) return printLines(overview.render(getLayout(output), {}))
  const keys = 'Updated every 2 s; press q to quit.'
  const linesOf = (layout: Layout): readonly string[] => overview.render(layout, { keys })
  const screen = openLiveScreen({ clock: systemClock, input, output, process, render: linesOf })
  await screen.refreshEvery(OVERVIEW_REFRESH_MS, () => overview.update(screen.signal)).finally(() => screen.close())
}

/** The network as a node describes it, or did when it last answered. */
export class LiveOverview {
  readonly #node: NodeApi
  #answers: Overview | undefined
  /** Why there is no newer answer; undefined when the node has answered. */
  error: CommandError | undefined

  constructor(node: NodeApi) {
    this.#node = node
  }

  async update(signal?: AbortSignal): Promise<void> {
    try {
      this.#answers = await readOverview(this.#node, signal)
      this.error = undefined
    } catch (error) {
      // The node may be started again.
      if (!(error instanceof CommandError)) throw error
      if (signal?.aborted !== true) this.error = error
    }
  }

  /**
   * @param keys - which ones have an effect
   * @param silence - what to say when the node does not answer. @default {@link problem}
   */
  render(
    layout: Layout,
    { keys = '', silence }: { readonly keys?: string; readonly silence?: string },
  ): readonly string[] {
    const nowMs = systemClock.now().wallMs
    const message = this.error && (silence ?? this.error.message)
    if (this.#answers === undefined) return message === undefined ? [] : wrapToWidth(message, layout)
    const problem =
      message && `${message}. What follows is ${formatRoughDuration(nowMs - this.#answers.fetchedAtMs)} old.`
    return formatOverview(this.#answers, { ...layout, nowMs, keyHint: keys, problem })
  }
}

async function readOverview(node: NodeApi, signal?: AbortSignal): Promise<Overview> {
  const [network, { statements }, latest] = await Promise.all([
    node.get<NetworkResponse>('/v1/network', signal),
    node.get<ApiJson<'Statements'>>('/v1/statements', signal),
    node
      .get<{ readonly latest: readonly LatestPrice[] }>('/v1/prices/latest', signal)
      .then((answer) => answer.latest)
      // A bootstrap node has no table, and a table may be unavailable.
      .catch((error: unknown) => (error instanceof CommandError ? error.message : Promise.reject(error))),
  ])
  return { network, statements, latest, url: node.url, fetchedAtMs: systemClock.now().wallMs }
}
