import type { StreamHandler } from '@libp2p/interface'
import { writeOnlyMessage } from '../src/p2p/connection/message-stream.ts'
import { alice, bob, carol } from '../test/helpers/protocol/statements.ts'
import { type HostilePeer, connectHostilePeer } from './hostile-peer.ts'
import { type Network, type NetworkPlan, withNetworks } from './network.ts'
import type { NodeProcess } from './node-process.ts'
import type { Measurement } from './report.ts'
import type { Workbench } from './workbench.ts'

/** An input that takes longer than this is cut off. */
const MAX_INPUT_MS = 20_000
/** The time for the node to read a status. */
const STATUS_MS = 1_000
/** The time for the node to process the rest of an input. */
const SETTLE_MS = 2_000
const POLL_MS = 50

export interface Input {
  /** By default, rounds take 10 seconds, so that the limits for messages about days are high. */
  readonly plan?: Partial<NetworkPlan>
  /**
   * @param connectAgain - opens a further connection as the same signer, under a new peer id. That peer stays unknown if the node has
   *   accepted a status of the signer within the last half of a status interval
   * @param httpUrl - the node's HTTP server, which also accepts peers over WebSockets
   */
  readonly send: (peer: HostilePeer, connectAgain: () => Promise<HostilePeer>, httpUrl: string) => Promise<unknown>
  /** Returns the responses to the node's own requests, by protocol. */
  readonly responses?: () => Readonly<Record<string, Uint8Array>>
  /** Handlers for protocols that need more than one response. */
  readonly handlers?: Readonly<Record<string, StreamHandler>>
}

interface InputCost {
  readonly peakMb: number
  readonly stallMs: number
}

/**
 * Sends each input to a new node of a network of four signers, and measures the node's peak memory, and the most CPU time that passes
 * while it doesn't respond to HTTP. The peer has a signer's key, so that the budget for unknown peers doesn't slow it down.
 */
export async function measureInputs(
  workbench: Workbench,
  inputs: Readonly<Record<string, Input>>,
): Promise<Measurement[]> {
  const absentSigners = [alice, bob, carol].map(({ address }) => address)
  const measurements: Measurement[] = []
  for (const [name, input] of Object.entries(inputs)) {
    const plan = { signers: 1, absentSigners, intervalSeconds: 10, ...input.plan }
    const costs = await withNetworks(workbench, plan, async (networks) => {
      const perVersion: InputCost[] = []
      for (const network of networks) perVersion.push(await sendToFirstSigner(workbench, network, input))
      return perVersion
    })
    measurements.push(
      { name: `${name}: memory`, unit: 'MB', values: costs.map(({ peakMb }) => peakMb), target: 300 },
      { name: `${name}: standstill`, unit: 'CPU ms', values: costs.map(({ stallMs }) => stallMs), target: 1_000 },
    )
  }
  return measurements
}

export function waitUntilClosed({ connection }: HostilePeer): Promise<unknown> {
  return new Promise((resolve) => connection.addEventListener('close', resolve))
}

async function sendToFirstSigner(workbench: Workbench, network: Network, input: Input): Promise<InputCost> {
  const {
    signers: [node],
    multiaddrs: [address],
    httpUrls: [url],
  } = network
  if (node === undefined || address === undefined || url === undefined) throw new Error('the network has no signer')

  const responses = input.responses?.() ?? {}
  const unrequested = new Set(Object.keys(responses))
  const handlers: Record<string, StreamHandler> = { ...input.handlers }
  for (const [protocol, response] of Object.entries(responses)) {
    handlers[protocol] = async (stream) => {
      unrequested.delete(protocol)
      // The node sends a request as soon as the peer connects, before it has the peer's status.
      await workbench.sleep(STATUS_MS)
      await writeOnlyMessage(stream, response)
    }
  }

  const stopping = new AbortController()
  const peers: Promise<HostilePeer>[] = []
  const connect = async (): Promise<HostilePeer> => {
    stopping.signal.throwIfAborted()
    const connecting = connectHostilePeer(address, handlers)
    peers.push(connecting)
    const peer = await connecting
    await peer.claimToBe(alice)
    await workbench.sleep(STATUS_MS)
    return peer
  }

  try {
    const peer = await connect()
    const measuring = measureLongestStall(workbench, { node, url, signal: stopping.signal })
    // The node is expected to reset the stream or the connection.
    const sending = input.send(peer, connect, url).catch(() => undefined)
    await Promise.race([sending, workbench.sleep(MAX_INPUT_MS), measuring])
    await workbench.sleep(SETTLE_MS)
    stopping.abort()
    if (unrequested.size > 0) throw new Error(`the node has sent no request for ${[...unrequested].join(', ')}`)
    return { stallMs: await measuring, peakMb: node.readPeakMb() }
  } finally {
    stopping.abort()
    await Promise.allSettled(peers.map((connecting) => connecting.then((peer) => peer.stop())))
  }
}

/**
 * Returns the most CPU time that passes between two of the node's responses, until the signal is aborted.
 *
 * @throws if the node has exited
 */
export async function measureLongestStall(
  workbench: Workbench,
  { node, url, signal }: { readonly node: NodeProcess; readonly url: string; readonly signal: AbortSignal },
): Promise<number> {
  let longestMs = 0
  let cpuMsAtResponse = node.readCpuMs()
  while (!signal.aborted) {
    await workbench.sleep(POLL_MS)
    const response = await fetch(`${url}/livez`)
    await response.text()
    const cpuMs = node.readCpuMs()
    longestMs = Math.max(longestMs, cpuMs - cpuMsAtResponse)
    cpuMsAtResponse = cpuMs
  }
  return longestMs
}
