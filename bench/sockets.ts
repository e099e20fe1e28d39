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
  const { stdout } = await promisify(execFile)('ss', ['-tinH'], { maxBuffer: MAX_OUTPUT_BYTES }).catch(() => ({
    stdout: undefined,
  }))
  if (stdout === undefined) return new Map([['', Number.NaN]])
  const sockets = [...stdout.matchAll(new RegExp(`:(\\d+) +\\S+:(\\d+) *\\n.* ${counter}:(\\d+)`, 'g'))]
  const betweenNodes = sockets.filter(([, local, remote]) => ports.has(Number(local)) || ports.has(Number(remote)))
  return new Map(betweenNodes.map(([, local, remote, value]) => [`${local} ${remote}`, Number(value)]))
}

/** The total increase of a counter over all sockets that are still open. */
export function countIncrease(before: SocketCounters, after: SocketCounters): number {
  let total = 0
  for (const [socket, value] of after) total += value - (before.get(socket) ?? 0)
  return total
}
