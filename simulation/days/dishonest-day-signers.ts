import type { Announcement } from '../../src/days/day-agreement.ts'
import type { Random } from '../../src/lib/clock.ts'
import {
  type UnsignedDay,
  computeRecordId,
  getAnnouncementDataToSign,
  getConfirmationDataToSign,
} from '../../src/protocol/days/day-record.ts'
import { type Hex, fromHex, toHex } from '../../src/protocol/hex.ts'
import type { Secp256k1 } from '../../src/protocol/signature.ts'
import { drawOne, drawSome } from '../runtime/random-streams.ts'
import type { Scheduler } from '../runtime/scheduler.ts'
import type { DayNode } from './day-node.ts'

/** The attackers remember this many announcements, and this many incomplete records. */
const MAX_REMEMBERED = 64
/** The honest signers soon agree, so an attack only has a chance if it follows a message immediately. */
const ATTACK_DELAY_US = 1_000

/** The fields of a message between signers that the attack reuses. */
interface OverheardItems {
  readonly announcements: readonly Pick<Announcement, 'day' | 'id'>[]
  /** Records that don't have enough signatures yet. */
  readonly incomplete: readonly Pick<UnsignedDay, 'record' | 'historyDays'>[]
}

interface DishonestDayComponents {
  readonly scheduler: Scheduler
  readonly random: Random
  readonly curve: Secp256k1
  readonly network: string
  readonly getNodes: () => readonly DayNode[]
  /** Adds a statement for a past round, so that the target may compute a different record than other nodes. */
  readonly addLateStatement: (target: DayNode) => void
}

/**
 * Dishonest signers that try to get two different records signed for one day. They run normal nodes, but also announce,
 * confirm and sign any record that one of them has seen, regardless of what they have signed before. Each such message
 * goes to a single node.
 */
export class DishonestDaySigners {
  readonly #components: DishonestDayComponents
  #overheard: OverheardItems = { announcements: [], incomplete: [] }

  constructor(components: DishonestDayComponents) {
    this.#components = components
  }

  /** Call this for each message that a dishonest signer's node receives. */
  onMessage(message: Uint8Array, attacker: DayNode): void {
    const { scheduler, random } = this.#components
    const { announcements, incomplete } = JSON.parse(new TextDecoder().decode(message)) as OverheardItems
    if (announcements.length === 0 && incomplete.length === 0) return
    this.#overheard = {
      announcements: [...this.#overheard.announcements, ...announcements].slice(-MAX_REMEMBERED),
      incomplete: [...this.#overheard.incomplete, ...incomplete].slice(-MAX_REMEMBERED),
    }

    if (random() < 0.5) {
      // The target's handler rejects while its database is down, which doesn't matter to the attacker.
      scheduler.after(ATTACK_DELAY_US, () => void this.#attack(attacker).catch(() => undefined))
    }
  }

  async #attack(attacker: DayNode): Promise<void> {
    const { random, getNodes, addLateStatement } = this.#components
    const target = drawOne(random, getNodes())
    if (random() < 0.1) addLateStatement(target)
    if (target.partition !== attacker.partition || target.handler === undefined) return
    await target.handler(this.#drawMessage(attacker), attacker.key.address)
  }

  #drawMessage({ key }: DayNode): Uint8Array {
    const { random, curve, network } = this.#components
    const signer = key.address
    const sign = (digest: Hex): Hex => toHex(curve.sign(fromHex(digest), key.privateKey.reveal()))

    const announcements = drawSome(random, this.#overheard.announcements, 4).map(({ day, id }) => {
      return { day, id, signer, signature: sign(getAnnouncementDataToSign(network, day, id).digest) }
    })
    const confirmations = drawSome(random, this.#overheard.announcements, 4).map(({ day, id }) => {
      return { day, id, signer, signature: sign(getConfirmationDataToSign(network, day, id).digest) }
    })
    const incomplete = drawSome(random, this.#overheard.incomplete, 2).map(({ record, historyDays }) => {
      return { record, historyDays, signatures: [{ signer, signature: sign(computeRecordId(record)) }] }
    })

    const message = { network, has: [], needs: [], complete: [], announcements, confirmations, incomplete }
    return new TextEncoder().encode(JSON.stringify(message))
  }
}
