import { type Err, isErr } from '../../lib/result.ts'
import { type Address, isAddress } from '../../protocol/address.ts'
import { ZERO_HASH, fromHex, isHash, toHex } from '../../protocol/hex.ts'
import { DEVIATION_SCALE, OPEN_SIGNERS_HASH, MAX_PAIRS, MAX_SIGNATURES } from '../../protocol/network.ts'
import { validateSignatureFormat } from '../../protocol/signature.ts'
import { isNonNegativeInteger, isValidName, isPair } from '../../protocol/statement.ts'
import { type NodeReport, MAX_REPORTED_PEERS, MAX_REPORTED_SIGNERS, type SignedStatus } from '../../protocol/status.ts'
import type { RejectCode } from '../../core/gossip/validation-result.ts'
import { HEADER, WIRE_VERSION } from '../../core/gossip/header.ts'
import { isAscending } from '../../lib/lists.ts'
import * as pb from '../../lib/protobuf.ts'

/** A message on the topic of status is at most this long, bytes. */
export const MAX_STATUS_BYTES = 8_192

const hex = pb.converted(pb.bytes, { absent: '0x', read: toHex, write: fromHex })

const Constants = pb.message({
  pairs: pb.repeated(1, pb.string, MAX_PAIRS),
  source: pb.field(2, pb.string),
  intervalMs: pb.field(3, pb.uint64Number),
  quietPeriodMs: pb.field(4, pb.uint64Number),
  minimumSigners: pb.field(5, pb.uint32),
  maximumSigners: pb.field(6, pb.uint32),
  maxDeviation: pb.field(7, pb.uint64),
  signerCount: pb.field(8, pb.uint32),
  signersHash: pb.field(9, hex),
})

const Received = pb.message({
  signer: pb.field(1, hex as unknown as pb.FieldType<Address>),
  statements: pb.field(2, pb.uint64Number),
  signatures: pb.field(3, pb.uint64Number),
})

/** What a node does not know is 0 or empty. */
const Report = pb.message({
  uptimeMs: pb.field(1, pb.uint64Number),
  peers: pb.repeated(2, pb.string, MAX_REPORTED_PEERS),
  clockKnown: pb.field(3, pb.bool),
  clockOffsetMs: pb.field(4, pb.sint64Number),
  received: pb.repeated(5, Received, MAX_REPORTED_SIGNERS),
  outbox: pb.field(6, pb.uint64Number),
  lastCommittedAtMs: pb.field(7, pb.uint64Number),
  historyRoot: pb.field(8, hex),
})

/** Its schema is in docs/protocol.md. */
export const StatusMessage = pb.message({
  ...HEADER,
  peerId: pb.field(3, pb.string),
  instance: pb.field(4, hex),
  sequence: pb.field(5, pb.uint64Number),
  sentAt: pb.field(6, pb.uint64Number),
  agent: pb.field(7, pb.string),
  constants: pb.field(8, Constants),
  signature: pb.field(9, pb.bytes),
  report: pb.field(10, Report),
})

/** A status as it is encoded: nothing in it has been checked. */
export type WireStatus = Readonly<typeof StatusMessage.absent>
export type WireConstants = Readonly<typeof Constants.absent>
export type WireReport = Readonly<typeof Report.absent>

/** The bytes of a status; no node accepts more pairs, peers or signers in it than their limits. */
export function encodeStatusMessage({ status, signature }: SignedStatus): Uint8Array {
  const { clockOffsetMs = 0, lastCommittedAtMs = 0, historyRoot = '0x' } = status.report
  const clockKnown = status.report.clockOffsetMs !== undefined
  const report = { ...status.report, clockKnown, clockOffsetMs, lastCommittedAtMs, historyRoot }
  const { network } = status.constants
  return StatusMessage.encode({ ...status, version: WIRE_VERSION, network, signature, report })
}

const PEER_ID = /^[A-Za-z0-9]{1,128}$/
/** Shorter than a node's own id may be: there are many of them. */
const LISTED_PEER_ID = /^[A-Za-z0-9]{1,64}$/
const INSTANCE = /^0x[0-9a-f]{32}$/
const AGENT = /^[\u0020-\u007e]{1,64}$/
/** As many as a `uint16` of the typed data counts. */
const SIGNER_COUNT_LIMIT = 65_535

/** Checks that the fields of a status are in range and safe to print. Its signature is not verified yet. */
export function parseStatus(wire: WireStatus): Omit<SignedStatus, 'signer'> | Err<RejectCode> {
  const { network, peerId, instance, sequence, sentAt, agent, signature } = wire
  if (!PEER_ID.test(peerId)) return { error: 'bad-peer-id' }
  if (!INSTANCE.test(instance)) return { error: 'bad-instance' }
  if (!isNonNegativeInteger(sequence)) return { error: 'bad-sequence' }
  if (!isNonNegativeInteger(sentAt)) return { error: 'bad-time' }
  if (!AGENT.test(agent)) return { error: 'bad-agent' }
  if (!arePossible(wire.constants)) return { error: 'bad-constants' }
  const report = shapeReport(wire.report)
  if (isErr(report)) return report
  const formatError = validateSignatureFormat(signature)
  if (formatError !== undefined) return formatError
  const constants = { network, ...wire.constants }
  return { status: { peerId, instance, sequence, sentAt, agent, constants, report }, signature }
}

/** Whether any configuration can have these constants. */
function arePossible(constants: WireConstants): boolean {
  const { pairs, source, intervalMs, quietPeriodMs, minimumSigners, maximumSigners, signerCount, signersHash } =
    constants
  if (pairs.length === 0 || !pairs.every(isPair) || !isAscending(pairs) || !isValidName(source)) return false
  if (![intervalMs, quietPeriodMs].every((ms) => ms > 0 && isNonNegativeInteger(ms))) return false
  if (minimumSigners === 0 || maximumSigners < minimumSigners || maximumSigners > MAX_SIGNATURES) return false
  if (constants.maxDeviation > DEVIATION_SCALE || signerCount > SIGNER_COUNT_LIMIT) return false
  return isHash(signersHash) && (signerCount === 0) === (signersHash === OPEN_SIGNERS_HASH)
}

function shapeReport({ clockKnown, ...report }: WireReport): NodeReport | Err<RejectCode> {
  const { uptimeMs, peers, clockOffsetMs, received, outbox, lastCommittedAtMs, historyRoot } = report
  if (!isNonNegativeInteger(uptimeMs)) return { error: 'bad-uptime' }
  if (!peers.every((peer) => LISTED_PEER_ID.test(peer)) || !isAscending(peers)) return { error: 'bad-peers' }
  if (!Number.isSafeInteger(clockOffsetMs) || (!clockKnown && clockOffsetMs !== 0)) return { error: 'bad-clock-offset' }
  const isReceivedValid = received.every(({ signer, statements, signatures }) => {
    return (
      isAddress(signer) &&
      isNonNegativeInteger(statements) &&
      isNonNegativeInteger(signatures) &&
      statements + signatures > 0
    )
  })
  if (!isReceivedValid || !isAscending(received.map(({ signer }) => signer))) return { error: 'bad-received' }
  if (!isNonNegativeInteger(outbox)) return { error: 'bad-outbox' }
  if (!isNonNegativeInteger(lastCommittedAtMs)) return { error: 'bad-last-committed' }
  // Zeros are what is hashed where there is no root, so they cannot be one.
  const isRoot = isHash(historyRoot) && historyRoot !== ZERO_HASH
  if (historyRoot !== '0x' && !isRoot) return { error: 'bad-history-root' }
  return {
    ...report,
    clockOffsetMs: clockKnown ? clockOffsetMs : undefined,
    lastCommittedAtMs: lastCommittedAtMs === 0 ? undefined : lastCommittedAtMs,
    historyRoot: isRoot ? historyRoot : undefined,
  }
}
