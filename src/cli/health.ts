import type { Command } from 'commander'
import { redactUrls } from '../lib/secret-value.ts'
import { printable } from '../lib/text.ts'
import { EXIT } from '../node/process.ts'
import { type NodeFlags, withNodeFlags } from './flags.ts'
import { type NetworkAnswer, findNode } from './node-api.ts'
import { type JsonFlag, printLines, printResult } from './terminal.ts'

/** What is useful and not needed may take that long. */
const DETAILS_MS = 1_000

/** `gossip-price health`: checks whether a node is ready, or whether it runs if the URL ends with `/livez`. */
export function register(command: Command): void {
  command.option(
    '--json',
    'one JSON object: whether it is ready, the reasons when not, and what its operator should do',
  )
  withNodeFlags(command).action(async (flags: NodeFlags & JsonFlag) => {
    const node = await findNode(flags)
    const path = new URL(node.url).pathname.endsWith('/livez') ? '/livez' : '/readyz'
    const url = redactUrls(node.url)
    const { status, text } = await node.text(path)
    const ready = status === 200 && /^(?:ready|live)$/.test(text.trim())
    // Many programs listen on the default port, and some answer all requests with status 200.
    const isOfNode = ready || (status === 503 && !text.trimStart().startsWith('<'))
    const lines = isOfNode
      ? text.split('\n').filter((line) => line !== '')
      : [`${url} answers with status ${status}, but not as a node: start the node, or name it with --url URL`]
    // A proxy can pass on health checks alone.
    const { requests = [] }: Pick<NetworkAnswer, 'requests'> =
      path === '/readyz'
        ? await node.get<NetworkAnswer>('/v1/network', AbortSignal.timeout(DETAILS_MS)).catch(() => ({}))
        : {}
    printResult(flags, { ready, reasons: ready ? [] : lines, requests, url }, lines.map(printable))
    // Programs compare the standard output with "ready".
    if (flags.json !== true) printLines(requests.map(printable), process.stderr)
    if (!ready) process.exitCode = EXIT.failed
  })
}
