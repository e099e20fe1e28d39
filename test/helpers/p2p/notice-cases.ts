import { MAX_STATUS_AHEAD_MS, MAX_STATUS_AGE_MS } from '../../../src/p2p/notices/status-receiver.ts'
import type { IgnoreCode, RejectCode } from '../../../src/core/gossip/validation-result.ts'
import {
  MAX_REFUSALS_PER_MESSAGE,
  MAX_REFUSAL_MESSAGE_BYTES,
  RefusalMessage,
  type WireRefusal,
  encodeRefusalMessage,
} from '../../../src/p2p/notices/refusal-message.ts'
import {
  MAX_STATUS_BYTES,
  StatusMessage,
  type WireConstants,
  type WireReport,
  type WireStatus,
  encodeStatusMessage,
} from '../../../src/p2p/notices/status-message.ts'
import type { Address } from '../../../src/protocol/address.ts'
import { fromHex, toHex } from '../../../src/protocol/hex.ts'
import { MAX_REPORTED_PEERS } from '../../../src/protocol/status.ts'
import { attestFake, createSignedRefusal } from '../core/test-engine.ts'
import { UNLISTED_SIGNER } from '../core/test-inbox.ts'
import { UNRECOVERABLE } from '../core/keys/keyed-hash-curve.ts'
import {
  NO_ID,
  type TestNotices,
  REFUSED,
  SELF_INSTANCE,
  signRefusal,
  signRefusalAgain,
  signStatus,
} from './test-notices.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  bob,
  carol,
  dave,
  price,
  statement,
  testSigners,
} from '../protocol/statements.ts'

/** A message of a notice topic, and its validation result. */
export interface NoticeCase {
  readonly topic: 'status' | 'refusals'
  readonly code: IgnoreCode | RejectCode
  readonly name: string
  readonly bytes: Uint8Array
  /** The peer that sends it. Defaults to a signer's peer. */
  readonly from?: string
  readonly before?: (node: TestNotices) => unknown
  /** The maximum number of signature recoveries that it may cause. */
  readonly recoveries?: number
}

const validStatus = StatusMessage.decode(encodeStatusMessage(signStatus(alice)))
const validRefusal = RefusalMessage.decode(encodeRefusalMessage([signRefusal(bob)], { network: statement().network }))

const encodeStatus = (changes: Partial<WireStatus>): Uint8Array => StatusMessage.encode({ ...validStatus, ...changes })
const encodeWithSettings = (changes: Partial<WireConstants>): Uint8Array =>
  encodeStatus({ constants: { ...validStatus.constants, ...changes } })
const encodeWithReport = (changes: Partial<WireReport>): Uint8Array =>
  encodeStatus({ report: { ...validStatus.report, ...changes } })
const encodeRefusal = (changes: Partial<WireRefusal>): Uint8Array => {
  return RefusalMessage.encode({
    ...validRefusal,
    refusals: validRefusal.refusals.map((wireRefusal) => ({ ...wireRefusal, ...changes })),
  })
}
const encodeRefusals = (...signed: readonly ReturnType<typeof signRefusal>[]): Uint8Array =>
  encodeRefusalMessage(signed, { network: statement().network })

const holdStatement = (node: TestNotices): unknown => node.receive(REFUSED)
const signatures: readonly [RejectCode, Uint8Array][] = [
  ['signature-length', new Uint8Array(64).fill(1)],
  ['signature-v', Uint8Array.from(validStatus.signature, (byte, index) => (index === 64 ? 29 : byte))],
  ['signature-range', Uint8Array.from(validStatus.signature, (byte, index) => (index < 32 ? 0 : byte))],
  ['high-s', Uint8Array.from(validStatus.signature, (byte, index) => (index === 32 ? 0x80 : byte))],
]

const STATUSES: readonly NoticeCase[] = (
  [
    { code: 'oversize', name: 'a byte above the limit', bytes: new Uint8Array(MAX_STATUS_BYTES + 1) },
    { code: 'version', name: 'a future version', bytes: encodeStatus({ version: 2 }) },
    { code: 'malformed', name: 'a truncated message', bytes: encodeStatus({}).slice(0, -1) },
    { code: 'wrong-network', name: 'the name of another network', bytes: encodeStatus({ network: 'another' }) },
    { code: 'bad-peer-id', name: 'a line break', bytes: encodeStatus({ peerId: 'Qm\nabc' }) },
    { code: 'bad-instance', name: '15 bytes', bytes: encodeStatus({ instance: toHex(new Uint8Array(15)) }) },
    { code: 'bad-sequence', name: '2^53', bytes: encodeStatus({ sequence: 2 ** 53 }) },
    { code: 'bad-time', name: '2^53 ms', bytes: encodeStatus({ sentAt: 2 ** 53 }) },
    { code: 'bad-agent', name: 'an escape sequence', bytes: encodeStatus({ agent: '\u001b[2J' }) },
    { code: 'bad-constants', name: 'no pairs', bytes: encodeWithSettings({ pairs: [] }) },
    { code: 'bad-constants', name: 'unsorted pairs', bytes: encodeWithSettings({ pairs: ['ETH-USD', 'BTC-USD'] }) },
    {
      code: 'bad-constants',
      name: 'a maximum below the minimum',
      bytes: encodeWithSettings({ minimumSigners: 3, maximumSigners: 2 }),
    },
    {
      code: 'bad-constants',
      name: 'a signer set hash of zeros',
      bytes: encodeWithSettings({ signersHash: toHex(new Uint8Array(32)) }),
    },
    { code: 'bad-uptime', name: '2^53 ms', bytes: encodeWithReport({ uptimeMs: 2 ** 53 }) },
    { code: 'bad-peers', name: 'a duplicate peer', bytes: encodeWithReport({ peers: ['Qm', 'Qm'] }) },
    {
      code: 'bad-clock-offset',
      name: '−2^53 ms',
      bytes: encodeWithReport({ clockKnown: true, clockOffsetMs: -(2 ** 53) }),
    },
    {
      code: 'bad-clock-offset',
      name: 'an offset although the clock is unknown',
      bytes: encodeWithReport({ clockOffsetMs: 1 }),
    },
    {
      code: 'bad-received',
      name: 'a truncated address',
      bytes: encodeWithReport({
        received: [{ signer: toHex(new Uint8Array(19)) as Address, statements: 1, signatures: 1 }],
      }),
    },
    { code: 'bad-outbox', name: '2^53 rows', bytes: encodeWithReport({ outbox: 2 ** 53 }) },
    { code: 'bad-last-committed', name: '2^53 ms', bytes: encodeWithReport({ lastCommittedAtMs: 2 ** 53 }) },
    { code: 'bad-history-root', name: 'zeros', bytes: encodeWithReport({ historyRoot: toHex(new Uint8Array(32)) }) },
    {
      code: 'malformed',
      name: 'too many peers',
      bytes: encodeWithReport({
        peers: Array.from({ length: MAX_REPORTED_PEERS + 1 }, (_, index) => `Q${index + 10}`),
      }),
    },
    ...signatures.map(([code, signature]) => ({
      code,
      name: 'a malformed signature',
      bytes: encodeStatus({ signature }),
    })),
    {
      code: 'unrecoverable',
      name: 'an unrecoverable r',
      bytes: encodeStatus({ signature: UNRECOVERABLE }),
      recoveries: 1,
    },
    {
      code: 'stale',
      name: 'sent ten minutes ago',
      bytes: encodeStatusMessage(signStatus(alice, { sentAt: OBSERVED_AT - MAX_STATUS_AGE_MS - 1 })),
      // It is only used as a sample of its signer's clock.
      recoveries: 1,
    },
    {
      code: 'early',
      name: 'sent in ten minutes',
      bytes: encodeStatusMessage(signStatus(alice, { sentAt: OBSERVED_AT + MAX_STATUS_AHEAD_MS + 1 })),
      // It is only used as a sample of its signer's clock.
      recoveries: 1,
    },
    {
      code: 'known',
      name: 'a status of this node',
      bytes: encodeStatusMessage(signStatus(alice, { instance: SELF_INSTANCE })),
    },
    {
      code: 'known',
      name: 'a duplicate',
      before: (node) => node.receiveStatus(encodeStatusMessage(signStatus(alice))),
      bytes: encodeStatusMessage(signStatus(alice)),
    },
    {
      code: 'old-status',
      name: 'an older status of the same process',
      before: (node) => node.receiveStatus(encodeStatusMessage(signStatus(alice))),
      bytes: encodeStatusMessage(signStatus(alice, { sequence: OBSERVED_AT - 1 })),
      recoveries: 1,
    },
    {
      code: 'old-status',
      name: 'an older status of another process of the signer',
      before: (node) => node.receiveStatus(encodeStatusMessage(signStatus(alice))),
      bytes: encodeStatusMessage(
        signStatus(alice, { sequence: OBSERVED_AT - 1, instance: `0x${'12'.repeat(16)}`, peerId: 'another' }),
      ),
      recoveries: 1,
    },
    {
      code: 'too-soon',
      name: 'a newer status too soon',
      before: (node) => node.receiveStatus(encodeStatusMessage(signStatus(alice))),
      bytes: encodeStatusMessage(signStatus(alice, { sequence: OBSERVED_AT + 1 })),
      recoveries: 1,
    },
    {
      code: 'signer-not-allowed',
      name: 'of an unlisted signer, sent by another peer',
      bytes: encodeStatusMessage(signStatus(UNLISTED_SIGNER)),
      recoveries: 1,
    },
    {
      code: 'signer-not-allowed',
      name: 'of an unlisted signer, sent by its own peer',
      from: 'stranger',
      bytes: encodeStatusMessage(signStatus(UNLISTED_SIGNER, { peerId: 'stranger' })),
      recoveries: 1,
    },
  ] satisfies Omit<NoticeCase, 'topic'>[]
).map((testCase) => Object.assign(testCase, { topic: 'status' as const }))

const REFUSALS: readonly NoticeCase[] = (
  [
    { code: 'oversize', name: 'a byte above the limit', bytes: new Uint8Array(MAX_REFUSAL_MESSAGE_BYTES + 1) },
    { code: 'version', name: 'a future version', bytes: RefusalMessage.encode({ ...validRefusal, version: 2 }) },
    {
      code: 'malformed',
      name: 'too many',
      bytes: RefusalMessage.encode({
        ...validRefusal,
        refusals: Array.from({ length: MAX_REFUSALS_PER_MESSAGE + 1 }, () => validRefusal.refusals[0] as WireRefusal),
      }),
    },
    {
      code: 'wrong-network',
      name: 'the name of another network',
      bytes: RefusalMessage.encode({ ...validRefusal, network: 'another' }),
    },
    { code: 'empty', name: 'no refusal', bytes: encodeRefusals() },
    { code: 'bad-statement', name: '31 bytes', bytes: encodeRefusal({ statement: new Uint8Array(31) }) },
    { code: 'bad-reason', name: 'capitals', bytes: encodeRefusal({ reason: 'Because' }) },
    { code: 'bad-price', name: 'a price without a deviation', bytes: encodeRefusal({ ownPrice: Uint8Array.of(1) }) },
    { code: 'bad-price', name: 'a deviation without a price', bytes: encodeRefusal({ reason: 'deviation' }) },
    { code: 'bad-reference', name: 'an unexpected reference', bytes: encodeRefusal({ signedInstead: NO_ID }) },
    { code: 'bad-reference', name: 'no statement', bytes: encodeRefusal({ reason: 'slot-signed' }) },
    {
      code: 'bad-reference',
      name: 'the refused statement itself',
      bytes: encodeRefusal({ reason: 'slot-signed', signedInstead: fromHex(REFUSED.id) }),
    },
    { code: 'bad-time', name: '2^53 ms', bytes: encodeRefusal({ refusedAt: 2n ** 53n }) },
    ...signatures.map(([code, signature]) => ({
      code,
      name: 'a malformed signature',
      bytes: encodeRefusal({ signature }),
    })),
    {
      code: 'unknown-reason',
      name: 'a future reason',
      before: holdStatement,
      bytes: encodeRefusal({ reason: 'full-moon' }),
    },
    { code: 'unknown-statement', name: 'an unknown statement', bytes: encodeRefusals(signRefusal(bob)) },
    {
      code: 'unrecoverable',
      name: 'an unrecoverable r',
      before: holdStatement,
      bytes: encodeRefusal({ signature: UNRECOVERABLE }),
      recoveries: 1,
    },
    {
      code: 'known',
      name: 'a duplicate',
      async before(node) {
        await holdStatement(node)
        await node.receiveRefusals(encodeRefusals(signRefusal(bob)))
      },
      bytes: encodeRefusals(signRefusal(bob)),
    },
    {
      code: 'second-refusal',
      name: 'another signature of the same refusal',
      async before(node) {
        await holdStatement(node)
        await node.receiveRefusals(encodeRefusals(signRefusal(bob)))
      },
      bytes: encodeRefusals(signRefusalAgain(bob)),
      recoveries: 1,
    },
    {
      code: 'second-refusal',
      name: 'another reason',
      async before(node) {
        await holdStatement(node)
        await node.receiveRefusals(encodeRefusals(signRefusal(bob)))
      },
      bytes: encodeRefusals(signRefusal(bob, { reason: 'disk' })),
      recoveries: 1,
    },
    {
      code: 'second-refusal',
      name: 'by a signer of the statement',
      before: holdStatement,
      bytes: encodeRefusals(signRefusal(alice)),
      recoveries: 1,
    },
    {
      code: 'second-refusal',
      name: 'by a signer of a statement whose set is closed',
      async before(node) {
        await node.receive(attestFake(statement(), alice, carol, dave))
        node.engine.handle({ kind: 'outcome', id: REFUSED.id, outcome: { kind: 'written' } }, node.clock.now())
        await node.receive(attestFake(statement({ price: price('1') }), alice))
        await node.receive(attestFake(statement(), alice, bob))
      },
      bytes: encodeRefusals(signRefusal(bob)),
      recoveries: 1,
    },
    {
      code: 'refusals-full',
      name: 'of a statement with the maximum number of refusals',
      async before(node) {
        await holdStatement(node)
        for (const signer of testSigners(26).slice(10)) {
          const refused = createSignedRefusal(REFUSED.id, { signer, reason: 'disk' })
          node.engine.handle({ kind: 'refused', refusal: refused }, node.clock.now())
        }
      },
      bytes: encodeRefusals(signRefusal(bob)),
    },
    {
      code: 'stale',
      name: 'of a statement that is pending after its collect window',
      async before(node) {
        await node.receive(attestFake(statement(), alice, carol, dave))
        await node.clock.advance(2 * INTERVAL_MS)
      },
      bytes: encodeRefusals(signRefusal(bob)),
    },
    {
      code: 'signer-not-allowed',
      name: 'by an unlisted signer',
      before: holdStatement,
      bytes: encodeRefusals(signRefusal(UNLISTED_SIGNER)),
      recoveries: 1,
    },
  ] satisfies Omit<NoticeCase, 'topic'>[]
).map((testCase) => Object.assign(testCase, { topic: 'refusals' as const }))

export const NOTICE_CASES = [...STATUSES, ...REFUSALS]

/** Valid messages, to check that the invalid ones are not rejected for another reason. */
export const VALID_STATUS = encodeStatusMessage(signStatus(alice))
export const VALID_REFUSALS = encodeRefusals(signRefusal(bob), signRefusal(carol, { reason: 'outside-window' }))
