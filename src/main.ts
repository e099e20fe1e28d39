#!/usr/bin/env node

import { fileURLToPath } from 'node:url'
import type { run as Run } from './cli/program.ts'

// Nothing else is imported before this check: an older Node could not read it, and would print a stack.
const NEEDED = 24
const [major = '0'] = process.versions.node.split('.')
if (Number(major) < NEEDED) {
  // A checkout has one that is new enough, also for its global command.
  const own = fileURLToPath(new URL('../node_modules/node/bin/node', import.meta.url))
  const { existsSync } = await import('node:fs')
  if (existsSync(own)) {
    const { spawn } = await import('node:child_process')
    const child = spawn(own, process.argv.slice(1), { stdio: 'inherit' })
    process.on('SIGTERM', () => child.kill('SIGTERM'))
    // A terminal sends these to both, and the child decides when to end.
    for (const signal of ['SIGINT', 'SIGHUP']) process.on(signal, () => {})
    child.on('exit', (code) => (process.exitCode = code ?? 1))
  } else {
    process.stderr.write(
      `gossip-price needs Node ${NEEDED} or newer, and this is ${process.version}: see https://nodejs.org\n`,
    )
    // As for other mistakes in the configuration: a service need not start it again.
    process.exitCode = 78
  }
} else {
  await allowSlowHandshakes()
  const isSource = import.meta.filename.endsWith('.ts')
  // Does nothing when no source has changed.
  if (isSource) await import(new URL('../scripts/build.ts', import.meta.url).href)
  const directory = new URL(isSource ? '../dist/' : './', import.meta.url)
  // A cache keeps what its first process has compiled: a node and the other commands need different functions.
  const { enableCompileCache } = await import('node:module')
  enableCompileCache(fileURLToPath(new URL(process.argv[2] === 'node' ? 'cache/node' : 'cache/commands', directory)))
  const { run } = (await import(new URL('program.js', directory).href)) as { run: typeof Run }
  await run(process.argv)
}

/**
 * When a host has several addresses, Node abandons all but the last after 250 ms. On a slow link without an IPv6 route,
 * every connection then fails. The setting is global, so it covers every library that this process connects with.
 */
async function allowSlowHandshakes(): Promise<void> {
  // Enough for a satellite link, or for one lost packet. It is also the delay that an address causes if it drops packets.
  const attemptTimeoutMs = 1_500
  const nodeOptions = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ')
  if (nodeOptions.includes('--network-family-autoselection-attempt-timeout')) return
  const { setDefaultAutoSelectFamilyAttemptTimeout } = await import('node:net')
  setDefaultAutoSelectFamilyAttemptTimeout(attemptTimeoutMs)
}
