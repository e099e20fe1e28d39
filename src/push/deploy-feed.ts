import { ChainClient, ChainError } from '../chain/chain-client.ts'
import { latestPrice } from '../client/index.ts'
import { systemClock as clock } from '../lib/clock.ts'
import { getErrorMessage } from '../lib/errors.ts'
import { escapeUnprintable } from '../lib/text.ts'
import { type Address, toChecksumAddress, parseAddress } from '../protocol/address.ts'
import type { Hex } from '../protocol/hex.ts'
import { getVersionConstants } from '../protocol/members/network-version.ts'
import { type Price, formatPrice } from '../protocol/price.ts'
import type { SignerSet } from '../protocol/signer-set.ts'
import { isNonNegativeInteger, getRoundAt } from '../protocol/statement.ts'
import { Account, PENDING_POLL_INTERVAL_MS, type Payer } from './account.ts'
import { Chain } from './chain.ts'
import { encodeDeployment, encodeTransferOwnership } from './feed-contract.ts'
import { type FeedOptions, requireUsableOptions } from './feed-state.ts'
import { describeAttempt } from './feed-status.ts'
import { type NetworkRules, PinnedNetwork, requestAllNodes, getFeedSigners, fetchVersions } from './network-members.ts'
import { getDefaultWindowMs, getToleratedAgeMs, getWindowFloorMs } from './submission-window.ts'

interface DeployOptions extends Payer, Pick<FeedOptions, 'nodes' | 'pin' | 'heartbeatMs' | 'maxFee'> {
  /** The signers of a statically configured network. */
  readonly signers: SignerSet | undefined
  /** The pair and the source default to those of the network. */
  readonly pair: string | undefined
  readonly source: string | undefined
  /** The account to offer the feed to. If undefined, the paying account keeps it. */
  readonly owner: Address | undefined
  /** Defaults to the shortest window with which `push` is reliable. */
  readonly submissionWindowMs: number | undefined
  /** Shows a line to the user. */
  readonly print: (line: string) => void
}

/** Addresses are checksummed. */
export interface Deployment {
  readonly feed: string
  readonly chainId: bigint
  readonly submissionWindowMs: number
  readonly owner: string
  /** The account that can now call `acceptOwnership`. */
  readonly pendingOwner: string | undefined
  /** Why the feed could not be offered to the new owner. It is returned and not thrown, because the feed exists anyway. */
  readonly transferError: string | undefined
}

/** The fields of `/v1/network` that matter here. */
interface NetworkJson {
  readonly network: string
  readonly constants?: Omit<NetworkRules, 'network' | 'signers'> | null
  readonly signers?: readonly string[] | null
  readonly version?: { readonly id: string } | null
}

/** How long to wait for a transaction to be included in a block. */
const INCLUSION_TIMEOUT_MS = 600_000
/** The constructor takes the window as a uint32 of seconds. */
const MAX_WINDOW_MS = (2 ** 32 - 1) * 1_000
/** What `transferOwnership` needs at least. A lagging server that doesn't know the new feed yet would estimate too little. */
const MIN_TRANSFER_GAS = 50_000n

/** Deploys a feed, provided that the nodes have a price that it would accept. */
export async function deployFeed(options: DeployOptions): Promise<Deployment> {
  const { nodes, heartbeatMs, key, rpc, print } = options
  if (options.owner !== undefined && BigInt(options.owner) === 0n) {
    throw new Error('--owner is the zero address, which can never accept the feed. Pass the address of your multisig')
  }
  const present = await readNetwork(options)
  const { network, pairs, intervalMs } = present
  const { pair = pairs.length === 1 ? pairs[0] : undefined, source = present.source } = options
  if (pair === undefined || !pairs.includes(pair))
    throw new Error(`--pair must be ${escapeUnprintable(pairs.join(' or '))}`)
  const { signers, minimum, warning, fault } = getFeedSigners(present, getRoundAt(clock.now().wallMs, intervalMs))
  if (fault !== undefined) throw new Error(fault)
  requireUsableOptions({ intervalMs, signers }, { heartbeatMs, payer: key.address })
  print(`A feed for ${pair} of ${network}, from ${source}. A price needs the signatures of ${minimum} of these:`)
  for (const signer of signers) print(`  ${toChecksumAddress(signer)}`)
  if (warning !== undefined) print(`Warning: ${warning}.`)
  const submissionWindowMs = chooseWindowMs(present, options)

  const rules = { network, intervalMs, maxAgeMs: submissionWindowMs, signers, minimum }
  // A missed round is no reason to refuse the deployment.
  const toleratedAgeMs = Math.max(submissionWindowMs, getToleratedAgeMs(intervalMs))
  const price = await latestPrice(pair, { nodes, ...rules, maxAgeMs: toleratedAgeMs }).catch((cause: Error) => {
    throw new Error(`nothing was deployed, since the feed would get no price: ${cause.message}`, { cause })
  })
  if (price.source !== source) print(`Warning: the feed gets no price while the network has them from ${price.source}.`)

  const clients = rpc.map((url) => new ChainClient(url, clock))
  const chain = new Chain(clock, clients, options.chainId)
  await chain.fetchNewestBlock()
  const sender = { chain, account: new Account({ clock, chain }, key), options }
  const feed = await deployContract(sender, encodeDeployment({ ...rules, pair, source }))
  const owner = toChecksumAddress(key.address)
  const transfer = await settleOwnership(sender, feed)
  return { feed: toChecksumAddress(feed), chainId: chain.id, submissionWindowMs, owner, ...transfer }
}

/**
 * The current settings of a network, with the source that it will keep and the longest quiet period that it plans. The signers
 * come from the user or from signed versions, never from what a node merely reports.
 */
async function readNetwork({ nodes, pin, signers }: DeployOptions): Promise<NetworkRules> {
  if (pin !== undefined) {
    const pinned = new PinnedNetwork({ clock, fetchVersions }, pin)
    const fault = await pinned.read(nodes)
    const { current: present, versions, longestQuietPeriodMs } = pinned
    if (present === undefined) throw new Error(fault ?? 'the first round of the network has not begun: try again then')
    const { source } = (versions.at(-1) ?? present).version
    return { ...getVersionConstants(present.version), source, quietPeriodMs: longestQuietPeriodMs }
  }
  const response = await Promise.any(requestAllNodes(nodes, '/v1/network')).catch(() => undefined)
  const { network, constants, version, signers: reported } = (response ?? {}) as NetworkJson
  if (!constants || !reported || !isNonNegativeInteger(constants.quietPeriodMs)) {
    throw new Error('no --node responds with the signers of a network: check the URLs')
  }
  if (signers !== undefined && !version) return { ...constants, network, signers }
  const trust = version ? `--pin ${version.id}` : `--signers ${reported.join(',')}`
  throw new Error(`say whom the feed trusts. If a member of the network confirms it, use: ${escapeUnprintable(trust)}`)
}

/** Validates the user's submission window or chooses one, and prints what it means. */
function chooseWindowMs(network: NetworkRules, { submissionWindowMs, print }: DeployOptions): number {
  const floorMs = getWindowFloorMs(network)
  const defaultMs = getDefaultWindowMs(network)
  const windowMs = submissionWindowMs ?? defaultMs
  const seconds = windowMs / 1_000
  if (windowMs <= floorMs) {
    throw new Error(
      `--submission-window is ${seconds} s, but it must be longer than a round plus the quiet period, ` +
        `${floorMs / 1_000} s. Omit it to get ${defaultMs / 1_000} s`,
    )
  }
  if (windowMs > MAX_WINDOW_MS) throw new Error(`--submission-window is ${seconds} s, more than a feed can store`)
  const rounds = Math.ceil(windowMs / network.intervalMs)
  print(
    `The feed accepts prices that are up to ${seconds} s old, so a submitter can choose among up to ${rounds} rounds.`,
  )
  if (windowMs < defaultMs) {
    print(`Warning: with a window below ${defaultMs / 1_000} s, updates can be late, or revert and still cost gas.`)
  }
  return windowMs
}

interface Sender {
  readonly chain: Chain
  readonly account: Account
  readonly options: DeployOptions
}

/** @returns the address of the new contract */
async function deployContract(sender: Sender, data: Hex): Promise<Address> {
  const { account, options } = sender
  const receipt = await sendAndWait(sender, { name: 'the deployment', to: '0x', data, minGas: 0n })
  const feed = parseAddress(String(receipt['contractAddress']))
  if (feed === undefined)
    throw new Error(`the deployment's receipt has no contract address: ${getRetryAdvice(account)}`)
  options.print(
    `${toChecksumAddress(account.address)} deployed ${toChecksumAddress(feed)}, and paid ${formatFee(account)}.`,
  )
  return feed
}

/** Offers the feed to `--owner`, or warns that the paying key keeps it. */
async function settleOwnership(
  sender: Sender,
  feed: Address,
): Promise<Pick<Deployment, 'pendingOwner' | 'transferError'>> {
  const { owner, key, print } = sender.options
  const payer = toChecksumAddress(key.address)
  if (owner === undefined || owner === key.address) {
    print(
      `Warning: ${payer} owns the feed, so anyone who steals this key can replace the signers and store any price. If the ` +
        'feed protects real value, give it to a multisig: deploy with --owner ADDRESS, or see "Ownership" in docs/contracts.md.',
    )
    return { pendingOwner: undefined, transferError: undefined }
  }

  const pendingOwner = toChecksumAddress(owner)
  const data = encodeTransferOwnership(owner)
  try {
    await sendAndWait(sender, { name: 'the call to transferOwnership', to: feed, data, minGas: MIN_TRANSFER_GAS })
  } catch (error) {
    const transferError =
      `the feed was deployed, but it was not offered to ${pendingOwner}: ${getErrorMessage(error)}. Don't deploy again. ` +
      `${payer} still owns the feed, and has to call transferOwnership; see "Ownership" in docs/contracts.md`
    return { pendingOwner: undefined, transferError }
  }
  print(
    `The feed has been offered to ${pendingOwner}, which must now call acceptOwnership() on it (calldata 0x79ba5097). ` +
      `Until then, ${payer} remains the owner, and anyone who steals its key can store any price. After that, ` +
      `"push --pin" can't update the signers by itself; it reports the transaction that the new owner has to send.`,
  )
  return { pendingOwner, transferError: undefined }
}

interface Call {
  /** What messages call the transaction. */
  readonly name: string
  /** `0x` creates a contract. */
  readonly to: Hex
  readonly data: Hex
  readonly minGas: bigint
}

/**
 * Sends a transaction, raises its fees if necessary, and waits until it is in a block.
 *
 * @returns its receipt
 */
async function sendAndWait(
  { chain, account, options }: Sender,
  { name, to, data, minGas: leastGas }: Call,
): Promise<Readonly<Record<string, unknown>>> {
  const maxFee = options.maxFee ?? 10n * chain.traits.maxFee
  const estimateGas = async (): Promise<bigint> => {
    const call = { from: account.address, data, ...(to !== '0x' && { to }) }
    const estimate = await chain.callForNumber('eth_estimateGas', call, 'latest')
    return estimate > leastGas ? estimate : leastGas
  }
  const push = { to, data, order: 0, estimateGas, maxFee, maxFeePerDay: 2n * maxFee, reservedTransactions: 0n }
  const endMs = clock.now().monoMs + INCLUSION_TIMEOUT_MS
  for (let printed = ''; clock.now().monoMs < endMs; await clock.sleep(PENDING_POLL_INTERVAL_MS)) {
    let status: string
    try {
      const state = await account.readState(await chain.fetchNewestBlock())
      const { outcome, receipt } = (await account.settle(state)) ?? {}
      if (outcome === 'taken' && receipt !== undefined) return receipt
      if (outcome !== undefined) throw new Error(`${name} was ${outcome}: ${getRetryAdvice(account)}`)
      const result = await account.send(push, state)
      status = describeAttempt(result, { name: `${name} on chain ${chain.id}` }, { account })
      if (result !== 'pending' && !account.isPending) throw new Error(`${status}: it can cost ${formatFee(account)}`)
      if (result === 'pending' && account.isPending) continue
    } catch (error) {
      if (!(error instanceof ChainError && account.isPending)) throw error
      chain.demoteEndpoint()
      status = error.message
    }
    if (status !== printed) options.print(`Waiting: ${status}.`)
    printed = status
  }
  throw new Error(`${name} is still in no block: ${getRetryAdvice(account)}`)
}

function formatFee({ lastFee = 0n }: Account): string {
  return formatPrice(lastFee as Price)
}

function getRetryAdvice({ address }: Account): string {
  return `look at the transactions of ${address} before you try again`
}
