import type { Random } from '../../src/lib/clock.ts'
import type { Address } from '../../src/protocol/address.ts'
import {
  type NetworkChange,
  type NetworkVersion,
  getChangeId,
  getVersionChangeId,
  getVersionChange,
} from '../../src/protocol/members/network-version.ts'
import { getElectors } from '../../src/protocol/members/version-chain.ts'
import {
  type AgreementNode,
  DRAFT_VERSION,
  approveChange,
  createAddresses,
  createRootVersion,
  exchangeAllMessages,
  findLockedChange,
  createMessage,
  createAgreementNode,
  deliverOrThrow,
  restartNode,
  signDueTasks,
} from './agreement-node.ts'
import { drawOne, drawSome, drawInteger } from '../runtime/random-streams.ts'

export interface ChangeSimulationResult {
  /** Versions that were agreed on. */
  readonly versions: number
  /** Places in the chain for which more than one version was complete, with the same change. */
  readonly repeated: number
}

/**
 * Simulates members that change their network while messages are lost, processes crash, one member forgets what it has
 * signed, and operators approve whatever they please, each at another time.
 *
 * @throws when nodes disagree, or when they make no progress although all work again
 */
export function simulateChanges(random: Random, { steps = 400 } = {}): ChangeSimulationResult {
  const addresses = createAddresses(9)
  const size = drawInteger(random, 3, 6)
  const root = {
    kind: 'configured',
    version: createRootVersion(addresses.slice(0, size), computeSafeQuorum(size)),
  } as const
  const nodes = addresses.map((own, index) => createAgreementNode({ root, localSigner: own }, { forgets: index === 0 }))
  /** By place in the chain: the versions that were complete somewhere. */
  const complete: Map<string, string>[] = []
  let nowMs = 100 * DRAFT_VERSION.interval
  /** Nodes that reach only each other. */
  let cut: readonly AgreementNode[] = []

  const check = ({ disk }: AgreementNode): void => {
    for (const [place, { id, version }] of disk.chain.entries()) {
      const versions = (complete[place] ??= new Map())
      versions.set(id, getVersionChangeId(version))
      if (new Set(versions.values()).size > 1) throw new Error(`two changes were made in place ${place}`)
    }
  }
  const crashes = (): boolean => random() < 0.02

  for (let step = 0; step < steps; step++) {
    const node = drawOne(random, nodes)
    const chance = random()
    const other = drawOne(random, nodes)
    if (chance < 0.02) cut = drawSome(random, nodes, drawInteger(random, 0, 4))
    else if (chance < 0.8) {
      if (cut.includes(node) === cut.includes(other)) deliverOrThrow(node, createMessage(other), nowMs)
    } else if (chance < 0.82) restartNode(node)
    else if (chance < 0.87) node.agreement.retry(nowMs)
    else if (chance < 0.92) nowMs += DRAFT_VERSION.interval
    else if (chance < 0.985) {
      const { changes } = node.agreement.pending
      if (changes.length > 0) approveChange(node, drawOne(random, changes))
    } else approveChange(node, drawChange(node.agreement.next.parent, { random, addresses }))
    signDueTasks(node, nowMs, crashes)
    check(node)
  }

  // Everything works again, and all approve what one of them proposes.
  exchangeAllMessages(nodes, nowMs)
  exchangeAllMessages(nodes, nowMs)
  const final = { ...drawChange(nodes[0]?.agreement.next.parent, { random, addresses }), deviation: 77 }
  for (let turn = 0; ; turn++) {
    const { chain } = (nodes[0] as AgreementNode).agreement
    const tip = chain.at(-1)
    if (nodes.every(({ agreement }) => agreement.chain.at(-1)?.id === tip?.id) && tip?.version.deviation === 77) break
    if (turn > 100) throw new Error('there is no agreement although everything works')
    // The operators talk to each other, and agree on what to approve.
    const length = Math.max(...nodes.map(({ agreement }) => agreement.chain.length))
    const upToDate = nodes.filter(({ agreement }) => agreement.chain.length === length)
    const [firstPending] = upToDate
      .flatMap(({ agreement }) => agreement.pending.changes)
      .toSorted((a, b) => (getChangeId(a) < getChangeId(b) ? -1 : 1))
    const change = findLockedChange(upToDate) ?? firstPending ?? final
    for (const node of upToDate) {
      const approved = node.agreement.decisions.change
      if (approved === undefined || getChangeId(approved) !== getChangeId(change)) approveChange(node, change)
    }
    // Each node retries about once in a round of 10 seconds.
    for (const node of drawSome(random, nodes, nodes.length)) {
      node.agreement.retry(nowMs)
      if (signDueTasks(node, nowMs)) exchangeAllMessages(nodes, nowMs)
    }
    exchangeAllMessages(nodes, nowMs)
    for (const node of nodes) check(node)
    nowMs += DRAFT_VERSION.interval
  }
  return { versions: complete.length, repeated: complete.filter((versions) => versions.size > 1).length }
}

/** The smallest quorum of which any two share more than one signer. */
function computeSafeQuorum(members: number): number {
  return Math.floor((members + 1) / 2) + 1
}

function drawChange(
  parent: NetworkVersion | undefined,
  { random, addresses }: { readonly random: Random; readonly addresses: readonly Address[] },
): NetworkChange {
  if (parent === undefined) throw new Error('a configured network has a first version')
  const members = new Set(getElectors(parent))
  for (let changes = drawInteger(random, 1, 2); changes > 0; changes--) {
    const address = drawOne(random, addresses)
    if (!members.delete(address)) members.add(address)
  }
  for (const address of addresses) if (members.size < 3) members.add(address)
  return {
    ...getVersionChange(parent),
    minimum: computeSafeQuorum(members.size),
    deviation: drawInteger(random, 10_000_000, 10_000_999),
    members: [...members].toSorted().map((signer) => ({ signer, name: '' })),
  }
}
