/** Decides where `gossip-price value` gets its prices, and whose signatures it trusts. */

import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import { computeChainPrices } from '../../../cli/connect/chain-prices.ts'
import { findNode } from '../../../cli/connect/node-api.ts'
import { CommandError } from '../../../cli/errors.ts'
import { type RpcFlags, chooseIntervalMs } from '../../../cli/options/rpc-flags.ts'
import { type TrustFlags, parseTrustFlags, requireReachableThreshold } from '../../../cli/options/trust-flags.ts'
import { printNote } from '../../../cli/output/terminal.ts'
import type { NodeProblem, PriceOptions } from '../../../client/client.d.ts'
import { isLoopback } from '../../../lib/http/loopback.ts'
import { getClientOptions } from '../../../lib/http/node-http.ts'
import { formatSignerEntry } from '../../../protocol/signer-set.ts'
import { UNISWAP } from '../../../protocol/uniswap-v3.ts'
import type { ChainPrices } from '../valuation/day-prices.ts'
import type { ValueRequest } from '../value-files.ts'
import { fetchNetwork, fetchVersions } from './value-network.ts'

export interface PriceSourceFlags extends TrustFlags, RpcFlags {
  /** The nodes or archives to read prices from. */
  readonly url?: readonly string[]
}

export interface PaymentPriceSource extends Pick<ValueRequest, 'pairs' | 'client' | 'chain'> {
  /** The network's signed versions, to embed in the proof. It is empty for a statically configured network. */
  readonly versions: readonly unknown[]
}

type NodeSource = Omit<PaymentPriceSource, 'versions'>

/** The price source to use if no node is running. It provides no prices, so all of them are computed with `--rpc`. */
const EMPTY_SOURCE: PaymentPriceSource = { pairs: [UNISWAP.pair], client: { nodes: [], signers: [] }, versions: [] }

/**
 * Finds the source of prices. By default, that is the node in the working directory, whose signers are trusted. With `--rpc`,
 * missing prices are computed from the chain, and no node is required.
 *
 * @throws {CommandError}
 */
export async function findPaymentPriceSource(flags: PriceSourceFlags): Promise<PaymentPriceSource> {
  const { rpc } = flags
  if (rpc === undefined) return addVersions(await findNodeSource(flags))

  let nodeSource: NodeSource | undefined
  try {
    nodeSource = await findNodeSource(flags)
  } catch (error) {
    // Only continue without a node if the user didn't specify one with --url.
    if (flags.url !== undefined || !(error instanceof CommandError)) throw error
    process.stderr.write(`${error.message}\nSo all prices are computed, and none is signed.\n`)
  }
  const source = nodeSource === undefined ? EMPTY_SOURCE : await addVersions(nodeSource)

  const chain: ChainPrices = {
    chooseIntervalMs: (networkIntervalMs) => chooseIntervalMs(flags.interval, networkIntervalMs),
    async compute(roundStartsMs) {
      const { prices, failure } = await computeChainPrices(rpc, roundStartsMs)
      if (failure !== undefined) throw new CommandError(failure)
      return prices
    },
  }
  return { ...source, chain }
}

async function addVersions(source: NodeSource): Promise<PaymentPriceSource> {
  const { nodes, pin } = source.client
  return { ...source, versions: await fetchVersions(nodes, pin) }
}

async function findNodeSource(flags: PriceSourceFlags): Promise<NodeSource> {
  const { url: urls } = flags
  const hasTrustFlags = flags.signers !== undefined || flags.pin !== undefined
  if (!hasTrustFlags && urls?.some((url) => !isLoopback(new URL(url)))) {
    throw new CommandError(
      'a node on another machine could return any price: say whom you trust with --signers @FILE or --pin HASH',
    )
  }

  const firstUrl = urls?.[0]
  const node = await findNode(firstUrl === undefined ? {} : { url: firstUrl })
  const nodes = urls ?? [node.url]
  const network = hasTrustFlags ? await fetchNetwork(nodes) : await node.get<ApiJson<'Network'>>('/v1/network')

  // Without trust flags, use the signers or the fingerprint that the local node reports in `client`.
  const trustOptions = hasTrustFlags ? toClientTrustOptions(flags) : network?.client
  if (trustOptions === null || trustOptions === undefined) {
    throw new CommandError(`${node.url} does not report who signs its prices: specify the signers with --signers @FILE`)
  }

  return {
    pairs: network?.constants?.pairs ?? [],
    client: { ...getClientOptions(nodes), ...trustOptions, onProblem: reportUnreachableNode } as PriceOptions,
  }
}

/**
 * Warns about an unreachable node. Even if the other nodes provide all prices, the proof may be missing RFC 3161 timestamps that
 * only the unreachable node stores.
 */
function reportUnreachableNode({ node, code, message }: NodeProblem): void {
  if (code === 'unreachable') printNote(`${node}: ${message}`)
}

/** Converts the command line options into those of the JavaScript client, which fetches and verifies the prices. */
function toClientTrustOptions(flags: TrustFlags): Omit<PriceOptions, 'nodes'> {
  if (flags.pin !== undefined) return { pin: flags.pin }

  const { network, signers, minimumSigners, intervalMs } = requireReachableThreshold(parseTrustFlags(flags))
  if (signers === 'anyone') {
    throw new CommandError('--signers anyone only works for verify: list the addresses that you trust, or use --pin')
  }
  return {
    signers: signers.map(formatSignerEntry),
    minimum: minimumSigners,
    ...(network && { network }),
    ...(intervalMs && { intervalMs }),
  }
}
