/** Decides what the page says about a price: whether it gets a check mark, and otherwise which warning. The views only draw the result. */

import { formatCount } from '../../../../lib/text.ts'
import { DEFAULT_TIMING, getMaxPriceAgeMs } from '../../../../protocol/price-rules.ts'
import type { PageState } from '../state/page-state.ts'
import { type CheckState, type CompletedCheck, type RowCheck, getCheckState } from '../verification/row-checker.ts'

/**
 * Whether the latest price can be relied on:
 * - `current`: it is recent
 * - `old`: it is older than clients would accept
 * - `lost`: the connection to the node is lost, so there may be a newer price
 * - `none`: there is no price
 */
export type Freshness = 'current' | 'old' | 'lost' | 'none'

/** The status that tables show for each verification result. `unstored` is a valid price that is not in the database yet. */
export const CHECK_LABELS = {
  valid: '✓ verified',
  unstored: 'not written',
  'below-quorum': "below today's quorum",
  invalid: '✕ invalid',
  waiting: 'verifying…',
  unverifiable: 'no proof',
  unchecked: 'not checked',
} as const

/** A tab's title is often all that the user sees, so only a verified price appears there without one of these. */
const TITLE_WARNINGS: Readonly<Record<Exclude<CheckState, 'valid'>, string>> = {
  invalid: 'Invalid',
  waiting: 'Verifying',
  'below-quorum': 'Not checked',
  unverifiable: 'Not checked',
  unchecked: 'Not checked',
}

/** A verdict in words, and the CSS class that colors it. */
interface Verdict {
  readonly text: string
  readonly tone: 'good' | 'bad' | 'soft'
}

export function getFreshness({ connection, rounds, network, nowMs }: PageState): Freshness {
  const [latest] = rounds
  if (connection === 'lost') return 'lost'
  if (latest === undefined) return 'none'
  const ageMs = nowMs - Date.parse(latest.time)
  const maxAgeMs = getMaxPriceAgeMs(network?.constants ?? DEFAULT_TIMING)
  return ageMs > maxAgeMs ? 'old' : 'current'
}

/** Returns the state of the large price, which the stylesheet grays out or strikes through. */
export function getPriceState(checkState: CheckState, freshness: Freshness): Freshness | 'invalid' | 'unchecked' {
  return checkState === 'invalid' || checkState === 'unchecked' ? checkState : freshness
}

/**
 * @param price - the latest price, or a placeholder
 * @param checkState - undefined for a placeholder
 */
export function formatTabTitle(state: PageState, price: string, checkState: CheckState | undefined): string {
  const { pair, network } = state
  const freshness = getFreshness(state)
  if (network?.role === 'bootstrap') return `${network.network} · gossip-price`
  if (freshness === 'lost') return 'No connection · gossip-price'

  const title = `${price} · ${pair ?? 'gossip-price'}`
  if (checkState !== undefined && checkState !== 'valid') return `${TITLE_WARNINGS[checkState]}: ${title}`
  return freshness === 'old' ? `Outdated: ${title}` : title
}

export function getProofClasses(checkState: CheckState, freshness: Freshness): string {
  if (checkState === 'invalid') return 'bad strong'
  if (checkState === 'below-quorum') return 'warn strong'
  if (checkState === 'valid' && freshness !== 'old') return 'good strong'
  return 'soft'
}

/**
 * Describes the verification result, for example as `✓ Signed by 3 of 4, verified in your browser`.
 *
 * @param signerCount - how many signers were allowed to sign the price, or undefined in an open network, where anyone may sign
 */
export function describeProof(
  check: RowCheck,
  signerCount: number | undefined,
  freshness: Freshness = 'current',
  isStored = true,
): string {
  if (check.kind === 'waiting') return 'Verifying signatures…'
  if (check.kind !== 'checked') return check.kind === 'unchecked' ? 'Not checked' : 'Proof unavailable'
  if (check.result.invalidReason !== undefined) return '✕ Invalid: do not use this price'

  const signatureCount = check.result.signers.length
  const { unmetQuorum } = check.result
  if (unmetQuorum !== undefined) return describeUnmetQuorum(signatureCount, unmetQuorum)
  const signedBy = signerCount === undefined ? signatureCount : `${signatureCount} of ${signerCount}`
  const status = isStored ? 'verified in your browser' : 'not in the database yet'
  // Only a current price gets a check mark, because the mark suggests that the price is safe to use.
  const checkMark = freshness === 'current' ? '✓ ' : ''
  return `${checkMark}Signed by ${signedBy}, ${status}`
}

/** Returns a row's state and status in the table of recent prices. */
export function getTableStatus(
  check: RowCheck,
  isStored: boolean,
): { state: keyof typeof CHECK_LABELS; status: string } {
  const checkState = getCheckState(check)
  const state = checkState === 'valid' && !isStored ? 'unstored' : checkState
  if (check.result?.unmetQuorum === undefined) return { state, status: CHECK_LABELS[state] }
  // The status repeats the number of signatures, because a phone has no column for it.
  return { state, status: `${check.result.signers.length}, quorum ${check.result.unmetQuorum}` }
}

/** Returns the verdict at the top of a price's dialog. */
export function getDialogVerdict(check: CompletedCheck): Verdict {
  if (check.kind !== 'checked') return { text: check.reason, tone: 'soft' }
  const { invalidReason, signers, unmetQuorum } = check.result
  if (invalidReason !== undefined) return { text: '✕ This price is invalid.', tone: 'bad' }
  if (unmetQuorum !== undefined) return { text: `${describeUnmetQuorum(signers.length, unmetQuorum)}.`, tone: 'soft' }
  return { text: `✓ Verified in your browser: ${formatCount(signers.length, 'valid signature')}.`, tone: 'good' }
}

/** Returns the verdict in a few words, for a list of proposals. */
export function getShortVerdict({ result }: CompletedCheck): Verdict {
  if (result === undefined) return { text: 'not checked', tone: 'soft' }
  if (result.invalidReason !== undefined) return { text: '✕ not verified', tone: 'bad' }
  const signatures = formatCount(result.signers.length, 'signature')
  return result.unmetQuorum === undefined
    ? { text: `✓ ${signatures}`, tone: 'good' }
    : { text: signatures, tone: 'soft' }
}

function describeUnmetQuorum(signatureCount: number, quorum: number): string {
  return `${formatCount(signatureCount, 'signature')} for a quorum of ${quorum}: not checked`
}
