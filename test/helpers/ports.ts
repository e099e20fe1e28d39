import { once } from 'node:events'
import { createServer } from 'node:net'
import { findFreePortRange } from '../../src/lib/free-port.ts'

/** Below the ephemeral range of Linux, which starts at 32,768. */
const FIRST_PORT = 10_000
const BLOCKS = 80
const BLOCK_SIZE = 250

let block: Promise<number> | undefined
let used = 0

/**
 * Finds `count` consecutive free ports on the loopback address, and returns the first. They stay free for this process,
 * because concurrent test processes use other blocks of ports.
 */
export async function freePorts(count: number): Promise<number> {
  block ??= reserveBlock()
  const first = await block
  if (used + count > BLOCK_SIZE) used = 0
  const port = await findFreePortRange(count, first + used)
  used = port + count - first
  return port
}

/** Reserves a block of ports by listening on one of them until the process exits. */
async function reserveBlock(): Promise<number> {
  for (let number = 0; number < BLOCKS; number++) {
    const server = createServer().unref()
    try {
      await once(server.listen({ host: '127.0.0.1', port: FIRST_PORT - BLOCKS + number, exclusive: true }), 'listening')
      return FIRST_PORT + number * BLOCK_SIZE
    } catch {
      // Another process has reserved this block.
    }
  }
  throw new Error(`all ports from ${FIRST_PORT - BLOCKS} to ${FIRST_PORT - 1} are in use`)
}
