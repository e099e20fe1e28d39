import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type Server, type Socket, connect } from 'node:net'
import process from 'node:process'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { defer } from '../defer.ts'

const run = promisify(execFile)
const UNSHARE = 'unshare'
const NSENTER = 'nsenter'

/** Listens in the namespace where it is started, and sends the socket to its parent process. */
const LISTEN = `
const [host, port] = process.argv.slice(1)
const server = require('node:net').createServer()
server.listen({ host, port: Number(port) }, () => process.send('listening', server))`

/** An unnamed network namespace. It lives as long as a holder process, which exits together with the test process. */
export interface Namespace {
  /** The pid of the process that holds it. */
  readonly pid: string
  /** A wrapper command that runs its arguments in the namespace. */
  readonly enter: readonly string[]
  ip(...args: readonly string[]): Promise<void>
  /** Runs a shell script in it. */
  run(script: string): Promise<void>
  /** Forwards `host:port` in the namespace to the same port on the test's loopback address. */
  serve(service: { readonly host: string; readonly port: number }): Promise<void>
}

/** @throws if this machine does not support it */
export async function holdNamespace(t: TestContext): Promise<Namespace> {
  const holder = spawn(UNSHARE, ['--net', 'sh', '-c', 'echo held; exec cat'], { stdio: ['pipe', 'pipe', 'ignore'] })
  // If the command does not exist, an error event is emitted instead.
  const ended = once(holder, 'close').catch(() => undefined)
  holder.stdin.on('error', () => undefined)
  defer(t, async () => {
    holder.stdin.end()
    await ended
  })
  await Promise.race([once(holder.stdout, 'data'), ended])
  if (holder.pid === undefined || holder.exitCode !== null)
    throw new Error('unshare cannot create network namespaces here')
  const inside = [`--net=/proc/${holder.pid}/ns/net`, '--']
  return {
    pid: `${holder.pid}`,
    enter: [NSENTER, ...inside],
    async ip(...args) {
      await run(NSENTER, [...inside, 'ip', ...args])
    },
    async run(script) {
      await run(NSENTER, [...inside, 'sh', '-ec', script])
    },
    async serve({ host, port }) {
      const child = spawn(NSENTER, [...inside, process.execPath, '-e', LISTEN, host, `${port}`], {
        stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      })
      const closed = once(child, 'close')
      const server = await Promise.race([once(child, 'message').then(([, handle]) => handle as Server), closed])
      if (Array.isArray(server)) throw new Error(`nothing listens on ${host} port ${port} in a namespace`)
      child.kill()
      await closed
      passOn(t, server, port)
    },
  }
}

function passOn(t: TestContext, server: Server, port: number): void {
  const sockets = new Set<Socket>()
  server.on('connection', (client: Socket) => {
    const upstream = connect(port, '127.0.0.1')
    client.pipe(upstream).pipe(client)
    for (const [one, other] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(one)
      one.on('error', () => other.destroy())
      one.on('close', () => {
        sockets.delete(one)
        other.destroy()
      })
    }
  })
  defer(t, async () => {
    for (const socket of sockets) socket.destroy()
    server.close()
    await once(server, 'close')
  })
}
