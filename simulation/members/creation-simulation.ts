import type { Random } from '../../src/lib/clock.ts'
import type { Address } from '../../src/protocol/address.ts'
import { getChangeId, getVersionChangeId, getVersionChange } from '../../src/protocol/members/network-version.ts'
import { getElectors } from '../../src/protocol/members/version-chain.ts'
import {
  type AgreementMessage,
  type AgreementNode,
  DRAFT_VERSION,
  approveChange,
  createAddresses,
  exchangeAllMessages,
  createMessage,
  createAgreementNode,
  deliverOrThrow,
  restartNode,
  signDueTasks,
} from './agreement-node.ts'
import { drawOne, drawSome, drawInteger } from '../runtime/random-streams.ts'

export interface CreationSimulationResult {
  /** Versions that all of their members have signed, although the founder has named others since. */
  readonly late: number
}

/**
 * Simulates a founder that names the first members again and again, while signatures arrive late or never and processes
 * crash.
 *
 * @throws when there are two first versions, or none although everything works again
 */
export function simulateCreation(random: Random, { steps = 300 } = {}): CreationSimulationResult {
  const addresses = createAddresses(6)
  const founder = addresses[0] as Address
  const nodes = addresses.map((own) =>
    createAgreementNode({
      root: { kind: 'founder', founder },
      localSigner: own,
      draft: own === founder ? DRAFT_VERSION : undefined,
    }),
  )
  const founding = nodes[0] as AgreementNode
  const underWay: { readonly to: AgreementNode; readonly message: AgreementMessage }[] = []
  const first = new Set<string>()
  const late = new Set<string>()
  let nowMs = 100 * DRAFT_VERSION.interval

  const name = (others: readonly Address[]): void => {
    const members = [founder, ...others].map((signer) => ({ signer, name: '' }))
    if (founding.disk.chain.length === 0) approveChange(founding, { ...getVersionChange(DRAFT_VERSION), members })
  }
  const check = ({ disk, agreement }: AgreementNode): void => {
    for (const { id } of disk.chain.slice(0, 1)) first.add(id)
    if (first.size > 1) throw new Error('there are two first versions')
    const named = founding.disk.decisions.change
    for (const { id, version, signatures } of agreement.pending.proposed) {
      const isSigned = getElectors(version).every((signer) => signatures.has(signer))
      if (isSigned && named !== undefined && getVersionChangeId(version) !== getChangeId(named)) late.add(id)
    }
  }

  for (let step = 0; step < steps; step++) {
    const node = drawOne(random, nodes)
    const chance = random()
    if (chance < 0.4) underWay.push({ to: drawOne(random, nodes), message: createMessage(node) })
    else if (chance < 0.85) {
      // In any order, and some of them never.
      const [delivered] = underWay.splice(drawInteger(random, 0, underWay.length), 1)
      if (delivered !== undefined) deliverOrThrow(delivered.to, delivered.message, nowMs)
      if (delivered !== undefined) signDueTasks(delivered.to, nowMs)
    } else if (chance < 0.88) restartNode(node)
    else if (chance < 0.92) nowMs += DRAFT_VERSION.interval
    else if (chance < 0.95) founding.agreement.retry(nowMs)
    else name(drawSome(random, addresses.slice(1), drawInteger(random, 1, 5)))
    signDueTasks(node, nowMs, () => random() < 0.02)
    for (const each of nodes) check(each)
  }

  name(addresses.slice(1))
  for (let turn = 0; nodes.some(({ disk }) => disk.chain.length === 0); turn++) {
    if (turn > 10) throw new Error('there is no first version although everything works')
    founding.agreement.retry(nowMs)
    signDueTasks(founding, nowMs)
    exchangeAllMessages(nodes, nowMs)
    for (const node of nodes) check(node)
    nowMs += DRAFT_VERSION.interval
  }
  return { late: late.size }
}
