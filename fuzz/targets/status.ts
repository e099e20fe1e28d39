import { isDeepStrictEqual } from 'node:util'
import { isErr } from '../../src/lib/result.ts'
import { StatusMessage, encodeStatusMessage, parseStatus } from '../../src/p2p/notices/status-message.ts'
import type { Hex } from '../../src/protocol/hex.ts'
import { type NetworkSettings, toStatusSettings } from '../../src/protocol/network.ts'
import { ANYONE, createSignerSet } from '../../src/protocol/signer-set.ts'
import type { NodeStatus, SignedStatus } from '../../src/protocol/status.ts'
import { getStatusDataToSign } from '../../src/protocol/typed-data.ts'
import { report } from '../../test/helpers/p2p/signed-notices.ts'
import { attest, statement, testSigner, testSigners } from '../../test/helpers/protocol/statements.ts'
import { PEER_ID } from './addresses.ts'
import { decodeAndCheck } from './encodings.ts'
import { type Target, assertRule } from '../target.ts'

const SIGNER = testSigner(1)
/** The maximum length of `peers` and of `received` in a status. */
const MAX_LIST_LENGTH = 32

const OPEN_NETWORK: NetworkSettings = {
  network: statement().network,
  pairs: ['ETH-USD'],
  source: 'coinbase',
  intervalMs: 600_000,
  quietPeriodMs: 30_000,
  minimumSigners: 3,
  maximumSigners: 16,
  maxDeviation: 10_000_000n,
  signers: ANYONE,
}

/** A node's diagnostic report, with lists of the maximum length and without the optional fields. */
const LARGEST_REPORT = report({
  peers: Array.from({ length: MAX_LIST_LENGTH }, (_, index) => `12D3KooW${index + 10}`),
  received: testSigners(MAX_LIST_LENGTH)
    .map(({ address }) => ({ signer: address, statements: Number.MAX_SAFE_INTEGER, signatures: 1 }))
    .toSorted((a, b) => (a.signer < b.signer ? -1 : 1)),
  clockOffsetMs: undefined,
  lastCommittedAtMs: undefined,
  historyRoot: undefined,
})

/** Status messages, in which a node describes itself to its peers. Signatures are not verified here. */
export const status: Target = {
  name: 'status',
  description: 'status messages: decoding and parsing',
  format: 'protobuf',
  seeds() {
    const entries = testSigners(7).map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
    const closedNetwork = { ...OPEN_NETWORK, signers: createSignerSet(entries) }
    const pairs = Array.from({ length: 60 }, (_, index) => `A${index}-USD`)
    return [
      createStatus({}, OPEN_NETWORK),
      createStatus({ report: LARGEST_REPORT }, OPEN_NETWORK),
      createStatus({ sequence: 0, sentAt: Number.MAX_SAFE_INTEGER }, closedNetwork),
      createStatus({ agent: 'another implementation/2.0 (beta)' }, { ...OPEN_NETWORK, pairs, maxDeviation: 0n }),
    ].map(encodeStatusMessage)
  },
  createDecoder: () => (input) => {
    const message = decodeAndCheck(input, StatusMessage)
    if (message === undefined) return 'malformed'
    const parsed = parseStatus(message)
    if (isErr(parsed)) return parsed.error

    const decodedAgain = StatusMessage.decode(encodeStatusMessage({ ...parsed, signer: SIGNER.address }))
    assertRule(isDeepStrictEqual(parseStatus(decodedAgain), parsed), 'the status survives a round trip')
    checkNumbers(parsed.status)
    checkLists(parsed.status)
    checkStrings(parsed.status)
    // A node hashes every well-formed status to verify its signature, so this must not throw.
    getStatusDataToSign(parsed.status)
    return 'well-formed'
  },
}

function checkNumbers(nodeStatus: NodeStatus): void {
  const { uptimeMs, clockOffsetMs = 0, outbox, lastCommittedAtMs = 0, received } = nodeStatus.report
  const counts = received.flatMap(({ statements, signatures }) => [statements, signatures])
  const numbers = [
    nodeStatus.sequence,
    nodeStatus.sentAt,
    uptimeMs,
    clockOffsetMs,
    outbox,
    lastCommittedAtMs,
    ...counts,
  ]
  assertRule(numbers.every(Number.isSafeInteger), 'numbers are exact')
}

function checkLists(nodeStatus: NodeStatus): void {
  const { peers, received } = nodeStatus.report
  for (const list of [peers, received.map(({ signer }) => signer)]) {
    assertRule(list.length <= MAX_LIST_LENGTH, 'lists do not exceed their limit')
    assertRule(isDeepStrictEqual(list, [...new Set(list)].toSorted()), 'lists are sorted and have no duplicates')
  }
}

function checkStrings(nodeStatus: NodeStatus): void {
  const { agent, peerId, constants } = nodeStatus
  const strings = [agent, peerId, constants.source, ...constants.pairs, ...nodeStatus.report.peers]
  const isPrintableAscii = /^[ -~]*$/.test(strings.join(''))
  assertRule(isPrintableAscii, 'strings contain only printable ASCII')
}

/** Creates a status whose signature is well-formed but invalid. That is enough, because this target doesn't verify signatures. */
function createStatus(overrides: Partial<NodeStatus>, settings: NetworkSettings): SignedStatus {
  const content: NodeStatus = {
    peerId: PEER_ID,
    instance: `0x${'a5'.repeat(16)}` satisfies Hex,
    sequence: 7,
    sentAt: Date.UTC(2025, 0, 1),
    agent: 'gossip-price/0.1.0',
    constants: toStatusSettings(settings),
    report: report(),
    ...overrides,
  }
  const signature = attest(statement(), SIGNER).signatures.get(SIGNER.address) ?? new Uint8Array(65)
  return { status: content, signer: SIGNER.address, signature }
}
