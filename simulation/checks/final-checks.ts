import type { PriceRow } from '../../src/core/consensus/price-rows.ts'
import { type UtcDay, computeHistoryRoot } from '../../src/protocol/history.ts'
import type { StatementId } from '../../src/protocol/statement.ts'
import type { InvariantChecker } from './invariant-checker.ts'
import type { Cluster } from '../fault-plan.ts'
import type { NodeProcess } from '../machine/node-process.ts'
import { Violation } from './violation.ts'

type Fail = (violation: Violation) => void

/** All honest nodes have the same pending statements with the same signatures. */
export function checkSamePending(
  { machines }: Cluster,
  { checks, fail }: { readonly checks: Pick<InvariantChecker, 'futureStatements'>; readonly fail: Fail },
): void {
  const [first, ...others] = machines.flatMap(({ process }) => process ?? [])
  if (first === undefined) return
  const expected = pendingOf(first)
  for (const process of others) {
    const found = pendingOf(process)
    for (const id of new Set([...expected.keys(), ...found.keys()])) {
      if (expected.get(id) === found.get(id) || checks.futureStatements.has(id)) continue
      fail(
        new Violation(
          'same-pending',
          `of ${id} ${first.machine.name} holds ${expected.get(id) ?? 'nothing'}, ${process.machine.name} ${found.get(id) ?? 'nothing'}`,
        ),
      )
      return
    }
  }
}

function pendingOf({ engine, clock }: NodeProcess): ReadonlyMap<StatementId, string> {
  const pending = new Map<StatementId, string>()
  for (const { id, phase, signatures } of engine?.pool.getPending(clock.now()) ?? []) {
    const isOpen = phase === 'collecting' || phase === 'quorum'
    pending.set(id, isOpen ? [...signatures.keys()].toSorted().join(' ') : 'a closed set')
  }
  return pending
}

/** No row is pending, and all rows that were stored at quorum are in every table. */
export function checkNoLostRows(
  { machines, databases }: Cluster,
  {
    checks,
    fail,
    describeRow,
  }: { readonly checks: InvariantChecker; readonly fail: Fail; readonly describeRow: (row: PriceRow) => string },
): void {
  for (const row of checks.storedRows.values()) {
    const { id } = row.attestation
    const missing = databases.findIndex((database) => !database.contains(id))
    if (missing === -1) continue
    const where = databases.length === 1 ? 'the table' : `the table of n${missing}`
    fail(new Violation('no-lost-row', `${describeRow(row)} was stored at quorum and is not in ${where}`))
  }
  for (const { name, disk, process } of machines) {
    for (const row of disk.image.outbox.values()) {
      fail(new Violation('no-lost-row', `in the end ${name} has not written ${describeRow(row)}`))
    }
    const { quorum = 0, closed = 0 } = process?.engine?.pool.countByPhase() ?? {}
    if (quorum + closed > 0)
      fail(new Violation('no-lost-row', `${name} holds ${quorum + closed} pending statements at quorum in the end`))
  }
}

/** All tables have the same history. */
export function checkSameHistory({ databases }: Cluster, { fail }: { readonly fail: Fail }): void {
  const range = { fromDay: 0 as UtcDay, untilMs: Number.MAX_SAFE_INTEGER }
  const roots = databases.map(({ history }) => computeHistoryRoot(history.getCachedDays(range)))
  const other = roots.findIndex((root) => root !== roots[0])
  if (other === -1) return
  const [first, second] = [databases[0]?.rows, databases[other]?.rows]
  const differ = [...(first?.keys() ?? [])].find((id) => second?.has(id) !== true)
  fail(
    new Violation(
      'same-history',
      `the tables of n0 and n${other} have the roots ${roots[0]} and ${roots[other]}; ${differ ?? 'no row of n0'} is in the first alone`,
    ),
  )
}
