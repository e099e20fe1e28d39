import type { Random } from '../../src/lib/clock.ts'
import { encodeAttestations } from '../../src/core/gossip/price-message.ts'
import {
  MAX_IDS_PER_REQUEST,
  type SyncResponse,
  type SyncRequest,
  decodeSyncRequest,
  encodeSyncResponse,
} from '../../src/p2p/sync/sync-messages.ts'
import { getUtcDay } from '../../src/protocol/history.ts'
import type { Attestation } from '../../src/protocol/statement.ts'
import { drawHex } from '../runtime/random-streams.ts'

const HASH_HEX_DIGITS = 64

export interface DishonestSyncComponents {
  readonly network: string
  readonly random: Random
  /** Returns statements that only the dishonest signer has signed. */
  readonly getFakeHistory: () => readonly Attestation[]
}

/**
 * Creates a dishonest signer's handler for sync requests, which nodes send to catch up on what they missed. It presents
 * statements without a quorum as committed history, and returns random hashes, so that honest nodes always believe that
 * they are missing something.
 */
export function createDishonestSyncHandler(
  components: DishonestSyncComponents,
): (request: Uint8Array) => Promise<Uint8Array> {
  const { network } = components
  return async (bytes) => {
    const request = decodeSyncRequest(bytes, { network })
    if (typeof request === 'string') {
      return encodeSyncResponse({ kind: 'refused', code: 'unknown-question' }, { network })
    }
    return encodeSyncResponse(createResponse(request, components), { network })
  }
}

function createResponse(
  request: SyncRequest,
  { network, random, getFakeHistory }: DishonestSyncComponents,
): SyncResponse {
  const drawHash = () => drawHex(random, HASH_HEX_DIGITS)
  const getHistoryBefore = (untilMs: number): readonly Attestation[] =>
    getFakeHistory().filter(({ statement }) => statement.observedAt < untilMs)

  switch (request.kind) {
    case 'summary': {
      const { range } = request
      const root = range === undefined ? undefined : drawHash()
      return { kind: 'summary', pending: drawHash(), shared: false, mark: undefined, range, root }
    }
    case 'pending':
      return { kind: 'pending', entries: [], more: false }
    case 'content':
      return { kind: 'statements', messages: [] }
    case 'days': {
      const { fromDay, untilMs } = request.range
      const allDays = new Set(getHistoryBefore(untilMs).map(({ statement }) => getUtcDay(statement.observedAt)))
      const days = [...allDays].filter((day) => day >= fromDay).toSorted((a, b) => a - b)
      return { kind: 'days', days: days.map((day) => ({ day, hash: drawHash(), leaves: 1 })), more: false }
    }
    case 'leaves': {
      const { day, range, after = '' } = request
      const leaves = getHistoryBefore(range.untilMs)
        .filter(({ id, statement }) => getUtcDay(statement.observedAt) === day && id > after)
        .map(({ id }) => ({ id, disputed: false }))
        .toSorted((a, b) => (a.id < b.id ? -1 : 1))
      return { kind: 'leaves', leaves: leaves.slice(0, MAX_IDS_PER_REQUEST), more: false }
    }
    case 'attestations': {
      const requestedIds = new Set(request.ids)
      const attestations = getFakeHistory().filter(({ id }) => requestedIds.has(id))
      return { kind: 'statements', messages: encodeAttestations(attestations, { network }) }
    }
  }
}
