import type { Random } from '../../src/lib/clock.ts'
import { encodeAttestations } from '../../src/core/gossip/price-message.ts'
import {
  MAX_IDS_PER_REQUEST,
  type SyncResponse,
  type SyncRequest,
  decodeSyncRequest,
  encodeSyncResponse,
} from '../../src/p2p/sync/sync-messages.ts'
import type { Hex } from '../../src/protocol/hex.ts'
import { getUtcDay } from '../../src/protocol/history.ts'
import type { Attestation } from '../../src/protocol/statement.ts'

export interface DishonestSyncComponents {
  readonly network: string
  readonly random: Random
  /** Its own statements that nobody else signed. */
  readonly unshared: () => readonly Attestation[]
}

/** Answers sync requests with statements that only the dishonest signer signed, as if they were committed history. */
export function createDishonestSyncHandler(
  components: DishonestSyncComponents,
): (question: Uint8Array) => Promise<Uint8Array> {
  const { network, random, unshared } = components
  const anyHash = (): Hex => `0x${Array.from({ length: 64 }, () => Math.floor(random() * 16).toString(16)).join('')}`
  const before = (untilMs: number): readonly Attestation[] =>
    unshared().filter(({ statement }) => statement.observedAt < untilMs)

  const answer = (question: SyncRequest): SyncResponse => {
    switch (question.kind) {
      case 'summary': {
        const { range } = question
        const root = range && anyHash()
        return { kind: 'summary', pending: anyHash(), shared: false, mark: undefined, range, root }
      }
      case 'pending':
        return { kind: 'pending', entries: [], more: false }
      case 'content':
        return { kind: 'statements', messages: [] }
      case 'days': {
        const days = new Set(before(question.range.untilMs).map(({ statement }) => getUtcDay(statement.observedAt)))
        const fromDay = [...days].filter((day) => day >= question.range.fromDay).toSorted((a, b) => a - b)
        return { kind: 'days', days: fromDay.map((day) => ({ day, hash: anyHash(), leaves: 1 })), more: false }
      }
      case 'leaves': {
        const { day, range, after = '' } = question
        const leaves = before(range.untilMs)
          .filter(({ id, statement }) => getUtcDay(statement.observedAt) === day && id > after)
          .map(({ id }) => ({ id, disputed: false }))
          .toSorted((a, b) => (a.id < b.id ? -1 : 1))
        return { kind: 'leaves', leaves: leaves.slice(0, MAX_IDS_PER_REQUEST), more: false }
      }
      case 'attestations': {
        const asked = new Set(question.ids)
        const messages = encodeAttestations(
          unshared().filter(({ id }) => asked.has(id)),
          { network },
        )
        return { kind: 'statements', messages }
      }
    }
  }

  return async (bytes) => {
    const question = decodeSyncRequest(bytes, { network })
    return encodeSyncResponse(
      typeof question === 'string' ? { kind: 'refused', code: 'unknown-question' } : answer(question),
      {
        network,
      },
    )
  }
}
