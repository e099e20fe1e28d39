import { ChainClient, ChainError } from '../chain/chain-client.ts'
import { latestPrice } from '../client/index.ts'
import { systemClock as clock } from '../lib/clock.ts'
import { HOUR_MS } from '../lib/moment.ts'
import { printable } from '../lib/text.ts'
import { checksumAddress, parseAddress } from '../protocol/address.ts'
import type { Hex } from '../protocol/hex.ts'
import { constantsOf } from '../protocol/members/network-version.ts'
import { type Price, formatPrice } from '../protocol/price.ts'
import type { SignerSet } from '../protocol/signer-set.ts'
import { roundAt } from '../protocol/statement.ts'
import { Account, PENDING_PAUSE_MS, type Payer } from './account.ts'
import { Chain } from './chain.ts'
import { deploymentData } from './feed-contract.ts'
import { type FeedOptions, checkOptions } from './feed-state.ts'
import { explain } from './feed-status.ts'
import { type NetworkRules, PinnedNetwork, ask, feedSignersOf, versionsOf } from './network-members.ts'

interface DeployOptions extends Payer, Pick<FeedOptions, 'nodes' | 'pin' | 'heartbeatMs' | 'maxFee'> {
  /** Of a network without versions. */
  readonly signers: SignerSet | undefined
  /** Undefined for that of the network. */
  readonly pair: string | undefined
  readonly source: string | undefined
  /** Shows a line to the user. */
  readonly print: (line: string) => void
}

/** What nodes say at `/v1/network`, as far as it matters here. */
interface NetworkJson {
  readonly network: string
  readonly constants?: Omit<NetworkRules, 'network' | 'signers'> | null
  readonly signers?: readonly string[] | null
  readonly version?: { readonly id: string } | null
}

/** How long a deployment may be in no block, milliseconds. */
const PATIENCE_MS = 600_000

/** Deploys a feed that the key owns, if the nodes have a price that it would take. @returns its address and chain */
export async function deployFeed(options: DeployOptions): Promise<readonly [string, bigint]> {
  const { nodes, heartbeatMs, key, rpc, print } = options
  const present = await readNetwork(options)
  const { network, pairs, intervalMs } = present
  const { pair = pairs.length === 1 ? pairs[0] : undefined, source = present.source } = options
  if (pair === undefined || !pairs.includes(pair)) throw new Error(`--pair must be ${printable(pairs.join(' or '))}`)
  const { signers, minimum, warning, fault } = feedSignersOf(present, roundAt(clock.now().wallMs, intervalMs))
  if (fault !== undefined) throw new Error(fault)
  checkOptions({ intervalMs, signers }, { heartbeatMs, payer: key.address })
  print(`A feed for ${pair} of ${network}, from ${source}. A price needs the signatures of ${minimum} of these:`)
  for (const signer of signers) print(`  ${checksumAddress(signer)}`)
  if (warning !== undefined) print(`Warning: ${warning}.`)
  // The newest price can be a round old, and more when one is missing.
  const rules = { network, intervalMs, maxAgeMs: Math.max(HOUR_MS, 2 * intervalMs), signers, minimum }
  const price = await latestPrice(pair, { nodes, ...rules }).catch((cause: Error) => {
    throw new Error(`nothing was deployed, since the feed would get no price: ${cause.message}`, { cause })
  })
  if (price.source !== source) print(`Warning: the feed gets no price while the network has them from ${price.source}.`)
  const clients = rpc.map((url) => new ChainClient(url, clock))
  const chain = new Chain(clock, clients, options.chainId)
  return [await create(chain, deploymentData({ ...rules, pair, source }), options), chain.id]
}

/** The present settings of a network, with the source that it keeps. The signers are never those that a node merely names. */
async function readNetwork({ nodes, pin, signers }: DeployOptions): Promise<NetworkRules> {
  if (pin !== undefined) {
    const pinned = new PinnedNetwork({ clock, versionsOf }, pin)
    const fault = await pinned.read(nodes)
    const { present, versions } = pinned
    if (present === undefined) throw new Error(fault ?? 'the first round of the network has not begun: try again then')
    return { ...constantsOf(present.version), source: (versions.at(-1) ?? present).version.source }
  }
  const answer = await Promise.any(ask(nodes, '/v1/network')).catch(() => undefined)
  const { network, constants, version, signers: named } = (answer ?? {}) as NetworkJson
  if (!constants || !named) throw new Error('no --node responds with the signers of a network: check the URLs')
  if (signers !== undefined && !version) return { ...constants, network, signers }
  const trust = version ? `--pin ${version.id}` : `--signers ${named.join(',')}`
  throw new Error(`say whom the feed trusts. If a member of the network confirms it, use: ${printable(trust)}`)
}

/** Sends the transaction, with higher fees if necessary, and waits until it is in a block. @returns the new address */
async function create(chain: Chain, data: Hex, { key, maxFee: given, print }: DeployOptions): Promise<string> {
  const account = new Account({ clock, chain }, key)
  await chain.newestBlock()
  const maxFee = given ?? 10n * chain.traits.maxFee
  const estimateGas = (): Promise<bigint> => chain.number('eth_estimateGas', { from: key.address, data }, 'latest')
  const push = { to: '0x' as const, data, order: 0, estimateGas, maxFee, maxFeePerDay: 2n * maxFee, reserved: 0n }
  const fee = (): string => formatPrice((account.lastFee ?? 0n) as Price)
  const advice = `look at the transactions of ${key.address} before you try again`
  const endMs = clock.now().monoMs + PATIENCE_MS
  for (let printed = ''; clock.now().monoMs < endMs; await clock.sleep(PENDING_PAUSE_MS)) {
    let text: string
    try {
      const state = await account.stateIn(await chain.newestBlock())
      const { outcome, receipt } = (await account.settle(state)) ?? {}
      const feed = outcome === 'taken' ? parseAddress(String(receipt?.['contractAddress'])) : undefined
      if (feed !== undefined) {
        print(`${checksumAddress(key.address)} owns it, and has paid ${fee()}.`)
        return checksumAddress(feed)
      }
      if (outcome !== undefined) throw new Error(`the deployment was ${outcome}: ${advice}`)
      const result = await account.send(push, state)
      text = explain(result, { name: `the deployment on chain ${chain.id}` }, { account })
      if (result !== 'pending' && !account.isPending) throw new Error(`${text}: it can cost ${fee()}`)
      if (result === 'pending' && account.isPending) continue
    } catch (error) {
      if (!(error instanceof ChainError && account.isPending)) throw error
      chain.changeServer()
      text = error.message
    }
    if (text !== printed) print(`Waiting: ${text}.`)
    printed = text
  }
  throw new Error(`the deployment is still in no block: ${advice}`)
}
