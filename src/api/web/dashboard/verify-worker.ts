/** A worker that verifies rows off the main thread. Each signature takes milliseconds, or tens of them on a phone. */

import { type Result, isErr } from '../../../lib/result.ts'
import { ANY_SIGNER_RULES } from '../../../protocol/price-rules.ts'
import {
  type ConfirmedNetwork,
  type PinnedRules,
  type PinnedVersions,
  type ReportedSettings,
  type RowResult,
  type RowToVerify,
  computePinnedRules,
  toReportedRules,
  verifyRow,
} from './verification/verify-row.ts'

/**
 * The page sends two kinds of request:
 * - A trusted fingerprint, with the node's description of its network. The worker responds with a `ConfirmedNetwork` and uses
 *   its rules for all further rows, or it responds with an error.
 * - A row. The worker responds with a `RowResult`. With `isPinned`, it uses those rules instead of `constants`.
 */
export type WorkerRequest = PinnedVersions | RowRequest

interface RowRequest {
  readonly row: RowToVerify
  readonly constants: ReportedSettings | null
  /** False in a network without a fingerprint to confirm. The node may have served one that had a fingerprint before. */
  readonly isPinned: boolean
}

let getPinnedRules: PinnedRules['getRules'] | undefined

self.addEventListener('message', ({ data: request }: MessageEvent<WorkerRequest>) => {
  self.postMessage('pin' in request ? usePin(request) : verifyWithTrustedRules(request))
})

function usePin(request: PinnedVersions): Result<ConfirmedNetwork> {
  const pinned = computePinnedRules(request)
  if (isErr(pinned)) return pinned
  const { getRules, ...confirmed } = pinned
  getPinnedRules = getRules
  return confirmed
}

function verifyWithTrustedRules({ row, constants, isPinned }: RowRequest): RowResult {
  if (isPinned && getPinnedRules !== undefined) return verifyRow(row, getPinnedRules)
  const getReportedRules = constants === null ? () => ANY_SIGNER_RULES : toReportedRules(constants)
  return verifyRow(row, getReportedRules)
}
