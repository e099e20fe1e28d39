// The invariants that only have to hold once the faults have ended and the nodes have had time to recover.

import { MAX_STATEMENTS_PER_SLOT } from '../../src/core/consensus/statement-pool.ts'
import { type UtcDay, computeHistoryRoot } from '../../src/protocol/history.ts'
import type { StatementId } from '../../src/protocol/statement.ts'
import type { Cluster } from '../fault-plan.ts'
import type { NodeProcess } from '../machine/node-process.ts'
import { type InvariantChecker, formatRow } from './invariant-checker.ts'

const ALL_HISTORY = { fromDay: 0 as UtcDay, untilMs: Number.MAX_SAFE_INTEGER }

/** Checks that all running honest nodes have the same pending statements, with the same signers. */
export function checkSamePending({ machines }: Cluster, checker: InvariantChecker): void {
  const [reference, ...others] = machines.flatMap(({ process }) => process ?? [])
  if (reference === undefined) return

  const expectedById = describePending(reference)
  for (const process of others) {
    const actualById = describePending(process)
    for (const id of new Set([...expectedById.keys(), ...actualById.keys()])) {
      const expected = expectedById.get(id) ?? 'nothing'
      const actual = actualById.get(id) ?? 'nothing'
      if (expected === actual || checker.futureStatements.has(id)) continue
      if (hasNoRoomFor(id, process, reference) || hasNoRoomFor(id, reference, process)) continue

      const message = `for ${id}, ${reference.machine.name} has ${expected}, but ${process.machine.name} has ${actual}`
      checker.fail('same-pending', message)
      return
    }
  }
}

/**
 * Checks that every row that was saved at quorum is in every database, and that no node is still waiting to write one.
 */
export function checkNoLostRows({ machines, databases }: Cluster, checker: InvariantChecker): void {
  for (const row of checker.storedRows.values()) {
    const missingIndex = databases.findIndex((database) => !database.contains(row.attestation.id))
    if (missingIndex === -1) continue
    const databaseName = databases.length === 1 ? 'the database' : `the database of n${missingIndex}`
    checker.fail('no-lost-row', `${formatRow(row)} was saved at quorum, but is missing from ${databaseName}`)
  }

  for (const { name, disk, process } of machines) {
    // A row that a change has made invalid stays on the disk.
    const unwrittenRow = [...disk.image.outbox.values()].find((row) => checker.validateRow(row) === undefined)
    if (unwrittenRow !== undefined) checker.fail('no-lost-row', `${name} never wrote ${formatRow(unwrittenRow)}`)

    const { quorum = 0, closed = 0 } = process?.engine?.pool.countByPhase() ?? {}
    const unwrittenCount = quorum + closed
    if (unwrittenCount > 0) {
      checker.fail('no-lost-row', `${name} still has ${unwrittenCount} pending statements with a quorum`)
    }
  }
}

/** Checks that all databases have the same history root, which is a hash of all of their statements. */
export function checkSameHistory({ databases }: Cluster, checker: InvariantChecker): void {
  const roots = databases.map(({ history }) => computeHistoryRoot(history.getCachedDays(ALL_HISTORY)))
  const differingIndex = roots.findIndex((root) => root !== roots[0])
  const reference = databases[0]
  const differing = databases[differingIndex]
  if (reference === undefined || differing === undefined) return

  let message = `the databases of n0 and n${differingIndex} have different roots, ${roots[0]} and ${roots[differingIndex]}`
  const missingId = [...reference.rows.keys()].find((id) => !differing.rows.has(id))
  if (missingId !== undefined) message += `; only n0 has the row ${missingId}`
  checker.fail('same-history', message)
}

/** A node keeps only two statements per slot, so if a dishonest proposer makes more, nodes may keep different ones. */
function hasNoRoomFor(id: StatementId, { engine }: NodeProcess, holder: NodeProcess): boolean {
  const statement = holder.engine?.pool.get(id)?.statement
  if (engine === undefined || statement === undefined) return false
  return engine.pool.get(id) === undefined && engine.pool.countInSlot(statement) >= MAX_STATEMENTS_PER_SLOT
}

/**
 * Describes the signers of each pending statement, so that two nodes can be compared. Once a statement accepts no more
 * signatures, nodes may legitimately differ in its signers, so it gets a fixed description instead.
 */
function describePending({ engine, clock }: NodeProcess): ReadonlyMap<StatementId, string> {
  const descriptions = new Map<StatementId, string>()
  for (const { id, phase, signatures } of engine?.pool.getPending(clock.now()) ?? []) {
    const acceptsSignatures = phase === 'collecting' || phase === 'quorum'
    descriptions.set(id, acceptsSignatures ? [...signatures.keys()].toSorted().join(' ') : 'a closed set of signatures')
  }
  return descriptions
}
