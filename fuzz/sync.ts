import { isDeepStrictEqual } from 'node:util'
import { encodeAttestations } from '../src/core/gossip/price-message.ts'
import {
  type SyncResponse,
  type SyncRequest,
  decodeSyncResponse,
  decodeSyncRequest,
  encodeSyncResponse,
  encodeSyncRequest,
} from '../src/p2p/sync/sync-messages.ts'
import type { UtcDay, HistoryRange } from '../src/protocol/history.ts'
import type { StatementId } from '../src/protocol/statement.ts'
import { attest, statement, testSigners } from '../test/helpers/protocol/statements.ts'
import { type Target, rule } from './target.ts'

const NETWORK = { network: statement().network }
const RANGE: HistoryRange = { fromDay: 20_000 as UtcDay, untilMs: statement().observedAt }
const IDS = ['0x11', '0x22', '0x33'].map((text) => text.padEnd(66, text.slice(2)) as StatementId)
const [FIRST] = IDS
const MARK = `0x${'a5'.repeat(16)}` as const

export const syncQuestion: Target = {
  name: 'sync-question',
  about: 'sync requests: decoding',
  form: 'protobuf',
  seeds: () =>
    (
      [
        { kind: 'summary', range: RANGE, mark: MARK },
        { kind: 'pending', after: FIRST },
        { kind: 'content', ids: IDS },
        { kind: 'days', range: RANGE },
        { kind: 'leaves', range: RANGE, day: RANGE.fromDay, after: FIRST },
        { kind: 'attestations', ids: IDS },
      ] satisfies readonly SyncRequest[]
    ).map((question) => encodeSyncRequest(question, NETWORK)),
  open: () => (input) => {
    const question = decodeSyncRequest(input, NETWORK)
    if (typeof question === 'string') return question
    const again = decodeSyncRequest(encodeSyncRequest(question, NETWORK), NETWORK)
    rule(isDeepStrictEqual(again, question), 'decoding the encoded request returns the same')
    return question.kind
  },
}

export const syncAnswer: Target = {
  name: 'sync-answer',
  about: 'sync responses: decoding',
  form: 'protobuf',
  seeds() {
    const signers = testSigners(3)
    const messages = encodeAttestations([attest(statement(), ...signers)], NETWORK)
    return (
      [
        { kind: 'refused', code: 'flood' },
        { kind: 'summary', pending: IDS[0] ?? MARK, shared: true, mark: MARK, range: undefined, root: undefined },
        {
          kind: 'summary',
          pending: IDS[1] ?? MARK,
          shared: false,
          mark: undefined,
          range: RANGE,
          root: IDS[2] ?? MARK,
        },
        {
          kind: 'pending',
          entries: IDS.map((id, place) => ({
            id,
            signers: place === 0 ? undefined : signers.map(({ address }) => address),
          })),
          more: true,
        },
        { kind: 'statements', messages },
        { kind: 'days', days: IDS.map((hash, place) => ({ day: place as UtcDay, hash, leaves: 144 })), more: true },
        { kind: 'leaves', leaves: IDS.map((id, place) => ({ id, disputed: place === 0 })), more: false },
      ] satisfies readonly SyncResponse[]
    ).map((answer) => encodeSyncResponse(answer, NETWORK))
  },
  open: () => (input) => {
    const answer = decodeSyncResponse(input, NETWORK)
    if (typeof answer === 'string') return answer
    const again = decodeSyncResponse(encodeSyncResponse(answer, NETWORK), NETWORK)
    rule(isDeepStrictEqual(again, answer), 'decoding the encoded response returns the same')
    return answer.kind
  },
}
