import * as v from 'valibot'
import { formatUntrustedJson } from '../../../lib/text.ts'
import type { Hex } from '../../../protocol/hex.ts'

export type RpcErrorKind =
  | 'reverted'
  | 'rate-limited'
  | 'missing-state'
  | 'unknown-block'
  | 'access-denied'
  | 'server-error'
  | 'other'

/** A failed response from an RPC endpoint, classified independently of the provider that sent it. */
export interface RpcError {
  readonly kind: RpcErrorKind
  /** Whether the same request may succeed a second later. */
  readonly isTemporary: boolean
  /** The endpoint's message, which may contain secrets. It is undefined if the response had only an HTTP status. */
  readonly message: string | undefined
  /** What the contract returned when it reverted. */
  readonly data: Hex | undefined
  /** What the user can do about the error. It is appended to a message after a colon. */
  readonly advice: string | undefined
}

/** A rule applies if any one of its JSON-RPC codes, HTTP statuses or patterns matches. */
interface Rule {
  readonly kind: RpcErrorKind
  readonly isTemporary: boolean
  readonly codes?: readonly number[]
  readonly matchesStatus?: (status: number) => boolean
  readonly patterns?: readonly RegExp[]
  readonly advice?: string
}

/** This code is from EIP-1474, which doesn't specify the kind of limit. */
const LIMIT_EXCEEDED_CODE = -32_005

/**
 * The first rule that applies wins. Most servers use the code -32000 for every error, so we also have to match their messages.
 * Match whole phrases, because single words also occur in unrelated messages. test/unit/core/sources/chain/rpc-errors.test.ts has real examples.
 */
const RULES: readonly Rule[] = [
  {
    // This rule is first because a contract can put any text into its revert reason.
    kind: 'reverted',
    isTemporary: false,
    codes: [3],
    patterns: [/\brevert/i, /VM execution error/i],
  },
  {
    kind: 'rate-limited',
    isTemporary: true,
    // The other codes are used by the providers Alchemy, QuickNode (two codes), Base and TheRPC.
    codes: [LIMIT_EXCEEDED_CODE, 429, -32_007, -32_012, -32_016, -32_029],
    matchesStatus: (status) => status === 429,
    patterns: [
      /\brate[ -]?(?:limit|exceeded)/i,
      /too many requests/i,
      /\b(?:request|RPS) limit/i,
      /exceeded its .* capacity/i,
    ],
    advice: 'its rate limit was exceeded, so try again later or use a plan with a higher limit',
  },
  {
    // Behind a load balancer, a retry may reach a server that has the state. These errors also occur while a new block is executed.
    kind: 'missing-state',
    isTemporary: true,
    // Servers use this code for old blocks that they have deleted (EIP-4444).
    codes: [4_444],
    patterns: [
      /missing ?trie ?node/i,
      /historical state/i,
      /no state available/i,
      /\bstate (?:\S+ )?(?:is )?(?:not found|not available|unavailable)/i,
      /\bprun(?:ed|ing)\b/i,
      /data before txNum/i,
      /\barchiv(?:e|al),? (?:state|node|data|request|debug)/i,
    ],
  },
  {
    // Behind a load balancer, the server that gets a request may not have the newest block yet.
    kind: 'unknown-block',
    isTemporary: true,
    // In EIP-1474, these codes mean that a resource was not found or is unavailable.
    codes: [-32_001, -32_002],
    patterns: [
      /\b(?:header|block|resource) (?:for hash |\S*\d\S* )?(?:is )?not (?:found|available)/i,
      /0x[0-9a-f]+ could not be found/i,
      /unknown block/i,
    ],
  },
  {
    kind: 'access-denied',
    isTemporary: false,
    matchesStatus: (status) => status === 401 || status === 403,
    patterns: [/\bunauthorized\b/i, /\bAPI key\b/i],
    advice: 'check the URL and its API key',
  },
  { kind: 'server-error', isTemporary: true, matchesStatus: (status) => status >= 500 },
]

/** Only the start of a message is matched, because some servers append a whole stack trace. */
const MAX_MATCHED_LENGTH = 500

/** An `error` field that isn't an object is treated as one without any fields. */
const ErrorObjectSchema = v.fallback(
  v.object({ code: v.optional(v.unknown()), message: v.optional(v.unknown()), data: v.optional(v.unknown()) }),
  {},
)
const WrappedDataSchema = v.object({ data: v.nonNullish(v.unknown()) })

/**
 * Classifies the response to a failed request. Providers and Ethereum clients all report the same failures in different ways.
 *
 * @param error - the `error` field of the response, which is undefined or null if only the HTTP status indicates the failure
 */
export function classifyRpcError(status: number, error: unknown, method?: string): RpcError {
  const { code, message, data } = parseErrorField(error)
  // Besu and others also use this code to refuse a search of too many blocks, so the status and the message have to decide.
  const isCodeAmbiguous = method === 'eth_getLogs' && code === LIMIT_EXCEEDED_CODE
  const messageStart = message?.slice(0, MAX_MATCHED_LENGTH) ?? ''
  const rule = RULES.find(({ codes = [], matchesStatus, patterns = [] }) => {
    if (typeof code === 'number' && codes.includes(code) && !isCodeAmbiguous) return true
    if (matchesStatus?.(status) === true) return true
    return patterns.some((pattern) => pattern.test(messageStart))
  })
  if (rule !== undefined) return { kind: rule.kind, isTemporary: rule.isTemporary, message, data, advice: rule.advice }

  const advice = message === undefined ? 'check the URL' : undefined
  return { kind: 'other', isTemporary: false, message, data, advice }
}

interface ErrorField {
  readonly code?: unknown
  readonly message?: string
  readonly data?: Hex | undefined
}

function parseErrorField(error: unknown): ErrorField {
  if (error === undefined || error === null) return {}
  // The provider Ankr sends a string instead of an object.
  if (typeof error === 'string') return { message: error }

  const { code, message, data } = v.parse(ErrorObjectSchema, error)
  let fullMessage = typeof message === 'string' ? message : formatUntrustedJson(error)
  // Nethermind, an Ethereum client, sends a generic message and puts the details into `data`.
  if (typeof data === 'string' && !data.startsWith('0x')) fullMessage += ` (${data})`
  return { code, message: fullMessage, data: parseRevertData(data) }
}

/** Extracts the revert data. Hardhat wraps the bytes in an object, and Nethermind puts a word in front of them. */
function parseRevertData(data: unknown): Hex | undefined {
  const unwrapped = v.is(WrappedDataSchema, data) ? data.data : data
  if (typeof unwrapped !== 'string') return undefined
  return /^(?:Reverted |err: )?(?<bytes>0x[0-9a-f]*)(?: |$)/i.exec(unwrapped)?.groups?.['bytes'] as Hex | undefined
}
