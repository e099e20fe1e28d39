import type { PendingVersion } from '../../src/members/attempt-pool.ts'
import { isLockInForce } from '../../src/members/certificates.ts'
import { type AgreementOptions, NO_DECISIONS, NetworkAgreement } from '../../src/members/network-agreement.ts'
import type { Address } from '../../src/protocol/address.ts'
import {
  type NetworkChange,
  type NetworkVersion,
  NO_VERSION,
  getChangeId,
} from '../../src/protocol/members/network-version.ts'
import type { Round } from '../../src/protocol/statement.ts'
import type { VersionChain } from '../../src/protocol/members/version-chain.ts'

/** The agreement verifies no signatures, so all of them can be the same. */
export const PLACEHOLDER_SIGNATURE = new Uint8Array(65)

/** The constants of a simulated network that has no members yet. */
export const DRAFT_VERSION: NetworkVersion = {
  network: 'simulated-members',
  number: 0,
  parent: NO_VERSION,
  firstRound: 0 as Round,
  pairs: ['ETH-USD'],
  source: 'coinbase',
  interval: 10_000,
  quietPeriod: 1_000,
  minimum: 2,
  maximum: 16,
  deviation: 10_000_000,
  members: [],
}

type Identity = Omit<AgreementOptions, 'chain' | 'decisions'>

/** The agreement of this version, or that of a release behind an adapter. */
export type Agreement = Omit<NetworkAgreement, 'getRoundAt'>
export type AgreementFactory = (options: AgreementOptions) => Agreement

const createCurrentAgreement: AgreementFactory = (options) => new NetworkAgreement(options)

/** A node that decides on the versions of its network. */
export interface AgreementNode {
  readonly identity: Identity
  /** Whether it forgets what it has signed when it restarts, as a dishonest one might say. */
  readonly forgets: boolean
  readonly open: AgreementFactory
  /** What survives a crash. */
  disk: Pick<AgreementOptions, 'chain' | 'decisions'>
  agreement: Agreement
}

/** What a node tells another one. */
export interface AgreementMessage {
  readonly chain: VersionChain
  readonly pending: PendingVersion
}

export function createAddresses(count: number): readonly Address[] {
  return Array.from({ length: count }, (_, index) => `0x${(index + 1).toString(16).padStart(40, '0')}` as Address)
}

/** The constants of a statically configured network. */
export function createRootVersion(signers: readonly Address[], minimum: number): NetworkVersion {
  const members = signers.map((signer) => ({ signer, name: '', fromRound: 0 as Round, toRound: 0 as Round }))
  return { ...DRAFT_VERSION, minimum, members }
}

export function createAgreementNode(
  identity: Identity,
  { forgets = false, open = createCurrentAgreement }: { forgets?: boolean; open?: AgreementFactory | undefined } = {},
): AgreementNode {
  const disk = { chain: [], decisions: NO_DECISIONS }
  return { identity, forgets, open, disk, agreement: open({ ...identity, ...disk }) }
}

/** The process ends, and begins again with what is on its disk. */
export function restartNode(node: AgreementNode): void {
  if (node.forgets) node.disk = { ...node.disk, decisions: NO_DECISIONS }
  node.agreement = node.open({ ...node.identity, ...node.disk })
}

export function approveChange(node: AgreementNode, change: NetworkChange): void {
  node.agreement.approve(change)
  node.disk = { ...node.disk, decisions: node.agreement.decisions }
}

/**
 * Signs everything that is due.
 *
 * @param crashes - called before each signature, when its decision is on the disk
 * @returns whether the node signed anything
 */
export function signDueTasks(node: AgreementNode, nowMs: number, crashes: () => boolean = () => false): boolean {
  const { agreement } = node
  for (let hasSigned = false; ; hasSigned = true) {
    node.disk = { chain: agreement.chain, decisions: agreement.decisions }
    const task = agreement.getNextTask(nowMs)
    if (task === undefined) return hasSigned
    node.disk = { ...node.disk, decisions: task.decisions }
    if (crashes()) {
      restartNode(node)
      return hasSigned
    }
    agreement.completeTask(task, PLACEHOLDER_SIGNATURE, nowMs)
  }
}

/** The change that `gossip-price members` tells the operators of these nodes to make first, since one of them has signed it. */
export function findLockedChange(nodes: readonly AgreementNode[]): NetworkChange | undefined {
  const [latest] = nodes
    .filter(({ agreement }) => isLockInForce(agreement.lock, agreement.pending.certificates ?? []))
    .map(({ agreement }) => agreement.lock)
    .toSorted((a, b) => b.signedNumber - a.signedNumber)
  const changes = nodes.flatMap(({ agreement }) => agreement.pending.changes)
  return changes.find((change) => getChangeId(change) === latest?.signedChange)
}

export function createMessage({ disk, agreement }: AgreementNode): AgreementMessage {
  return { chain: disk.chain, pending: agreement.pending }
}

/** @returns whether the message contained anything new, and why its chain was rejected, if it was */
export function deliverMessage(
  { agreement }: AgreementNode,
  { chain, pending }: AgreementMessage,
  nowMs: number,
): { readonly isNew: boolean; readonly fault: string | undefined } {
  const before = agreement.chain
  const fault = chain.length === 0 ? undefined : agreement.receiveChain(chain, nowMs, pending.approvals)?.error
  return { isNew: agreement.receivePending(pending) || agreement.chain !== before, fault }
}

/** @throws when the chain in the message is rejected */
export function deliverOrThrow(node: AgreementNode, message: AgreementMessage, nowMs: number): void {
  const { fault } = deliverMessage(node, message, nowMs)
  if (fault !== undefined) throw new Error(`a chain is rejected: ${fault}`)
}

/** Every node hears every other one, and signs. */
export function exchangeAllMessages(nodes: readonly AgreementNode[], nowMs: number): void {
  for (const from of nodes) {
    for (const to of nodes) {
      if (from === to) continue
      deliverOrThrow(to, createMessage(from), nowMs)
      signDueTasks(to, nowMs)
    }
  }
}
