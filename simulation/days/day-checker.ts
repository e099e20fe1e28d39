import {
  type DayNumber,
  HISTORY_DELAY_DAYS,
  getFirstRoundOfDay,
  hasEnoughCurrentSigners,
} from '../../src/protocol/days/day-record.ts'
import type { ConstantsByRound } from '../../src/protocol/network.ts'
import { Violation } from '../checks/violation.ts'
import type { DayNode } from './day-node.ts'

/** Checks the two invariants of signed days, `one-record-a-day` and `same-days`. Its checks throw a `Violation`. */
export class DayChecker {
  readonly #nodes: readonly DayNode[]
  readonly #constants: ConstantsByRound
  /** The record that any node has ever accepted for each day. */
  readonly #recordIdsByDay = new Map<DayNumber, string>()

  constructor(nodes: readonly DayNode[], constants: ConstantsByRound) {
    this.#nodes = nodes
    this.#constants = constants
  }

  /** Returns true if `checkOneRecordPerDay` has ever seen a record for the day. */
  wasSigned(day: DayNumber): boolean {
    return this.#recordIdsByDay.has(day)
  }

  /** Call this regularly, because nodes may lose records again. */
  checkOneRecordPerDay(): void {
    for (const { key, ledger } of this.#nodes) {
      for (const { id, record } of ledger?.getSignedDays() ?? []) {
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
   * Some recent days are exempt. A node that has lost a record only accepts it again if enough of its signers are still
   * in the network, or once a later record's history proves it.
   */
  checkSameDays(today: DayNumber): void {
    const signedDaysByNode = this.#nodes.map(({ ledger }) => ledger?.getSignedDays() ?? [])
    const allSignedDays = signedDaysByNode.flat()
    const lastDayInHistory = Math.max(...allSignedDays.map(({ record }) => record.day)) - HISTORY_DELAY_DAYS
    const currentRound = getFirstRoundOfDay(today, this.#constants)

    const requiredDays = new Set<DayNumber>()
    for (const { record, signatures } of allSignedDays) {
      const isRecoverable =
        record.day <= lastDayInHistory || hasEnoughCurrentSigners(signatures.keys(), this.#constants, currentRound)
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
