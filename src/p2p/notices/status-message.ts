// The wire format of statuses, the signed messages in which each node regularly describes itself. See docs/protocol.md.

import { HEADER, WIRE_VERSION } from '../../core/gossip/header.ts'
import type { RejectCode } from '../../core/gossip/validation-result.ts'
import { isAscending } from '../../lib/lists.ts'
import * as pb from '../../lib/protobuf.ts'
import { type Result, isErr } from '../../lib/result.ts'
import { type Address, isAddress } from '../../protocol/address.ts'
import { ZERO_HASH, fromHex, isHash, toHex } from '../../protocol/hex.ts'
import { DEVIATION_SCALE, OPEN_SIGNERS_HASH, MAX_PAIRS, MAX_SIGNATURES } from '../../protocol/network.ts'
import { validateSignatureFormat } from '../../protocol/signature.ts'
import { isNonNegativeInteger, isValidName, isPair } from '../../protocol/statement.ts'
import { type NodeReport, MAX_REPORTED_PEERS, MAX_REPORTED_SIGNERS, type SignedStatus } from '../../protocol/status.ts'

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

/** An unknown value is encoded as 0 or empty. The clock offset can really be 0, so it has the separate flag `clockKnown`. */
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

/** A status as it is decoded from the wire, before any validation. The type is derived from the codec's default value, `absent`. */
export type WireStatus = Readonly<typeof StatusMessage.absent>
export type WireConstants = Readonly<typeof Constants.absent>
export type WireReport = Readonly<typeof Report.absent>

/** The caller must keep the numbers of pairs, peers and signers within their limits, or other nodes will reject the status. */
export function encodeStatusMessage({ status, signature }: SignedStatus): Uint8Array {
  const { clockOffsetMs = 0, lastCommittedAtMs = 0, historyRoot = '0x' } = status.report
  const clockKnown = status.report.clockOffsetMs !== undefined
  const report = { ...status.report, clockKnown, clockOffsetMs, lastCommittedAtMs, historyRoot }
  const { network } = status.constants
  return StatusMessage.encode({ ...status, version: WIRE_VERSION, network, signature, report })
}

const PEER_ID_PATTERN = /^[A-Za-z0-9]{1,128}$/
/** The peer ids in a report have a lower length limit than the sender's peer id, because a report lists many of them. */
const REPORTED_PEER_ID_PATTERN = /^[A-Za-z0-9]{1,64}$/
const INSTANCE_PATTERN = /^0x[0-9a-f]{32}$/
/** Printable ASCII. */
const AGENT_PATTERN = /^[\u0020-\u007e]{1,64}$/
/** The count is signed as a `uint16`. */
const MAX_SIGNER_COUNT = 65_535

/** Checks that the fields of a status are in range and safe to print. It doesn't verify the signature. */
export function parseStatus(wire: WireStatus): Result<Omit<SignedStatus, 'signer'>, RejectCode> {
  const { network, peerId, instance, sequence, sentAt, agent, signature } = wire
  if (!PEER_ID_PATTERN.test(peerId)) return { error: 'bad-peer-id' }
  if (!INSTANCE_PATTERN.test(instance)) return { error: 'bad-instance' }
  if (!isNonNegativeInteger(sequence)) return { error: 'bad-sequence' }
  if (!isNonNegativeInteger(sentAt)) return { error: 'bad-time' }
  if (!AGENT_PATTERN.test(agent)) return { error: 'bad-agent' }
  if (!areValidConstants(wire.constants)) return { error: 'bad-constants' }

  const report = parseReport(wire.report)
  if (isErr(report)) return report
  const formatError = validateSignatureFormat(signature)
  if (formatError !== undefined) return formatError

  const constants = { network, ...wire.constants }
  return { status: { peerId, instance, sequence, sentAt, agent, constants, report }, signature }
}

/** Whether these network settings could come from a valid configuration. They don't have to match this node's settings. */
function areValidConstants(constants: WireConstants): boolean {
  const { pairs, source, intervalMs, quietPeriodMs, maxDeviation } = constants
  if (pairs.length === 0 || !pairs.every(isPair) || !isAscending(pairs)) return false
  if (!isValidName(source) || maxDeviation > DEVIATION_SCALE) return false
  if (!isPositiveInteger(intervalMs) || !isPositiveInteger(quietPeriodMs)) return false

  const { minimumSigners, maximumSigners, signerCount, signersHash } = constants
  if (minimumSigners === 0 || maximumSigners < minimumSigners || maximumSigners > MAX_SIGNATURES) return false
  if (signerCount > MAX_SIGNER_COUNT || !isHash(signersHash)) return false
  const isOpenNetwork = signersHash === OPEN_SIGNERS_HASH
  return isOpenNetwork ? signerCount === 0 : signerCount > 0
}

function parseReport({ clockKnown, ...report }: WireReport): Result<NodeReport, RejectCode> {
  const { uptimeMs, peers, clockOffsetMs, received, outbox, lastCommittedAtMs, historyRoot } = report
  if (!isNonNegativeInteger(uptimeMs)) return { error: 'bad-uptime' }
  if (!peers.every((peer) => REPORTED_PEER_ID_PATTERN.test(peer)) || !isAscending(peers)) return { error: 'bad-peers' }

  const isOffsetValid = clockKnown ? Number.isSafeInteger(clockOffsetMs) : clockOffsetMs === 0
  if (!isOffsetValid) return { error: 'bad-clock-offset' }

  const isReceivedValid = received.every(isValidCount) && isAscending(received.map(({ signer }) => signer))
  if (!isReceivedValid) return { error: 'bad-received' }
  if (!isNonNegativeInteger(outbox)) return { error: 'bad-outbox' }
  if (!isNonNegativeInteger(lastCommittedAtMs)) return { error: 'bad-last-committed' }

  // The signed data uses all zeros for a missing root, so all zeros can't be a real root.
  const hasRoot = isHash(historyRoot) && historyRoot !== ZERO_HASH
  if (historyRoot !== '0x' && !hasRoot) return { error: 'bad-history-root' }

  return {
    ...report,
    clockOffsetMs: clockKnown ? clockOffsetMs : undefined,
    lastCommittedAtMs: lastCommittedAtMs === 0 ? undefined : lastCommittedAtMs,
    historyRoot: hasRoot ? historyRoot : undefined,
  }
}

function isValidCount({ signer, statements, signatures }: WireReport['received'][number]): boolean {
  if (!isAddress(signer) || !isNonNegativeInteger(statements) || !isNonNegativeInteger(signatures)) return false
  return statements + signatures > 0
}

function isPositiveInteger(value: number): boolean {
  return isNonNegativeInteger(value) && value > 0
}
