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
import { computeStatementId } from '../../protocol/typed-data.ts'

/** A statement with one signature over it. */
export interface SignedStatement {
  readonly id: StatementId
  readonly statement: PriceStatement
  readonly signature: Signature
}

/** Two statements of one slot that one signer signed. An honest signer never does that. */
export interface Equivocation {
  readonly signer: Address
  readonly slot: Slot
  /** In ascending order of their ids, so that all nodes store the same. */
  readonly statements: readonly [SignedStatement, SignedStatement]
}

/** Stores proofs against dishonest signers. */
export interface EvidenceStore {
  save(equivocation: Equivocation): void | Promise<void>
}

/** The order of the two does not matter. */
export function createEquivocation(signer: Address, signed: readonly [SignedStatement, SignedStatement]): Equivocation {
  const [a, b] = signed
  const { network, pair, round, proposer } = a.statement
  return { signer, slot: { network, pair, round, proposer }, statements: a.id < b.id ? [a, b] : [b, a] }
}

/** Whether the signer proposed both statements, rather than co-signing them. */
export function isByProposer({ signer, slot }: Equivocation): boolean {
  return signer === slot.proposer
}

export type EquivocationFault = 'same-statement' | 'other-slot' | 'wrong-id' | 'bad-signature' | 'other-signer'

/** Why an equivocation proves nothing; undefined when its signer did sign both statements. */
export function validateEquivocation(
  curve: Secp256k1,
  { signer, slot, statements }: Equivocation,
): Err<EquivocationFault> | undefined {
  for (const { id, statement, signature } of statements) {
    if (getSlotKey(statement) !== getSlotKey(slot)) return { error: 'other-slot' }
    if (computeStatementId(statement) !== id) return { error: 'wrong-id' }
    const recovered = recoverSigner(curve, { id, signature })
    if (isErr(recovered)) return { error: 'bad-signature' }
    if (recovered.signer !== signer) return { error: 'other-signer' }
  }
  return statements[0].id === statements[1].id ? { error: 'same-statement' } : undefined
}
