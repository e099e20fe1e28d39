import { isErr } from '../../lib/result.ts'
import { type PoolView, MAX_STATEMENTS_PER_SLOT } from '../consensus/statement-pool.ts'
import type { Clock } from '../../lib/clock.ts'
import type { Address } from '../../protocol/address.ts'
import { equalBytes } from '../../protocol/hex.ts'
import {
  type Attestation,
  type PriceStatement,
  type Round,
  type Signature,
  type SignatureSet,
  type StatementId,
  getSlotKey,
} from '../../protocol/statement.ts'
import { computeStatementId } from '../../protocol/typed-data.ts'
import type { Validator } from './inbox.ts'
import type { Sender } from './peer-scores.ts'
import type { SignatureVerifier } from './signature-verifier.ts'
import {
  type IgnoreCode,
  type RejectCode,
  type ValidationResult,
  acceptFromAuthor,
  isRejectCode,
  reject,
  combineItemResults,
} from './validation-result.ts'
import {
  MAX_PRICE_MESSAGE_BYTES,
  PriceMessage,
  type ShapeRules,
  type UnverifiedAttestation,
  parsePriceMessage,
} from './price-message.ts'

export interface MessageRules extends ShapeRules {
  at(round: Round): { readonly pairs: readonly string[]; readonly source: string }
  readonly signers: { allows(signer: Address, round: Round): boolean }
}

export interface PriceValidatorComponents {
  readonly pool: Pick<PoolView, 'get' | 'findNotAddedReason' | 'countInSlot' | 'isContested' | 'acceptsSigner'>
  readonly verifier: SignatureVerifier
  readonly clock: Clock
  /**
   * Takes what is valid and new, before the next message is validated. `reemit`: the message is not forwarded as it is,
   * so its valid parts are to be published.
   */
  readonly deliver: (attestations: readonly Attestation[], options: { readonly reemit: boolean }) => void
  /** The signers that a peer belongs to. */
  readonly getPeerSigners: (peerId: string) => readonly Address[]
  /** Whether all of this node's peers receive the messages that a peer publishes. By default that is unknown. */
  readonly reachesAllPeers?: ((author: string) => boolean) | undefined
  /** Is told which peer sent a signature over a statement that takes none any more; it was not verified. */
  readonly onLate?: ((id: StatementId, peerId: string) => void) | undefined
}

/** What is known of a message while its attestations are validated. */
interface Progress {
  readonly sender: Sender
  readonly ids: Set<StatementId>
  /** Statements in the message that are not held, by slot. */
  readonly newInSlot: Map<string, number>
}

/** What is new in an attestation, and why the rest of it, or all, is left out or invalid. */
interface Finding {
  readonly attestation?: Attestation
  readonly code?: IgnoreCode | RejectCode | undefined
}

/** Validates messages of prices, cheap checks before expensive ones. */
export function createPriceValidator(components: PriceValidatorComponents, rules: MessageRules): Validator {
  const { pool, verifier, clock, deliver, getPeerSigners: signersOf, reachesAllPeers, onLate } = components

  async function validate(data: Uint8Array, sender: Sender): Promise<ValidationResult> {
    const attestations = parsePriceMessage(data, rules)
    if (isErr(attestations)) return reject(attestations.error)

    const valid: Attestation[] = []
    const left: IgnoreCode[] = []
    const progress: Progress = { sender, ids: new Set(), newInSlot: new Map() }
    for (const each of attestations) {
      const { attestation, code } = await check(each, progress)
      if (code !== undefined) {
        if (isRejectCode(code)) return reject(code)
        left.push(code)
      }
      if (attestation !== undefined) valid.push(attestation)
    }
    const result = combineItemResults({ isNew: valid.length > 0, left })
    if (valid.length === 0) return result
    if (result.kind !== 'accept') {
      // The message is not forwarded. If every receiver republished its valid parts although nobody is missing them, one
      // late signature would cost as many messages as a whole round.
      const isEverywhere = reachesAllPeers?.(sender.peerId) === true && hasSignedAll(sender.peerId, valid)
      deliver(valid, { reemit: !isEverywhere })
      return result
    }
    deliver(valid, { reemit: false })
    const parts = [...progress.ids].map((id) => ({ id }))
    return hasSignedAll(sender.peerId, parts) ? acceptFromAuthor : result
  }

  /** Whether a peer's signer signed all of these statements. A node publishes each statement that it signs. */
  function hasSignedAll(peerId: string, parts: readonly { id: StatementId; signatures?: SignatureSet }[]): boolean {
    const signers = signersOf(peerId)
    return parts.every(({ id, signatures }) => {
      return signers.some((signer) => signatures?.has(signer) === true || pool.get(id)?.signatures.has(signer) === true)
    })
  }

  /** Does all that can be done without verifying a signature. */
  async function check({ statement, signatures }: UnverifiedAttestation, progress: Progress): Promise<Finding> {
    const { pairs, source } = rules.at(statement.round)
    if (!pairs.includes(statement.pair)) return { code: 'unknown-pair' }
    if (statement.source !== source) return { code: 'unknown-source' }
    if (!rules.signers.allows(statement.proposer, statement.round)) return { code: 'signer-not-allowed' }

    const id = computeStatementId(statement)
    if (progress.ids.has(id)) return { code: 'duplicate-statement' }
    progress.ids.add(id)
    const held = pool.get(id)
    const holders = signatures.map(
      (signature) => holderOf(signature, held?.signatures) ?? holderOf(signature, held?.setAside),
    )
    if (!holders.includes(undefined)) return { code: 'known' }

    const notAdded = pool.findNotAddedReason(id, statement, clock.now())
    const isLate = notAdded === 'late' || notAdded === 'settled'
    // A signer that signed both statements of a slot is exposed by late signatures too.
    if (notAdded !== undefined && !(isLate && pool.isContested(statement))) {
      if (isLate) onLate?.(id, progress.sender.peerId)
      return { code: notAdded }
    }
    if (held === undefined && !takesPlace(statement, pool, progress)) return { code: 'slot-full' }
    if (holders[0] !== undefined && holders[0] !== statement.proposer) return { code: 'proposer-signature' }
    return verify({ id, statement, signatures, holders }, progress.sender)
  }

  /** @param attestation - `holders`: who made those of the signatures that are held */
  async function verify(
    {
      id,
      statement,
      signatures,
      holders,
    }: UnverifiedAttestation & { id: StatementId; holders: (Address | undefined)[] },
    sender: Sender,
  ): Promise<Finding> {
    const found = new Map<Address, Signature>()
    const seen = new Set(holders)
    let left: IgnoreCode | undefined
    for (const [index, signature] of signatures.entries()) {
      if (holders[index] !== undefined) continue
      const recovered = await verifier.recover({ id, signature }, sender.budget)
      if (isErr(recovered)) {
        if (recovered.error !== 'budget') return { code: recovered.error }
        left = 'budget'
        break
      }
      const { signer } = recovered
      if (index === 0 && signer !== statement.proposer) return { code: 'proposer-signature' }
      if (seen.has(signer)) return { code: 'duplicate-signer' }
      seen.add(signer)
      const code = notCounted(signer, id, statement)
      if (code === undefined) {
        found.set(signer, signature)
        continue
      }
      left ??= code
      if (verifier.remember({ id, signature }, signer)) sender.recordWastedSignature()
    }
    return found.size > 0
      ? { attestation: { id, statement, signatures: found }, code: left }
      : { code: left ?? 'known' }
  }

  /** Why a valid signature does not count; undefined when it does. */
  function notCounted(signer: Address, id: StatementId, { round }: PriceStatement): IgnoreCode | undefined {
    if (!rules.signers.allows(signer, round)) return 'signer-not-allowed'
    if (pool.get(id)?.findSignedBy(signer) !== undefined) return 'second-signature'
    return pool.acceptsSigner(round, signer) ? undefined : 'round-full'
  }

  return { maxBytes: MAX_PRICE_MESSAGE_BYTES, encoding: PriceMessage, validate }
}

/** Whether a slot takes one more statement, after those that came before in the same message. */
function takesPlace(statement: PriceStatement, pool: Pick<PoolView, 'countInSlot'>, { newInSlot }: Progress): boolean {
  const slot = getSlotKey(statement)
  const before = newInSlot.get(slot) ?? 0
  if (pool.countInSlot(statement) + before >= MAX_STATEMENTS_PER_SLOT) return false
  newInSlot.set(slot, before + 1)
  return true
}

/** Who made a signature, if the same bytes are held. */
function holderOf(signature: Signature, held: SignatureSet | undefined): Address | undefined {
  for (const [signer, known] of held ?? []) if (equalBytes(known, signature)) return signer
  return undefined
}
