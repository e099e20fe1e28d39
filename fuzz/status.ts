import { isDeepStrictEqual } from 'node:util'
import { isErr } from '../src/lib/result.ts'
import { StatusMessage, encodeStatusMessage, parseStatus } from '../src/p2p/notices/status-message.ts'
import type { Hex } from '../src/protocol/hex.ts'
import { type NetworkConstants, toAgreedConstants } from '../src/protocol/network.ts'
import { createSignerSet } from '../src/protocol/signer-set.ts'
import type { NodeStatus, SignedStatus } from '../src/protocol/status.ts'
import { getStatusDataToSign } from '../src/protocol/typed-data.ts'
import { report } from '../test/helpers/p2p/signed-notices.ts'
import { attest, statement, testSigners } from '../test/helpers/protocol/statements.ts'
import { PEER_ID } from './addresses.ts'
import { decodeBothWays } from './encodings.ts'
import { type Target, rule } from './target.ts'

const OPEN: NetworkConstants = {
  network: statement().network,
  pairs: ['ETH-USD'],
  source: 'coinbase',
  intervalMs: 600_000,
  quietPeriodMs: 30_000,
  minimumSigners: 3,
  maximumSigners: 16,
  maxDeviation: 10_000_000n,
  signers: createSignerSet([]),
}

const FULL = report({
  peers: Array.from({ length: 32 }, (_, index) => `12D3KooW${index + 10}`),
  received: testSigners(32)
    .map(({ address }) => ({ signer: address, statements: Number.MAX_SAFE_INTEGER, signatures: 1 }))
    .toSorted((a, b) => (a.signer < b.signer ? -1 : 1)),
  clockOffsetMs: undefined,
  lastCommittedAtMs: undefined,
  historyRoot: undefined,
})

export const status: Target = {
  name: 'status',
  about: 'messages of status: decoding and format',
  form: 'protobuf',
  seeds() {
    const entries = testSigners(7).map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
    const pairs = Array.from({ length: 60 }, (_, index) => `A${index}-USD`)
    return [
      signed({}, OPEN),
      signed({ report: FULL }, OPEN),
      signed({ sequence: 0, sentAt: Number.MAX_SAFE_INTEGER }, { ...OPEN, signers: createSignerSet(entries) }),
      signed({ agent: 'another implementation/2.0 (beta)' }, { ...OPEN, pairs, maxDeviation: 0n }),
    ].map(encodeStatusMessage)
  },
  open: () => (input) => {
    const wire = decodeBothWays(input, StatusMessage)
    if (wire === undefined) return 'malformed'
    const shaped = parseStatus(wire)
    if (isErr(shaped)) return shaped.error
    const [signer] = testSigners(1)
    rule(signer !== undefined, 'there is a signer')
    const again = StatusMessage.decode(encodeStatusMessage({ ...shaped, signer: signer.address }))
    rule(isDeepStrictEqual(parseStatus(again), shaped), 'decoding the encoded status returns the same')
    const { agent, peerId, constants, sequence, sentAt, report: reported } = shaped.status
    const counts = reported.received.flatMap(({ statements, signatures }) => [statements, signatures])
    const numbers = [
      sequence,
      sentAt,
      reported.uptimeMs,
      reported.clockOffsetMs ?? 0,
      reported.outbox,
      reported.lastCommittedAtMs ?? 0,
    ]
    rule([...numbers, ...counts].every(Number.isSafeInteger), 'numbers are read exactly')
    rule(reported.peers.length <= 32 && reported.received.length <= 32, 'its lists do not exceed their limits')
    rule(
      [reported.peers, reported.received.map(({ signer: from }) => from)].every((texts) =>
        isDeepStrictEqual(texts, [...new Set(texts)].toSorted()),
      ),
      'its lists are sorted and have no duplicates',
    )
    getStatusDataToSign(shaped.status)
    rule(
      !/[^ -~]/.test([agent, peerId, constants.source, ...constants.pairs, ...reported.peers].join('')),
      'its texts are safe to print',
    )
    return 'in shape'
  },
}

function signed(overrides: Partial<NodeStatus>, constants: NetworkConstants): SignedStatus {
  const [signer] = testSigners(1)
  rule(signer !== undefined, 'there is a signer')
  const own: NodeStatus = {
    peerId: PEER_ID,
    instance: `0x${'a5'.repeat(16)}` satisfies Hex,
    sequence: 7,
    sentAt: Date.UTC(2025, 0, 1),
    agent: 'gossip-price/0.1.0',
    constants: toAgreedConstants(constants),
    report: report(),
    ...overrides,
  }
  const signature = attest(statement(), signer).signatures.get(signer.address) ?? new Uint8Array(65)
  return { status: own, signer: signer.address, signature }
}
