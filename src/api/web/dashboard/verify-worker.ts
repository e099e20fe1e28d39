/** A worker that verifies rows off the main thread. Each signature takes milliseconds, or tens of them on a phone. */

import { type Result, isErr } from '../../../lib/result.ts'
import { ANY_SIGNER_RULES } from '../../../protocol/price-rules.ts'
import {
  type PinnedRules,
  type PinnedVersions,
  type ReportedSettings,
  type RowResult,
  type RowToVerify,
  computePinnedRules,
  createInvalidResult,
  toReportedRules,
  verifyRow,
} from './verification/verify-row.ts'

/**
 * The page sends two kinds of request:
 * - Network versions (signed lists of members) and a trusted fingerprint. The worker responds with the versions that it could
 *   verify against the fingerprint, and uses them for all further rows.
 * - A row. The worker responds with a `RowResult`. It uses `constants` only if it has not received any versions.
 */
export type WorkerRequest = PinnedVersions | { readonly row: RowToVerify; readonly constants: ReportedSettings | null }

let pinnedRules: Result<PinnedRules> | undefined

self.addEventListener('message', ({ data: request }: MessageEvent<WorkerRequest>) => {
  if ('pin' in request) {
    pinnedRules = computePinnedRules(request)
    const verifiedVersions = isErr(pinnedRules) ? [] : pinnedRules.verifiedVersions
    self.postMessage(verifiedVersions)
  } else {
    self.postMessage(verifyWithTrustedRules(request.row, request.constants))
  }
})

function verifyWithTrustedRules(row: RowToVerify, constants: ReportedSettings | null): RowResult {
  if (isErr(pinnedRules)) return createInvalidResult(pinnedRules.error)
  if (pinnedRules !== undefined) return verifyRow(row, pinnedRules.getRules)
  const reportedRules = constants === null ? ANY_SIGNER_RULES : toReportedRules(constants)
  return verifyRow(row, () => reportedRules)
}
