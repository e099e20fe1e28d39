import { once } from 'node:events'
import { createServer } from 'node:net'

const MAX_PORT = 65_535

/** Returns `port`, or by default any, if nobody listens there on 127.0.0.1 at this moment. */
export async function findFreePort(port = 0): Promise<number | undefined> {
  const server = createServer()
  try {
    await once(server.listen({ host: '127.0.0.1', port, exclusive: true }), 'listening')
    return (server.address() as { readonly port: number }).port
  } catch {
    return undefined
  } finally {
    await new Promise((resolve) => server.close(resolve))
  }
}

/**
 * Finds `count` consecutive ports of the loopback address that are free, and returns the first.
 *
 * @param from - the lowest port to try
 * @throws when there are none
 */
export async function findFreePortRange(count: number, from = 8_000): Promise<number> {
  for (let first = from; first + count - 1 <= MAX_PORT;) {
    const busy = await findBusyPort(count, first)
    if (busy === undefined) return first
    first = busy + 1
  }
  throw new Error(`there are no ${count} free ports side by side from ${from} on`)
}

/** The highest of `count` ports from `first` on that is in use; undefined when all are free. */
export async function findBusyPort(count: number, first: number): Promise<number | undefined> {
  for (let port = first + count - 1; port >= first; port--) if ((await findFreePort(port)) === undefined) return port
  return undefined
}
