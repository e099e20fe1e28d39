import type { Random } from '../../src/lib/clock.ts'
import { drawInteger } from '../runtime/random-streams.ts'
import type { PriceHistory, Row } from './price-history.ts'
import { type NodePlan, includesRound } from './watcher-scenario.ts'

const LATE_FRACTION = 0.2
/** A hole that is filled gradually takes this long per round. */
const FILL_MS_PER_ROUND = 200
/** A round becomes final this long after its last row has arrived. */
const CLOSING_MS = 1_000
/** A round without rows becomes final this long after its end. */
const DEADLINE_MS = 60_000

/** When each row arrives in one node's table, and when each round becomes final there. */
export class MockTable {
  /** Newest row first. A row that the node never has is left out. */
  readonly arrivals: readonly { readonly row: Row; readonly atMs: number }[]
  /** When the last row of each round arrives. */
  readonly completeAtMs = new Map<number, number>()
  readonly #history: PriceHistory

  /** @param faultRounds - no row is late from this round on */
  constructor(history: PriceHistory, plan: NodePlan, faultRounds: number, random: Random) {
    this.#history = history
    const rows = history.rows.filter(({ signerIndex }) => plan.lie !== 'omits-rows' || signerIndex === 0)
    this.arrivals = rows.map((row) => {
      const isLate = plan.hasLateRows === true && row.round < faultRounds && random() < LATE_FRACTION
      const delayMs = isLate ? drawInteger(random, 1_000, 60_000) : 0
      return { row, atMs: this.#delayByFaults(row.round, row.writtenAtMs + delayMs, plan) }
    })
    for (const { row, atMs } of this.arrivals) {
      this.completeAtMs.set(row.round, Math.max(atMs, this.completeAtMs.get(row.round) ?? 0))
    }
  }

  /** Returns the newest rows that were observed before `beforeMs`. */
  listRows(nowMs: number, beforeMs: number, limit: number): Row[] {
    const rows: Row[] = []
    for (const { row, atMs } of this.arrivals) {
      if (atMs <= nowMs && row.observedAtMs < beforeMs) rows.push(row)
      if (rows.length === limit) break
    }
    return rows
  }

  getFirstOpenRound(nowMs: number): number {
    let round = this.#history.firstRound
    while (this.#getFinalAtMs(round) <= nowMs) round++
    return round
  }

  #getFinalAtMs(round: number): number {
    const completeAtMs = this.completeAtMs.get(round)
    return completeAtMs === undefined ? this.#history.getStartMs(round + 1) + DEADLINE_MS : completeAtMs + CLOSING_MS
  }

  #delayByFaults(round: number, dueMs: number, { hole, outage }: NodePlan): number {
    let atMs = dueMs
    if (hole !== undefined && includesRound(hole, round)) {
      const fillStartMs = this.#history.getStartMs(Math.max(hole.to, 0) + 2)
      const fillDelayMs = hole.isFilledGradually ? (hole.to - round) * FILL_MS_PER_ROUND : 0
      atMs = Math.max(atMs, fillStartMs + fillDelayMs)
    }
    if (outage !== undefined && this.#history.isDuring(outage, atMs)) {
      atMs = this.#history.getStartMs(outage.to) + outage.catchUpMs
    }
    return atMs
  }
}
