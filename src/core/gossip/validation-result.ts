/**
 * Why a message is not forwarded although its sender need not have done wrong: it may know what this node does not, or
 * this node has no time for it. Valid parts of the message still count. All codes are metric labels.
 */
export const IGNORE_CODES = [
  'known',
  'version',
  'encoding',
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
 * What a rejected message says of its sender.
 *
 * - `mild`: a node of another version or with other constants of the network may take the message for valid
 * - `grave`: no correct software sends it
 */
export type Severity = 'mild' | 'grave'

/** Why a message is invalid, in a way that its sender could have seen. Nothing in it counts. */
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

export const REJECT_CODES = Object.keys(REJECT_SEVERITIES) as readonly RejectCode[]

/** Why a message is ignored with the code `encoding`. */
export interface NonCanonicalEncoding {
  /** What nodes of earlier versions reject in it. */
  readonly differences: readonly string[]
  /** The same message in the usual encoding, when it is to be forwarded: all in it is valid, and something new. */
  readonly copy: Uint8Array | undefined
}

/** What becomes of a message: it is forwarded; dropped; or dropped, and its sender's score falls. */
export type ValidationResult =
  /** `fromAuthor`: its sender made it, and sends it to all of its own peers. */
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

/**
 * The result of a message of several parts. It is forwarded when each part is new or known, and one is new.
 *
 * @param left - why parts were left out
 */
export function combineItemResults({ isNew, left }: { isNew: boolean; left: readonly IgnoreCode[] }): ValidationResult {
  // What there was no time for is to be validated when another peer sends it.
  const code = left.find((each) => each === 'budget') ?? left.find((each) => each !== 'known')
  if (code !== undefined) return ignore(code)
  return isNew ? accept : ignore('known')
}

const NOT_VALIDATED: ReadonlySet<IgnoreCode> = new Set(['flood', 'overload', 'budget'])

/** Whether there was no capacity for a message: copies of it by other peers are to be validated. */
export function wasDroppedUnvalidated(result: ValidationResult): boolean {
  return result.kind === 'ignore' && NOT_VALIDATED.has(result.code)
}

/** Whether the sender has sent the message to all of its own peers, so that it need not be forwarded to them. */
export function isFromAuthor(result: ValidationResult): boolean {
  return result.kind === 'accept' && result.fromAuthor === true
}
