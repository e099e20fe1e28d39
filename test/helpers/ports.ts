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
 * Finds `count` consecutive ports of the loopback address that are free, and returns the first. They stay free for this
 * process: test processes that run at the same time take theirs from other blocks.
 */
export async function freePorts(count: number): Promise<number> {
  block ??= reserveBlock()
  const first = await block
  if (used + count > BLOCK_SIZE) used = 0
  const port = await findFreePortRange(count, first + used)
  used = port + count - first
  return port
}

/** Listens on a port that stands for the block, until the process ends. */
async function reserveBlock(): Promise<number> {
  for (let number = 0; number < BLOCKS; number++) {
    const server = createServer().unref()
    try {
      await once(server.listen({ host: '127.0.0.1', port: FIRST_PORT - BLOCKS + number, exclusive: true }), 'listening')
      return FIRST_PORT + number * BLOCK_SIZE
    } catch {
      // Another process has it.
    }
  }
  throw new Error(`all ports from ${FIRST_PORT - BLOCKS} to ${FIRST_PORT - 1} are in use`)
}
