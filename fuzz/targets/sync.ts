import { isDeepStrictEqual } from 'node:util'
import { encodeAttestations } from '../../src/core/gossip/price-message.ts'
import {
  type SyncResponse,
  type SyncRequest,
  decodeSyncResponse,
  decodeSyncRequest,
  encodeSyncResponse,
  encodeSyncRequest,
} from '../../src/p2p/sync/sync-messages.ts'
import type { UtcDay, HistoryRange } from '../../src/protocol/history.ts'
import type { StatementId } from '../../src/protocol/statement.ts'
import { attest, statement, testSigners } from '../../test/helpers/protocol/statements.ts'
import { type Target, assertRule } from '../target.ts'

const NETWORK = { network: statement().network }
const RANGE: HistoryRange = { fromDay: 20_000 as UtcDay, untilMs: statement().observedAt }
const FIRST_ID = `0x${'11'.repeat(32)}` as StatementId
const SECOND_ID = `0x${'22'.repeat(32)}` as StatementId
const THIRD_ID = `0x${'33'.repeat(32)}` as StatementId
const IDS = [FIRST_ID, SECOND_ID, THIRD_ID]
const DATABASE_SERVER_ID = `0x${'a5'.repeat(16)}` as const

/** One valid request of each kind. The wire field `mark` is the id of the sender's database server. */
const REQUESTS: readonly SyncRequest[] = [
  { kind: 'summary', range: RANGE, mark: DATABASE_SERVER_ID },
  { kind: 'pending', after: FIRST_ID, ownProposals: true },
  { kind: 'content', ids: IDS },
  { kind: 'days', range: RANGE },
  { kind: 'leaves', range: RANGE, day: RANGE.fromDay, after: FIRST_ID },
  { kind: 'attestations', ids: IDS },
  { kind: 'close', round: statement().round },
]

/** Creates at least one valid response of each kind. */
function createResponses(): readonly SyncResponse[] {
  const signers = testSigners(3)
  const addresses = signers.map(({ address }) => address)
  return [
    { kind: 'refused', code: 'flood' },
    {
      kind: 'summary',
      pending: FIRST_ID,
      shared: true,
      mark: DATABASE_SERVER_ID,
      range: undefined,
      root: undefined,
      time: RANGE.untilMs,
    },
    {
      kind: 'summary',
      pending: SECOND_ID,
      shared: false,
      mark: undefined,
      range: RANGE,
      root: THIRD_ID,
      time: undefined,
    },
    {
      kind: 'pending',
      entries: [
        { id: FIRST_ID, signers: undefined },
        { id: SECOND_ID, signers: addresses },
        { id: THIRD_ID, signers: addresses },
      ],
      more: true,
    },
    { kind: 'statements', messages: encodeAttestations([attest(statement(), ...signers)], NETWORK) },
    { kind: 'days', days: IDS.map((hash, index) => ({ day: index as UtcDay, hash, leaves: 144 })), more: true },
    { kind: 'leaves', leaves: IDS.map((id) => ({ id, disputed: id === FIRST_ID })), more: false },
    { kind: 'closed', ids: IDS, signer: statement().proposer, round: statement().round },
  ]
}

/** The requests with which a peer catches up on what it has missed. */
export const syncRequest: Target = {
  name: 'sync-question',
  description: 'sync requests: decoding',
  format: 'protobuf',
  seeds: () => REQUESTS.map((request) => encodeSyncRequest(request, NETWORK)),
  createDecoder: () => (input) => {
    const request = decodeSyncRequest(input, NETWORK)
    // A string is the reason why decoding failed.
    if (typeof request === 'string') return request
    const decodedAgain = decodeSyncRequest(encodeSyncRequest(request, NETWORK), NETWORK)
    assertRule(isDeepStrictEqual(decodedAgain, request), 'the request survives a round trip')
    return request.kind
  },
}

export const syncResponse: Target = {
  name: 'sync-answer',
  description: 'sync responses: decoding',
  format: 'protobuf',
  seeds: () => createResponses().map((response) => encodeSyncResponse(response, NETWORK)),
  createDecoder: () => (input) => {
    const response = decodeSyncResponse(input, NETWORK)
    // A string is the reason why decoding failed.
    if (typeof response === 'string') return response
    const decodedAgain = decodeSyncResponse(encodeSyncResponse(response, NETWORK), NETWORK)
    assertRule(isDeepStrictEqual(decodedAgain, response), 'the response survives a round trip')
    return response.kind
  },
}
