import type { Random } from '../src/lib/clock.ts'
import type { Address } from '../src/protocol/address.ts'
import { changeId, changeIdOf, changeOf } from '../src/protocol/members/network-version.ts'
import { electorsOf } from '../src/protocol/members/version-chain.ts'
import {
  type AgreementMessage,
  type AgreementNode,
  DRAFT,
  approve,
  createAddresses,
  exchangeAll,
  messageOf,
  openNode,
  receive,
  restart,
  work,
} from './agreement-node.ts'
import { drawOne, drawSome, drawWhole } from './random-streams.ts'

export interface FoundingRun {
  /** Versions that all of their members have signed, although the founder has named others since. */
  readonly late: number
}

/**
 * Simulates a founder that names the first members again and again, while signatures arrive late or never and processes
 * crash.
 *
 * @throws when there are two first versions, or none although everything works again
 */
export function simulateFounding(random: Random, { steps = 300 } = {}): FoundingRun {
  const addresses = createAddresses(6)
  const founder = addresses[0] as Address
  const nodes = addresses.map((own) =>
    openNode({ root: { kind: 'founder', founder }, own, draft: own === founder ? DRAFT : undefined }),
  )
  const founding = nodes[0] as AgreementNode
  const underWay: { readonly to: AgreementNode; readonly message: AgreementMessage }[] = []
  const first = new Set<string>()
  const late = new Set<string>()
  let nowMs = 100 * DRAFT.interval

  const name = (others: readonly Address[]): void => {
    const members = [founder, ...others].map((signer) => ({ signer, name: '' }))
    if (founding.disk.chain.length === 0) approve(founding, { ...changeOf(DRAFT), members })
  }
  const check = ({ disk, agreement }: AgreementNode): void => {
    for (const { id } of disk.chain.slice(0, 1)) first.add(id)
    if (first.size > 1) throw new Error('there are two first versions')
    const named = founding.disk.decisions.change
    for (const { id, version, signatures } of agreement.pending.proposed) {
      const isSigned = electorsOf(version).every((signer) => signatures.has(signer))
      if (isSigned && named !== undefined && changeIdOf(version) !== changeId(named)) late.add(id)
    }
  }

  for (let step = 0; step < steps; step++) {
    const node = drawOne(random, nodes)
    const chance = random()
    if (chance < 0.4) underWay.push({ to: drawOne(random, nodes), message: messageOf(node) })
    else if (chance < 0.85) {
      // In any order, and some of them never.
      const [delivered] = underWay.splice(drawWhole(random, 0, underWay.length), 1)
      if (delivered !== undefined) receive(delivered.to, delivered.message, nowMs)
      if (delivered !== undefined) work(delivered.to, nowMs)
    } else if (chance < 0.88) restart(node)
    else if (chance < 0.92) nowMs += DRAFT.interval
    else if (chance < 0.95) founding.agreement.retry(nowMs)
    else name(drawSome(random, addresses.slice(1), drawWhole(random, 1, 5)))
    work(node, nowMs, () => random() < 0.02)
    for (const each of nodes) check(each)
  }

  name(addresses.slice(1))
  for (let turn = 0; nodes.some(({ disk }) => disk.chain.length === 0); turn++) {
    if (turn > 10) throw new Error('there is no first version although everything works')
    founding.agreement.retry(nowMs)
    work(founding, nowMs)
    exchangeAll(nodes, nowMs)
    for (const node of nodes) check(node)
    nowMs += DRAFT.interval
  }
  return { late: late.size }
}
