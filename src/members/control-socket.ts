import { once } from 'node:events'
import { mkdtemp, rm, symlink } from 'node:fs/promises'
import { type Socket, createConnection, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { getErrorCode, getErrorMessage } from '../lib/errors.ts'
import type { Logger } from '../lib/logger.ts'
import type { Address } from '../protocol/address.ts'
import type { NetworkChange } from '../protocol/members/network-version.ts'
import type { Membership, MembershipControl } from './membership.ts'

const FILE = 'control.sock'
/** Systems allow 104 to 108 bytes, with a zero at the end. */
const LONGEST_PATH = 103
const TIMEOUT_MS = 30_000
/** Commands that read the database also work while a node hangs. */
const CONNECTION_TIMEOUT_MS = 5_000

/** A client sends one request and ends its side of the connection; the node responds and ends the other one. */
type Request =
  | { readonly method: 'membership' }
  | { readonly method: 'connection' }
  | { readonly method: 'approve'; readonly change: NetworkChange }
  | { readonly method: 'dismiss'; readonly signers: readonly Address[] }
type Response = { readonly result?: unknown } | { readonly error: string }

/** Where commands find the prices of a node. */
export interface NodeConnection {
  readonly network: string
  /** With its password, which only the user that runs the node gets. Undefined if the node runs the database itself. */
  readonly databaseUrl: string | undefined
  /** Whether the network accepts any signer, and therefore has no members. */
  readonly isOpen?: boolean
}

interface ControlOptions {
  readonly directory: string
  /** Undefined in an open network, which has no members. */
  readonly control: MembershipControl | undefined
  readonly connection: NodeConnection
}

/**
 * Serves a socket in the data directory, through which commands find the node's database and manage its network. Only the
 * user who runs the node can connect. The node works without the socket, so a failure to create it is only logged.
 */
export async function startControlServer(
  { logger }: { readonly logger: Logger },
  { directory, ...controlled }: ControlOptions,
): Promise<{ close(): Promise<void> }> {
  const file = resolve(directory, FILE)
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', (error) => logger.debug('a command has closed its connection', { error }))
    void text(socket).then(
      async (request) => socket.end(JSON.stringify(await respond(controlled, request))),
      () => socket.destroy(),
    )
  })
  try {
    // The directory is locked: a socket that is there belongs to a process that was killed.
    await rm(file, { force: true })
    await withShortPath(file, async (path) => {
      // Others must not connect before a chmod either.
      const umask = process.umask(0o177)
      try {
        server.listen(path)
      } finally {
        process.umask(umask)
      }
      await once(server, 'listening')
    })
    // Without a listener, an error such as too many open files would end the node.
    server.on('error', (error) => logger.error('the control socket failed', { error }))
  } catch (error) {
    logger.warn('cannot create a socket in GP_DATADIR, so commands such as members cannot reach this node', { error })
  }
  return {
    async close() {
      server.close()
      await rm(file, { force: true })
    },
  }
}

async function respond({ control, connection }: Omit<ControlOptions, 'directory'>, json: string): Promise<Response> {
  try {
    const request = JSON.parse(json) as Request
    if (request.method === 'connection') return { result: { ...connection, isOpen: control === undefined } }
    if (control === undefined) return { error: explainOpenNetwork(connection.network) }
    if (request.method === 'membership') return { result: await control.getMembership() }
    if (request.method === 'dismiss') await control.dismiss(request.signers)
    else await control.approve(request.change)
    return {}
  } catch (error) {
    return { error: getErrorMessage(error) }
  }
}

function explainOpenNetwork(network: string): string {
  return `${network} is an open network, so it has no members: the node runs without GP_SIGNERS and accepts any signer. Run gossip-price status to see who is signing. To restrict that, set GP_SIGNERS, or start a new network with gossip-price network create`
}

/** Controls the node that runs on a data directory. The methods throw when there is none. */
export function createControlClient(directory: string): MembershipControl & { connection(): Promise<NodeConnection> } {
  const ask = async (request: Request, timeoutMs = TIMEOUT_MS): Promise<unknown> => {
    const socket = await withShortPath(resolve(directory, FILE), connect).catch((cause: unknown) => {
      throw new Error(connectionFault(getErrorCode(cause), directory), { cause })
    })
    socket.setTimeout(timeoutMs, () => socket.destroy(new Error('the node does not respond: see its log')))
    socket.end(JSON.stringify(request))
    const answer = await text(socket)
    if (answer === '') throw new Error('the node has stopped')
    const response = JSON.parse(answer) as Response
    if ('error' in response) throw new Error(response.error)
    return response.result
  }
  return {
    getMembership: async () => (await ask({ method: 'membership' })) as Membership,
    connection: async () => (await ask({ method: 'connection' }, CONNECTION_TIMEOUT_MS)) as NodeConnection,
    approve: async (change) => void (await ask({ method: 'approve', change })),
    dismiss: async (signers) => void (await ask({ method: 'dismiss', signers })),
  }
}

async function connect(path: string): Promise<Socket> {
  const socket = createConnection({ path, allowHalfOpen: true })
  await once(socket, 'connect')
  return socket
}

function connectionFault(code: string, directory: string): string {
  return code === 'EACCES' || code === 'EPERM'
    ? `this user may not control the node of ${directory}: run the command as the user that runs the node`
    : `no node is running on ${directory} (${code}): start it, or pass the data directory of a signing node with --data-dir (after npm start, for example .gossip-price/node1)`
}

/** Gives `use` a path for a socket that is short enough: `file`, or the same file through a link. */
async function withShortPath<T>(file: string, use: (path: string) => Promise<T>): Promise<T> {
  if (Buffer.byteLength(file) <= LONGEST_PATH) return use(file)
  const links = await mkdtemp(join(tmpdir(), 'gp-'))
  try {
    await symlink(resolve(file, '..'), join(links, 'd'))
    return await use(join(links, 'd', FILE))
  } finally {
    await rm(links, { recursive: true, force: true })
  }
}
