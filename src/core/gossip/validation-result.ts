import { countTokens } from './traffic-limits.ts'

/**
 * The reasons for dropping a message without penalizing its sender. For example, the sender may know something that this node
 * doesn't, or this node may be overloaded. The message's valid parts are still used. All codes are metric labels, and
 * docs/protocol.md explains them.
 */
export const IGNORE_CODES = [
  'known',
  'version',
  'encoding',
  'padded',
  'unknown-pair',
  'unknown-source',
  'stale',
  'early',
  'settled',
  'late',
  'slot-full',
  'round-full',
  'signer-not-allowed',
  'second-signature',
  'unknown-statement',
  'unknown-reason',
  'second-refusal',
  'refusals-full',
  'old-status',
  'too-soon',
  'flood',
  'overload',
  'budget',
  'internal-error',
] as const

/**
 * How strongly a rejected message counts against its sender:
 *
 * - `mild`: a node with a different release or different network settings might consider the message valid
 * - `grave`: no correct implementation would send it
 */
export type Severity = 'mild' | 'grave'

/** The reasons for rejecting a message that its sender could have recognized as invalid. None of its content is used. */
export const REJECT_SEVERITIES = {
  oversize: 'grave',
  malformed: 'grave',
  'wrong-network': 'mild',
  empty: 'grave',
  'bad-pair': 'mild',
  'bad-price': 'grave',
  'bad-round': 'mild',
  'bad-time': 'grave',
  'bad-source': 'mild',
  'bad-proposer': 'grave',
  'too-many-signatures': 'mild',
  'signature-length': 'grave',
  'signature-v': 'grave',
  'signature-range': 'grave',
  'high-s': 'grave',
  unrecoverable: 'grave',
  'proposer-signature': 'grave',
  'duplicate-signer': 'grave',
  'duplicate-statement': 'grave',
  'bad-statement': 'grave',
  'bad-reason': 'mild',
  'bad-reference': 'grave',
  'bad-peer-id': 'grave',
  'bad-instance': 'grave',
  'bad-sequence': 'grave',
  'bad-agent': 'mild',
  'bad-constants': 'mild',
  'bad-uptime': 'grave',
  'bad-peers': 'grave',
  'bad-clock-offset': 'grave',
  'bad-received': 'grave',
  'bad-outbox': 'grave',
  'bad-last-committed': 'grave',
  'bad-history-root': 'grave',
} as const satisfies Readonly<Record<string, Severity>>

export type IgnoreCode = (typeof IGNORE_CODES)[number]
export type RejectCode = keyof typeof REJECT_SEVERITIES

export function isRejectCode(code: string): code is RejectCode {
  return code in REJECT_SEVERITIES
}

/** The details of a message that is ignored with the code `encoding`. */
export interface NonCanonicalEncoding {
  /** How the message differs from the canonical protobuf encoding. */
  readonly differences: readonly string[]
  /** The message in canonical encoding. It is only set if the message should be republished, because it is valid and new. */
  readonly copy: Uint8Array | undefined
}

/** As in gossipsub, a message is either forwarded (`accept`), dropped (`ignore`), or dropped with a penalty (`reject`). */
export type ValidationResult =
  /** `fromAuthor` is set if the sender is also the message's author, and has therefore sent it to all of its own peers. */
  | { readonly kind: 'accept'; readonly fromAuthor?: true }
  | { readonly kind: 'ignore'; readonly code: IgnoreCode; readonly encoding?: NonCanonicalEncoding | undefined }
  | { readonly kind: 'reject'; readonly code: RejectCode; readonly severity: Severity }

export const accept: ValidationResult = { kind: 'accept' }
export const acceptFromAuthor: ValidationResult = { kind: 'accept', fromAuthor: true }

export function ignore(code: IgnoreCode): ValidationResult {
  return { kind: 'ignore', code }
}

export function reject(code: RejectCode): ValidationResult {
  return { kind: 'reject', code, severity: REJECT_SEVERITIES[code] }
}

interface ItemResults {
  /** The size of the whole message. */
  readonly bytes: number
  /** The number of signatures that were valid and new. */
  readonly newSignatures: number
  /** The ignore codes of the items that were left out. */
  readonly ignoreCodes: readonly IgnoreCode[]
}

/**
 * Computes the result for a message with several items. It is accepted if at least one is new, and the rest are already known.
 *
 * An accepted message is forwarded, and the next node verifies all of it. So an item may only be reported as `known` if it is exactly
 * what this node has verified before.
 */
export function combineItemResults({ bytes, newSignatures, ignoreCodes }: ItemResults): ValidationResult {
  // `budget` takes precedence, so that the skipped items are validated when another peer sends the same message.
  if (ignoreCodes.includes('budget')) return ignore('budget')

  const ignoreCode = ignoreCodes.find((code) => code !== 'known')
  if (ignoreCode !== undefined) return ignore(ignoreCode)
  if (newSignatures === 0) return ignore('known')

  // The rate limits allow one token per signature. Forwarding a message that costs more could push this node over its peers' limits.
  return countTokens(bytes) > newSignatures ? ignore('padded') : accept
}

const UNVALIDATED_CODES: ReadonlySet<IgnoreCode> = new Set(['flood', 'overload', 'budget'])

/** Whether a message was dropped for lack of capacity. If so, a copy from another peer should still be validated. */
export function wasDroppedUnvalidated(result: ValidationResult): boolean {
  return result.kind === 'ignore' && UNVALIDATED_CODES.has(result.code)
}

/**
 * Whether the next copy of a message has to be validated again. That includes a rejected message: a message's id doesn't depend on its
 * topic, so anyone can get a valid message rejected by sending it on the wrong one.
 */
export function wasDiscarded(result: ValidationResult): boolean {
  return result.kind === 'reject' || wasDroppedUnvalidated(result)
}

/** Whether the sender has sent the message to all of its own peers, so that it doesn't have to be forwarded to them. */
export function isFromAuthor(result: ValidationResult): boolean {
  return result.kind === 'accept' && result.fromAuthor === true
}
