import {
  type DayNumber,
  ANCESTOR_DELAY_DAYS,
  getFirstRoundOfDay,
  hasEnoughCurrentSigners,
} from '../../src/protocol/days/day-record.ts'
import type { SettingsByRound } from '../../src/protocol/network.ts'
import { Violation } from '../checks/violation.ts'
import type { DayNode } from './day-node.ts'

/**
 * Checks the invariants `one-record-a-day` and `same-days` for signed days, which are days whose prices are fixed by a
 * record that the signers have signed. The checks throw a `Violation`.
 */
export class DayChecker {
  readonly #nodes: readonly DayNode[]
  readonly #settings: SettingsByRound
  /** For each day, the id of the first record that any node was seen to accept. */
  readonly #recordIdsByDay = new Map<DayNumber, string>()

  constructor(nodes: readonly DayNode[], settings: SettingsByRound) {
    this.#nodes = nodes
    this.#settings = settings
  }

  /** Returns true if `checkOneRecordPerDay` has ever seen a record for the day. */
  wasSigned(day: DayNumber): boolean {
    return this.#recordIdsByDay.has(day)
  }

  /** Checks that no day has had two different records. Call this regularly, because a node may lose a record later. */
  checkOneRecordPerDay(): void {
    for (const { key, driver } of this.#nodes) {
      for (const { id, record } of driver?.getSignedDays() ?? []) {
        const firstId = this.#recordIdsByDay.get(record.day) ?? id
        if (firstId !== id) {
          const message = `day ${record.day} has two records: ${firstId}, and ${id} on the node of ${key.address}`
          throw new Violation('one-record-a-day', message)
        }
        this.#recordIdsByDay.set(record.day, id)
      }
    }
  }

  /**
   * Checks that all nodes accept the same days.
   *
   * Recent days whose signers have left are exempt. If a node loses the record of such a day, the signatures alone
   * no longer prove the record. The node must wait for a later record whose `history` (a hash of older records) covers that day.
   */
  checkSameDays(today: DayNumber): void {
    const signedDaysByNode = this.#nodes.map(({ driver }) => driver?.getSignedDays() ?? [])
    const allSignedDays = signedDaysByNode.flat()
    const lastDecidedDay = Math.max(...allSignedDays.map(({ record }) => record.day)) - ANCESTOR_DELAY_DAYS
    const currentRound = getFirstRoundOfDay(today, this.#settings)

    const requiredDays = new Set<DayNumber>()
    for (const { record, signatures } of allSignedDays) {
      const isRecoverable =
        record.day <= lastDecidedDay || hasEnoughCurrentSigners(signatures.keys(), this.#settings, currentRound)
      if (isRecoverable) requiredDays.add(record.day)
    }

    const [reference = '', ...others] = signedDaysByNode.map((signedDays) => {
      const days = signedDays.map(({ record }) => record.day).filter((day) => requiredDays.has(day))
      return days.toSorted((a, b) => a - b).join(' ')
    })
    const differing = others.find((days) => days !== reference)
    if (differing !== undefined) {
      throw new Violation('same-days', `nodes have different signed days: ${reference}; ${differing}`)
    }
  }
}
