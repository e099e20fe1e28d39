import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Network } from './network.ts'

/** The value of one kernel counter for each TCP socket. */
export type SocketCounters = ReadonlyMap<string, number>

/** Enough for the output of `ss` with a thousand sockets. */
const MAX_OUTPUT_BYTES = 16 * 1024 * 1024

/** Reads a counter of the sockets between the nodes of a network. The value is NaN on machines without the command `ss`. */
export async function readSocketCounters(
  { ports }: Network,
  counter: 'segs_out' | 'bytes_sent',
): Promise<SocketCounters> {
  let output: string
  try {
    const result = await promisify(execFile)('ss', ['-tinH'], { maxBuffer: MAX_OUTPUT_BYTES })
    output = result.stdout
  } catch {
    return new Map([['', Number.NaN]])
  }

  // For each socket, `ss` prints one line that ends with the local and remote address, followed by one line of counters.
  const socketPattern = new RegExp(`:(\\d+) +\\S+:(\\d+) *\\n.* ${counter}:(\\d+)`, 'g')
  const counters = new Map<string, number>()
  for (const [, localPort, remotePort, value] of output.matchAll(socketPattern)) {
    const isBetweenNodes = ports.has(Number(localPort)) || ports.has(Number(remotePort))
    if (isBetweenNodes) counters.set(`${localPort} ${remotePort}`, Number(value))
  }
  return counters
}

/** The total increase of a counter over all sockets that are still open. */
export function countIncrease(before: SocketCounters, after: SocketCounters): number {
  let total = 0
  for (const [socket, value] of after) total += value - (before.get(socket) ?? 0)
  return total
}
