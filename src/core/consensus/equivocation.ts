import { type Err, isErr } from '../../lib/result.ts'
import type { Address } from '../../protocol/address.ts'
import { type Secp256k1, recoverSigner } from '../../protocol/signature.ts'
import {
  type PriceStatement,
  type Signature,
  type Slot,
  type StatementId,
  getSlotKey,
} from '../../protocol/statement.ts'
import { hasStatementId } from '../../protocol/typed-data.ts'

/** A statement with one signature over it. */
export interface SignedStatement {
  readonly id: StatementId
  readonly statement: PriceStatement
  readonly signature: Signature
}

/**
 * Proof that one signer signed two different statements for the same slot (the same proposer, pair and round). An honest
 * signer never does that.
 */
export interface Equivocation {
  readonly signer: Address
  readonly slot: Slot
  /** Sorted by id, so that all nodes store identical proofs. */
  readonly statements: readonly [SignedStatement, SignedStatement]
}

/** Stores equivocation proofs as evidence against dishonest signers. */
export interface EvidenceStore {
  save(equivocation: Equivocation): void | Promise<void>
}

/** Creates an equivocation proof from two conflicting statements, which may be given in either order. */
export function createEquivocation(signer: Address, signed: readonly [SignedStatement, SignedStatement]): Equivocation {
  const [a, b] = signed
  const { network, pair, round, proposer } = a.statement
  return { signer, slot: { network, pair, round, proposer }, statements: a.id < b.id ? [a, b] : [b, a] }
}

/** Whether the signer proposed both statements, rather than co-signing them. */
export function isByProposer({ signer, slot }: Equivocation): boolean {
  return signer === slot.proposer
}

export type InvalidEquivocationCode = 'same-statement' | 'other-slot' | 'wrong-id' | 'bad-signature' | 'other-signer'

/** Checks that the accused signer really signed two different statements for the slot. */
export function validateEquivocation(
  curve: Secp256k1,
  { signer, slot, statements }: Equivocation,
): Err<InvalidEquivocationCode> | undefined {
  for (const { id, statement, signature } of statements) {
    if (getSlotKey(statement) !== getSlotKey(slot)) return { error: 'other-slot' }
    if (!hasStatementId(statement, id)) return { error: 'wrong-id' }
    const recovered = recoverSigner(curve, { id, signature })
    if (isErr(recovered)) return { error: 'bad-signature' }
    if (recovered.signer !== signer) return { error: 'other-signer' }
  }

  const [first, second] = statements
  if (first.id === second.id) return { error: 'same-statement' }
  return undefined
}
