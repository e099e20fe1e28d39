import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { PriceRow, PriceTable } from '../../../src/core/consensus/price-rows.ts'
import type { Hex } from '../../../src/protocol/hex.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import {
  type UtcDay,
  type HistoryRange,
  type PriceHistory,
  getUtcDay,
  computeHistoryRoot,
} from '../../../src/protocol/history.ts'
import { type StatementId, getRoundAt } from '../../../src/protocol/statement.ts'
import { historyVectors, createVectorRows } from '../protocol/history-vectors.ts'
import { priceRow } from './price-rows.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, dave, price } from '../protocol/statements.ts'

/** Returns the root hash of a range of the history. */
export async function readHistoryRoot(history: PriceHistory, range: HistoryRange): Promise<Hex> {
  return computeHistoryRoot(await history.readDays(range))
}

/** An empty table of the test network, and its history. */
export interface TestHistory {
  readonly table: Pick<PriceTable, 'write'>
  readonly history: PriceHistory
}

/** @param options - `intervalMs` is the network's round length, 10 minutes by default */
export type CreateHistory = (t: TestContext, options?: { readonly intervalMs: number }) => Promise<TestHistory>

const ALL: HistoryRange = { fromDay: 0 as UtcDay, untilMs: OBSERVED_AT + 10 * DAY_MS }
const FIRST_DAY = getUtcDay(OBSERVED_AT)
const EMPTY = computeHistoryRoot([])

/** Tests that every implementation of the history must pass. */
export function describePriceHistory(name: string, create: CreateHistory): void {
  describe(`a history ${name}`, () => {
    it('has the days and roots of the vectors', async (t) => {
      const { table, history } = await create(t)
      await table.write(createVectorRows())
      for (const { what, range, days, root } of historyVectors.ranges) {
        assert.deepEqual(await history.readDays(range), days, what)
        assert.equal(await readHistoryRoot(history, range), root, what)
      }
    })

    it('has the root of no days when it is empty', async (t) => {
      const { history } = await create(t)
      assert.equal(await readHistoryRoot(history, ALL), EMPTY)
      assert.deepEqual(await history.readDays(ALL), [])
      assert.deepEqual(await history.readLeaves(FIRST_DAY, ALL, { limit: 10 }), [])
      assert.deepEqual(await history.readAttestations([getRowId(priceRow())]), [])
    })

    it('changes with every row, and does not depend on their order', async (t) => {
      const [one, other] = [await create(t), await create(t)]
      const rows = createRows(6)
      const roots = new Set([await readHistoryRoot(one.history, ALL)])
      for (const row of rows) {
        await one.table.write([row])
        roots.add(await readHistoryRoot(one.history, ALL))
      }
      assert.equal(roots.size, 7)
      await other.table.write(rows.toReversed())
      assert.equal(await readHistoryRoot(other.history, ALL), await readHistoryRoot(one.history, ALL))
    })

    it('does not depend on which signatures a database holds', async (t) => {
      const [one, other] = [await create(t), await create(t)]
      await one.table.write([priceRow({}, [alice, bob, carol])])
      await other.table.write([priceRow({}, [alice, bob, dave])])
      assert.equal(await readHistoryRoot(one.history, ALL), await readHistoryRoot(other.history, ALL))
    })

    it('does not depend on which statement of a disputed slot came first, of two or three', async (t) => {
      const slot = createRowsInOneSlot(3)
      for (const rows of [slot.slice(0, 2), slot]) {
        const [one, other] = [await create(t), await create(t)]
        for (const row of rows) await one.table.write([row])
        for (const row of rows.toReversed()) await other.table.write([row])
        assert.equal(await readHistoryRoot(one.history, ALL), await readHistoryRoot(other.history, ALL))
        const leaves = await one.history.readLeaves(FIRST_DAY, ALL, { limit: 10 })
        assert.deepEqual(
          leaves,
          rows.map((row) => ({ id: getRowId(row), disputed: true })).toSorted((a, b) => (a.id < b.id ? -1 : 1)),
        )
      }
    })

    it('changes when a slot becomes disputed after the root was read', async (t) => {
      const { table, history } = await create(t)
      const [first, second] = createRowsInOneSlot(2)
      assert.ok(first !== undefined && second !== undefined)
      await table.write([first])
      const before = await readHistoryRoot(history, ALL)
      assert.deepEqual(await history.readLeaves(FIRST_DAY, ALL, { limit: 10 }), [
        { id: getRowId(first), disputed: false },
      ])
      await table.write([second])
      assert.notEqual(await readHistoryRoot(history, ALL), before)
    })

    it('holds the statements of a slot as disputed on both sides of midnight', async (t) => {
      const intervalMs = 11 * 3_600_000
      const { table, history } = await create(t, { intervalMs })
      const [evening, morning] = [OBSERVED_AT + DAY_MS - 1, OBSERVED_AT + DAY_MS]
      const round = getRoundAt(morning, intervalMs)
      assert.equal(getRoundAt(evening, intervalMs), round)
      await table.write([priceRow({ round, observedAt: evening })])
      const before = await history.readDays(ALL)
      await table.write([priceRow({ round, observedAt: morning })])
      const days = await history.readDays(ALL)
      assert.equal(days.length, 2)
      assert.notEqual(days[0]?.hash, before[0]?.hash)
      for (const { day } of days) assert.equal((await history.readLeaves(day, ALL, { limit: 10 }))[0]?.disputed, true)
    })

    it('includes the start of a range, and excludes its end', async (t) => {
      const { table, history } = await create(t)
      const times = [OBSERVED_AT - 1, OBSERVED_AT, OBSERVED_AT + INTERVAL_MS - 1, OBSERVED_AT + INTERVAL_MS]
      const rows = times.map((observedAt) => priceRow({ observedAt }))
      await table.write(rows)
      const range = { fromDay: FIRST_DAY, untilMs: OBSERVED_AT + INTERVAL_MS }
      const inside = rows.slice(1, 3).map(getRowId).toSorted()
      const leaves = await history.readLeaves(FIRST_DAY, range, { limit: 10 })
      assert.deepEqual(
        leaves.map(({ id }) => id),
        inside,
      )
      assert.deepEqual(
        (await history.readDays(range)).map(({ day, leaves: count }) => [day, count]),
        [[FIRST_DAY, 2]],
      )
      assert.deepEqual(await history.readLeaves((FIRST_DAY - 1) as UtcDay, range, { limit: 10 }), [])
      assert.equal(await readHistoryRoot(history, { ...range, untilMs: OBSERVED_AT }), EMPTY)
      assert.equal(await readHistoryRoot(history, { ...range, untilMs: OBSERVED_AT - 3 * DAY_MS }), EMPTY)
    })

    it('detects a new row in a range with a cached root, for part of a day or all of it', async (t) => {
      const { table, history } = await create(t)
      const [early, late] = [priceRow(), priceRow({ observedAt: OBSERVED_AT + INTERVAL_MS })]
      const cut = { fromDay: FIRST_DAY, untilMs: OBSERVED_AT + 3 * INTERVAL_MS }
      const whole = { fromDay: FIRST_DAY, untilMs: OBSERVED_AT + DAY_MS }
      await table.write([early])
      const before = [await readHistoryRoot(history, cut), await readHistoryRoot(history, whole)]
      assert.equal(before[0], before[1])
      await table.write([late])
      const after = [await readHistoryRoot(history, cut), await readHistoryRoot(history, whole)]
      assert.equal(after[0], after[1])
      assert.notEqual(after[0], before[0])
    })

    it('returns the leaves of a day page by page', async (t) => {
      const { table, history } = await create(t)
      const rows = createRows(7)
      await table.write(rows)
      const found: StatementId[] = []
      for (let after: StatementId | undefined; ; after = found.at(-1)) {
        const page = await history.readLeaves(FIRST_DAY, ALL, { after, limit: 3 })
        found.push(...page.map(({ id }) => id))
        if (page.length < 3) break
      }
      assert.deepEqual(found, rows.map(getRowId).toSorted())
    })

    it('returns statements with their signatures, including disputed ones, and omits unknown ones', async (t) => {
      const { table, history } = await create(t)
      const rows = [...createRowsInOneSlot(3), ...createRows(2).slice(1)]
      await table.write(rows)
      const ids = [...rows.map(getRowId), getRowId(priceRow({ pair: 'BTC-USD' }))]
      const found = await history.readAttestations(ids)
      assert.deepEqual(
        found.toSorted((a, b) => (a.id < b.id ? -1 : 1)),
        rows.map(({ attestation }) => attestation).toSorted((a, b) => (a.id < b.id ? -1 : 1)),
      )
      assert.deepEqual(await history.readAttestations([]), [])
    })
  })
}

export function getRowId({ attestation }: PriceRow): StatementId {
  return attestation.id
}

/** Rows of one day, each with its own slot. */
export function createRows(count: number): readonly PriceRow[] {
  return Array.from({ length: count }, (_, index) => priceRow({ observedAt: OBSERVED_AT + index * INTERVAL_MS }))
}

/** Rows of one slot. */
export function createRowsInOneSlot(count: number): readonly PriceRow[] {
  return Array.from({ length: count }, (_, index) => priceRow({ price: price(`300${index}`) }))
}
