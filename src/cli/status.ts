import type { Command } from 'commander'
import { systemClock } from '../lib/clock.ts'
import { type NodeFlags, withNodeFlags } from './flags.ts'
import { LiveOverview, REFRESH_MS } from './live-overview.ts'
import { openScreen } from './live-screen.ts'
import { findNode } from './node-api.ts'
import { hasEscapeSequences, jsonLine, layoutOf } from './terminal.ts'

/** `gossip-price status`: the network as a running node sees it. */
export function register(command: Command): void {
  withNodeFlags(
    command
      .option('--once', 'print it once, also on a terminal')
      .option('--json', 'print the response of /v1/network once, as one line of JSON'),
  ).action(async (flags: NodeFlags & { readonly json?: boolean; readonly once?: boolean }) => {
    const node = await findNode(flags)
    if (flags.json === true) {
      process.stdout.write(jsonLine(await node.get('/v1/network')))
      return
    }
    const overview = new LiveOverview(node)
    await overview.update()
    if (overview.problem !== undefined) throw overview.problem
    if (flags.once === true || !hasEscapeSequences(process.stdout)) {
      process.stdout.write(`${overview.lines(layoutOf(process.stdout), {}).join('\n')}\n`)
      return
    }
    const screen = openScreen({
      clock: systemClock,
      input: process.stdin,
      output: process.stdout,
      process,
      linesOf: (layout) => overview.lines(layout, { keys: 'Updated every 2 s; press q to quit.' }),
    })
    try {
      await screen.refresh(REFRESH_MS, () => overview.update(screen.signal))
    } finally {
      screen.close()
    }
  })
}
