import type { Err } from '../../src/lib/result.ts'
import type { Address } from '../../src/protocol/address.ts'
import { STATUS_INTERVAL_MS, type SignedStatus } from '../../src/protocol/status.ts'

/** After this long without a new status from a signer, a node may have forgotten the previous one. */
const STATUS_MEMORY_MS = 3 * STATUS_INTERVAL_MS

/** Tracks the status messages that one process has accepted, to check the invariant `newest-status`. */
export class AcceptedStatuses {
  readonly #previousBySigner = new Map<Address, { readonly sequence: number; readonly acceptedAtMs: number }>()

  /** Records an accepted status. Returns an error if the process should have ignored it. */
  recordAccepted({ signer, status: { sequence } }: SignedStatus, nowMs: number): Err | undefined {
    const previous = this.#previousBySigner.get(signer)
    this.#previousBySigner.set(signer, { sequence, acceptedAtMs: nowMs })
    if (previous === undefined) return undefined

    const elapsedMs = nowMs - previous.acceptedAtMs
    if (elapsedMs < STATUS_INTERVAL_MS / 2) {
      return { error: `accepted a status from ${signer} only ${elapsedMs} ms after the previous one` }
    }
    if (elapsedMs < STATUS_MEMORY_MS && sequence <= previous.sequence) {
      return { error: `accepted status ${sequence} from ${signer}, ${elapsedMs} ms after status ${previous.sequence}` }
    }
    return undefined
  }
}
