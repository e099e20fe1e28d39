import * as v from 'valibot'
import { latestPrice } from '../../client/index.ts'
import { ChainClient, ChainError } from '../../core/sources/chain/chain-client.ts'
import { systemClock as clock } from '../../lib/clock.ts'
import { getErrorMessage } from '../../lib/errors.ts'
import { getClientOptions } from '../../lib/http/node-http.ts'
import { escapeUnprintable } from '../../lib/text.ts'
import { type Address, toChecksumAddress, parseAddress } from '../../protocol/address.ts'
import type { Hex } from '../../protocol/hex.ts'
import { type VersionId, getVersionSettings } from '../../protocol/members/network-version.ts'
import type { SignerSet } from '../../protocol/signer-set.ts'
import { isNonNegativeInteger, getRoundAt } from '../../protocol/statement.ts'
import { Account, PENDING_POLL_INTERVAL_MS, type Payer, type Receipt } from './account.ts'
import { Chain } from './chain.ts'
import { type FeedSigners, encodeDeployment, encodeTransferOwnership } from './feed-contract.ts'
import { type FeedOptions, validateFeedOptions } from './feed-options.ts'
import { describeAttempt, formatEther } from './feed-status.ts'
import { maxBigInt } from './fees.ts'
import { fetchVersions, requestAnyNode } from './node-requests.ts'
import { type FeedNetworkSettings, PinnedNetwork, getRequiredSigners } from './pinned-network.ts'
import { getDefaultWindowMs, getToleratedAgeMs, getWindowFloorMs } from './submission-window.ts'

interface DeployOptions extends Payer, Pick<FeedOptions, 'nodes' | 'pin' | 'heartbeatMs' | 'maxFee'> {
  /** The signers of a statically configured network. */
  readonly signers: SignerSet | undefined
  /** Defaults to the network's only pair. */
  readonly pair: string | undefined
  /** Defaults to the network's price source. */
  readonly source: string | undefined
  /** The account to which ownership of the feed is offered. If undefined, the paying account remains the owner. */
  readonly owner: Address | undefined
  /** How old a price may be when it is submitted. It defaults to the shortest window with which `push` is reliable. */
  readonly submissionWindowMs: number | undefined
  /** Shows a line to the user. */
  readonly print: (line: string) => void
}

/** The result of a deployment. Its addresses are checksummed. */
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

/** Declares the type of a field without validating it. The field may even be missing. */
function unchecked<Value>(): v.GenericSchema<Value> {
  return v.optional(v.unknown()) as v.GenericSchema<Value>
}

/**
 * The fields of a node's `/v1/network` response that a deployment uses. Only two are validated: `quietPeriodMs` rules out nodes that
 * don't know their network's settings, and `signers` rules out open networks, which have no signer list.
 */
const ClosedNetworkSchema = v.object({
  network: unchecked<FeedNetworkSettings['network']>(),
  constants: v.object({
    pairs: unchecked<FeedNetworkSettings['pairs']>(),
    source: unchecked<FeedNetworkSettings['source']>(),
    intervalMs: unchecked<number>(),
    quietPeriodMs: v.custom<number>(isNonNegativeInteger),
    minimumSigners: unchecked<number>(),
    maximumSigners: unchecked<number>(),
  }),
  // Any truthy value passes.
  signers: v.custom<readonly string[]>(Boolean),
  /** Null or missing in a statically configured network. */
  version: unchecked<{ readonly id: string } | null | undefined>(),
})

/** How long to wait for a transaction to be included in a block. */
const INCLUSION_TIMEOUT_MS = 600_000
/** The contract's constructor takes the submission window as a uint32 of seconds. */
const MAX_WINDOW_MS = (2 ** 32 - 1) * 1_000
/** The minimum gas for `transferOwnership`. A lagging RPC endpoint that doesn't know the new feed yet would estimate too little. */
const MIN_TRANSFER_GAS = 50_000n
/** A deployment needs much more gas than a price update, so its default fee limit is this multiple of an update's. */
const DEFAULT_MAX_FEE_MULTIPLE = 10n

/**
 * Deploys a feed: a smart contract that stores the network's newest price of one pair. Nothing is deployed unless the nodes have
 * a price that the feed would accept.
 */
export async function deployFeed(options: DeployOptions): Promise<Deployment> {
  const { nodes, key, rpc, print } = options
  if (options.owner !== undefined && BigInt(options.owner) === 0n) {
    throw new Error('--owner is the zero address, which can never accept the feed. Pass the address of your multisig')
  }

  const settings = await fetchNetworkSettings(options)
  const { network, intervalMs } = settings
  const pair = choosePair(settings, options)
  const source = options.source ?? settings.source
  const { signers, minimum, warning } = chooseSigners(settings, options)
  print(`Preparing a feed for ${pair} of network ${network}, with prices from ${source}.`)
  print(`A price needs signatures from ${minimum} of these signers:`)
  for (const signer of signers) print(`  ${toChecksumAddress(signer)}`)
  if (warning !== undefined) print(`Warning: ${warning}.`)
  const submissionWindowMs = chooseWindowMs(settings, options)

  const terms = { network, intervalMs, maxAgeMs: submissionWindowMs, signers, minimum }
  // The newest price may be older than the submission window if the network missed a round, which shouldn't prevent a deployment.
  const toleratedAgeMs = Math.max(submissionWindowMs, getToleratedAgeMs(intervalMs))
  const price = await latestPrice(pair, { ...getClientOptions(nodes), ...terms, maxAgeMs: toleratedAgeMs }).catch(
    (cause: Error) => {
      throw new Error(`nothing was deployed, because the feed would get no price: ${cause.message}`, { cause })
    },
  )
  if (price.source !== source) {
    print(`Warning: the feed will get no prices as long as the network fetches them from ${price.source}.`)
  }

  const clients = rpc.map((url) => new ChainClient(url, clock))
  const chain = new Chain(clock, clients, options.chainId)
  await chain.fetchNewestBlock()
  const sender = { chain, account: new Account({ clock, chain }, key), options }
  const feed = await deployContract(sender, encodeDeployment({ ...terms, pair, source }))
  const owner = toChecksumAddress(key.address)
  const transfer = await offerOwnership(sender, feed)
  return { feed: toChecksumAddress(feed), chainId: chain.id, submissionWindowMs, owner, ...transfer }
}

/**
 * Returns the network's settings. The signers come from `--signers`, or from the signed membership documents (versions) that `--pin`
 * identifies. A node's unsigned claim about the signers is never trusted.
 */
async function fetchNetworkSettings({ nodes, pin, signers }: DeployOptions): Promise<FeedNetworkSettings> {
  if (pin !== undefined) return fetchPinnedSettings(nodes, pin)

  const response = await requestAnyNode(nodes, '/v1/network')
  if (!v.is(ClosedNetworkSchema, response)) {
    throw new Error("no --node responded with its network's signers: check the URLs")
  }
  const { network, constants, version, signers: reportedSigners } = response
  if (signers !== undefined && !version) return { ...constants, network, signers }

  const suggestion = version ? `--pin ${version.id}` : `--signers ${reportedSigners.join(',')}`
  throw new Error(
    `specify which signers the feed should trust. If a member of the network confirms it, use: ${escapeUnprintable(suggestion)}`,
  )
}

/**
 * Returns the current settings of the network that `--pin` identifies. A feed's source and submission window can't be changed
 * later, so the result uses the source of the newest planned version, and the longest planned quiet period.
 */
async function fetchPinnedSettings(nodes: readonly string[], pin: VersionId): Promise<FeedNetworkSettings> {
  const network = new PinnedNetwork({ clock, fetchVersions }, pin)
  const failure = await network.refresh(nodes)
  const { currentPeriod, periods, longestQuietPeriodMs } = network
  if (currentPeriod === undefined) {
    throw new Error(failure?.error ?? "the network's first round has not started yet: try again once it has")
  }

  const { source } = (periods.at(-1) ?? currentPeriod).version
  return { ...getVersionSettings(currentPeriod.version), source, quietPeriodMs: longestQuietPeriodMs }
}

/** `--pair` is only required if the network has more than one pair. */
function choosePair({ pairs }: FeedNetworkSettings, options: DeployOptions): string {
  const pair = options.pair ?? (pairs.length === 1 ? pairs[0] : undefined)
  if (pair === undefined || !pairs.includes(pair)) {
    throw new Error(`--pair must be ${escapeUnprintable(pairs.join(' or '))}`)
  }
  return pair
}

/** Returns the feed's signer list, provided that `push` could keep a feed with this list up to date. */
function chooseSigners(
  settings: FeedNetworkSettings,
  { heartbeatMs, key }: DeployOptions,
): FeedSigners & { readonly warning?: string } {
  const { intervalMs } = settings
  const required = getRequiredSigners(settings, getRoundAt(clock.now().wallMs, intervalMs))
  if (required.blocker !== undefined) throw new Error(required.blocker)

  const invalid = validateFeedOptions({ intervalMs, signers: required.signers }, { heartbeatMs, payer: key.address })
  if (invalid !== undefined) throw new Error(invalid.error)
  return required
}

/** Validates the user's submission window or chooses one, and prints what it means. */
function chooseWindowMs(network: FeedNetworkSettings, { submissionWindowMs, print }: DeployOptions): number {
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
  if (feed === undefined) {
    throw new Error(`the deployment's receipt has no contract address: ${getRetryAdvice(account)}`)
  }

  const payer = toChecksumAddress(account.address)
  options.print(`${payer} deployed ${toChecksumAddress(feed)}, and paid a fee of ${formatEther(account.lastFee)}.`)
  return feed
}

/** Offers ownership of the feed to `--owner`, or warns that the paying account remains the owner. */
async function offerOwnership(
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
  /** How messages refer to the transaction. */
  readonly name: string
  /** The contract to call, or `0x` to deploy one. */
  readonly to: Hex
  readonly data: Hex
  /** A lower bound for the gas estimate. */
  readonly minGas: bigint
}

/**
 * Sends a transaction, raises its fees if necessary, and waits until it is in a block.
 *
 * @returns the transaction's receipt
 */
async function sendAndWait(sender: Sender, call: Call): Promise<Receipt> {
  const { chain, account, options } = sender
  const { name, to, data } = call
  const maxFee = options.maxFee ?? DEFAULT_MAX_FEE_MULTIPLE * chain.traits.maxFee
  const request = {
    to,
    data,
    sequence: 0,
    estimateGas: () => estimateGas(sender, call),
    maxFee,
    // The deployment and the ownership transfer are the only two transactions.
    maxFeePerDay: 2n * maxFee,
    reservedTransactions: 0n,
  }

  let lastStatus = ''
  function printStatus(status: string): void {
    if (status !== lastStatus) options.print(`Waiting: ${status}.`)
    lastStatus = status
  }

  const deadlineMs = clock.now().monoMs + INCLUSION_TIMEOUT_MS
  while (clock.now().monoMs < deadlineMs) {
    try {
      const accountState = await account.readState(await chain.fetchNewestBlock())
      const { outcome, receipt } = (await account.settle(accountState)) ?? {}
      if (outcome === 'taken' && receipt !== undefined) return receipt
      if (outcome !== undefined) throw new Error(`${name} was ${outcome}: ${getRetryAdvice(account)}`)

      const result = await account.send(request, accountState)
      const status = describeAttempt(result, { name: `${name} on chain ${chain.id}` }, { account })
      // The result `pending` may refer to any transaction of the account, even one that another process sent.
      // `account.isPending` is true only for a transaction that this process sent.
      const wasNeverSent = result !== 'pending' && !account.isPending
      if (wasNeverSent) throw new Error(`${status}: the estimated fee is ${formatEther(account.lastFee)}`)
      // There is nothing new to report while this process's own transaction is still pending.
      const isUnchanged = result === 'pending' && account.isPending
      if (!isUnchanged) printStatus(status)
    } catch (error) {
      // Once the transaction has been sent, a failed RPC request must not end the wait, because it may still be included.
      if (!(error instanceof ChainError && account.isPending)) throw error
      chain.demoteEndpoint()
      printStatus(error.message)
    }
    await clock.sleep(PENDING_POLL_INTERVAL_MS)
  }
  throw new Error(`timed out waiting for ${name} to be included in a block: ${getRetryAdvice(account)}`)
}

async function estimateGas({ chain, account }: Sender, { to, data, minGas }: Call): Promise<bigint> {
  const from = account.address
  const transaction = to === '0x' ? { from, data } : { from, data, to }
  return maxBigInt(await chain.callForNumber('eth_estimateGas', transaction, 'latest'), minGas)
}

function getRetryAdvice({ address }: Account): string {
  return `check the transactions of ${address} on a block explorer before you try again`
}
