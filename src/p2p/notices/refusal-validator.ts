import type { PoolView } from '../../core/consensus/statement-pool.ts'
import { getCollectWindowEndMs } from '../../core/consensus/timing.ts'
import type { MessageRules } from '../../core/gossip/price-validator.ts'
import type { Clock } from '../../lib/clock.ts'
import { isErr } from '../../lib/result.ts'
import { equalBytes } from '../../protocol/hex.ts'
import type { SignedRefusal } from '../../protocol/refusal.ts'
import { getRefusalDataToSign } from '../../protocol/typed-data.ts'
import type { Validator } from '../../core/gossip/inbox.ts'
import type { Sender } from '../../core/gossip/peer-scores.ts'
import type { SignatureVerifier } from '../../core/gossip/signature-verifier.ts'
import {
  type IgnoreCode,
  type RejectCode,
  type ValidationResult,
  isRejectCode,
  reject,
  combineItemResults,
} from '../../core/gossip/validation-result.ts'
import { MAX_REFUSAL_MESSAGE_BYTES, RefusalMessage, type ParsedRefusal, parseRefusal } from './refusal-message.ts'

type RefusalRules = Pick<MessageRules, 'network' | 'intervalMs' | 'signers'>

export interface RefusalValidatorComponents {
  readonly pool: Pick<PoolView, 'get' | 'acceptsSigner'>
  readonly verifier: SignatureVerifier
  readonly clock: Clock
  readonly deliver: (refusals: readonly SignedRefusal[]) => void
}

/** Validates messages of refusals: one of each allowed signer, over statements that are held. */
export function createRefusalValidator(components: RefusalValidatorComponents, rules: RefusalRules): Validator {
  const { pool, verifier, clock, deliver } = components

  async function validate(data: Uint8Array, sender: Sender): Promise<ValidationResult> {
    const message = RefusalMessage.decode(data)
    if (message.network !== rules.network) return reject('wrong-network')
    if (message.refusals.length === 0) return reject('empty')
    const refusals: ParsedRefusal[] = []
    const left: IgnoreCode[] = []
    for (const wire of message.refusals) {
      const shaped = parseRefusal(wire, rules)
      if (isErr(shaped)) return reject(shaped.error)
      if ('unknown' in shaped) left.push('unknown-reason')
      else refusals.push(shaped)
    }

    const valid: SignedRefusal[] = []
    for (const each of refusals) {
      const found = await check(each, sender, valid)
      if (typeof found !== 'string') valid.push(found)
      else if (isRejectCode(found)) return reject(found)
      else left.push(found)
    }
    if (valid.length > 0) deliver(valid)
    return combineItemResults({ isNew: valid.length > 0, left })
  }

  /** @param before - what was found valid in the message so far */
  async function check(
    { refusal, signature }: ParsedRefusal,
    sender: Sender,
    before: readonly SignedRefusal[],
  ): Promise<SignedRefusal | IgnoreCode | RejectCode> {
    const id = refusal.statement
    const held = pool.get(id)
    if (held === undefined) return 'unknown-statement'
    const { round } = held.statement
    if (getCollectWindowEndMs(round, rules.intervalMs) <= clock.now().wallMs) return 'stale'
    if ([...held.refusals.values()].some((other) => equalBytes(other.signature, signature))) return 'known'
    const sameStatement = before.filter((other) => other.refusal.statement === id)
    if (sameStatement.length >= held.roomForRefusals) return 'refusals-full'

    const signed = { id: getRefusalDataToSign(refusal).digest, signature }
    const recovered = await verifier.recover(signed, sender.budget)
    if (isErr(recovered)) return recovered.error
    const { signer } = recovered
    // The statement may have got more signatures and refusals in the meantime.
    const now = pool.get(id)
    const hasAnswered = now?.refusals.has(signer) === true || now?.findSignedBy(signer) !== undefined
    const notCounted = (code: IgnoreCode): IgnoreCode => {
      if (verifier.remember(signed, signer)) sender.recordWastedSignature()
      return code
    }
    if (!rules.signers.allows(signer, round)) return notCounted('signer-not-allowed')
    if (hasAnswered || sameStatement.some((other) => other.signer === signer)) return notCounted('second-refusal')
    return pool.acceptsSigner(round, signer) ? { refusal, signer, signature } : notCounted('round-full')
  }

  return { maxBytes: MAX_REFUSAL_MESSAGE_BYTES, encoding: RefusalMessage, validate }
}
