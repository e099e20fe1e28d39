// A node with GP_SIGNERS=anyone co-signs every price. If it shares the signers' database, the rows that it writes have its signature too.

import type { Logger } from '../../lib/logger.ts'
import { formatList } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import type { PriceRulesLookup } from '../../protocol/price-rules.ts'
import { findBrokenRules } from '../../protocol/row-validity.ts'
import type { Attestation } from '../../protocol/statement.ts'
import type { RawRow } from '../write/raw-row.ts'
import { rowToAttestation } from './validate-row.ts'

interface CopyPolicy {
  readonly expected: PriceRulesLookup
  readonly findAcceptedSigners: (row: RawRow) => readonly Address[] | undefined
}

/** Whether a price's proposer and a quorum are listed, whoever else has signed it. Its signatures must have been verified. */
export function hasListedQuorum({ statement, signatures }: Attestation, getRules: PriceRulesLookup): boolean {
  const rules = getRules(statement)
  if (rules === undefined) return false
  return findBrokenRules(statement, [...signatures.keys()], rules, { extraSignatures: 'any' }).length === 0
}

/** Returns a function for the audit's valid rows, which warns about the first one that an unlisted key has signed too. */
export function createExtraSignatureWarning(logger: Logger, getRules: PriceRulesLookup): (row: RawRow) => void {
  let hasWarned = false
  return (row) => {
    if (hasWarned) return
    const attestation = rowToAttestation(row)
    const unlistedKeys = findUnlistedKeys(attestation, getRules)
    if (unlistedKeys.length === 0 || !hasListedQuorum(attestation, getRules)) return

    hasWarned = true
    logger.warn(
      `a row is also signed by ${formatList(unlistedKeys)}, which the network does not list. Its price is valid and needs no ` +
        "repair. If a node that accepts any signer writes to this database, give it the network's list. Further such rows are not logged",
      { id: row.id ?? undefined },
    )
  }
}

/**
 * Returns a valid row as a node should keep it. Every signature in a node's copy counts as accepted, so an extra one could later
 * stand in for that of a revoked key.
 */
export function removeExtraSignatures(
  row: RawRow,
  { expected: getRules, findAcceptedSigners }: CopyPolicy,
): Attestation {
  const attestation = rowToAttestation(row)
  const unlistedKeys = findUnlistedKeys(attestation, getRules)
  if (unlistedKeys.length === 0) return attestation

  const neededKeys = hasListedQuorum(attestation, getRules) ? [] : findAcceptedSigners(row)
  // The row is only valid because a signed day lists it, and that doesn't say which keys were signers.
  if (neededKeys === undefined) return attestation

  const signatures = [...attestation.signatures].filter(
    ([key]) => !unlistedKeys.includes(key) || neededKeys.includes(key),
  )
  return { ...attestation, signatures: new Map(signatures) }
}

/** A key that is listed for other rounds is left out, because a signer's first or last round can be set afterwards. */
function findUnlistedKeys({ statement, signatures }: Attestation, getRules: PriceRulesLookup): readonly Address[] {
  const signers = getRules(statement)?.signers
  if (signers === undefined || signers.open) return []
  return [...signatures.keys()].filter((key) => !signers.entries.some(({ address }) => address === key))
}
