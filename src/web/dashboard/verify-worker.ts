import {
  type PinnedRules,
  type PinnedVersions,
  type ReportedConstants,
  type RowToVerify,
  createInvalidResult,
  computePinnedRules,
  toReportedRules,
  verifyRow,
} from './verification/verify-row.ts'

/**
 * What the page sends: versions to verify all further rows by, of which those that follow from the pinned one are sent back; or
 * a row, whose result is sent back.
 */
export type WorkerRequest = PinnedVersions | { readonly row: RowToVerify; readonly constants: ReportedConstants | null }

let rules: PinnedRules | undefined

/** Verifies rows in a thread of its own: a signature takes milliseconds, on a phone tens of them. */
self.addEventListener('message', ({ data }: MessageEvent<WorkerRequest>) => {
  if ('pin' in data) {
    rules = computePinnedRules(data)
    self.postMessage(rules.verified)
    return
  }
  const reported = data.constants === null ? {} : toReportedRules(data.constants)
  const at = rules?.at ?? (() => reported)
  self.postMessage(typeof at === 'string' ? createInvalidResult(at) : verifyRow(data.row, at))
})
