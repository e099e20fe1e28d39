import { ADDRESS_BYTES, type Address } from '../../protocol/address.ts'
import { fromHex, toHex } from '../../protocol/hex.ts'
import { DEVIATION_SCALE, OPEN_SIGNERS_HASH, PAIRS_LIMIT, SIGNATURES_LIMIT } from '../../protocol/network.ts'
import { signatureFault } from '../../protocol/signature.ts'
import { type Signature, isName, isPair } from '../../protocol/statement.ts'
import {
  type AgreedConstants,
  type NodeReport,
  type NodeStatus,
  REPORT_PEERS_LIMIT,
  REPORT_SIGNERS_LIMIT,
  type SignedStatus,
} from '../../protocol/status.ts'
import type { RejectCode } from '../../core/gossip/validation-result.ts'
import { HEADER, WIRE_VERSION } from '../../core/gossip/header.ts'
import { isAscending } from '../../lib/lists.ts'
import { bool, bytes, field, message, repeated, sint64, string, uint32, uint64 } from '../../lib/protobuf.ts'

/** A message on the topic of status is at most this long, bytes. */
export const STATUS_BYTES_LIMIT = 8_192

const Constants = message({
  pairs: repeated(1, string, PAIRS_LIMIT),
  source: field(2, string),
  interval: field(3, uint64),
  quietPeriod: field(4, uint64),
  minimum: field(5, uint32),
  maximum: field(6, uint32),
  deviation: field(7, uint64),
  signerCount: field(8, uint32),
  signers: field(9, bytes),
})

const Received = message({ signer: field(1, bytes), statements: field(2, uint64), signatures: field(3, uint64) })

const Report = message({
  uptime: field(1, uint64),
  peers: repeated(2, string, REPORT_PEERS_LIMIT),
  clockKnown: field(3, bool),
  clockOffset: field(4, sint64),
  received: repeated(5, Received, REPORT_SIGNERS_LIMIT),
  outbox: field(6, uint64),
  lastCommitted: field(7, uint64),
  historyRoot: field(8, bytes),
})

/** Its schema is in docs/protocol.md. */
export const StatusMessage = message({
  ...HEADER,
  peerId: field(3, string),
  instance: field(4, bytes),
  sequence: field(5, uint64),
  sentAt: field(6, uint64),
  agent: field(7, string),
  constants: field(8, Constants),
  signature: field(9, bytes),
  report: field(10, Report),
})

/** A status as it is encoded: nothing in it has been checked. */
export type WireStatus = Readonly<typeof StatusMessage.absent>
export type WireConstants = Readonly<typeof Constants.absent>
export type WireReport = Readonly<typeof Report.absent>

/** A status whose fields are in range and safe to print, and whose signature is well formed; it is not verified yet. */
export interface ShapedStatus {
  readonly status: NodeStatus
  readonly signature: Signature
}

/** The bytes of a status; no node accepts more pairs, peers or signers in it than their limits. */
export function encodeStatusMessage({ status, signature }: SignedStatus): Uint8Array {
  const { constants, report } = status
  return StatusMessage.encode({
    version: WIRE_VERSION,
    network: constants.network,
    peerId: status.peerId,
    instance: fromHex(status.instance),
    sequence: BigInt(status.sequence),
    sentAt: BigInt(status.sentAt),
    agent: status.agent,
    constants: {
      pairs: constants.pairs,
      source: constants.source,
      interval: BigInt(constants.intervalMs),
      quietPeriod: BigInt(constants.quietPeriodMs),
      minimum: constants.minimumSigners,
      maximum: constants.maximumSigners,
      deviation: constants.maxDeviation,
      signerCount: constants.signerCount,
      signers: fromHex(constants.signersHash),
    },
    signature,
    report: {
      uptime: BigInt(report.uptimeMs),
      peers: report.peers,
      clockKnown: report.clockOffsetMs !== undefined,
      clockOffset: BigInt(report.clockOffsetMs ?? 0),
      received: report.received.map(({ signer, statements, signatures }) => ({
        signer: fromHex(signer),
        statements: BigInt(statements),
        signatures: BigInt(signatures),
      })),
      outbox: BigInt(report.outbox),
      lastCommitted: BigInt(report.lastCommittedAtMs ?? 0),
      historyRoot: fromHex(report.historyRoot ?? '0x'),
    },
  })
}

/**
 * Reads a status that a peer sent.
 *
 * @returns the status, or what is invalid without its signature being verified
 * @throws {MalformedMessageError}
 */
export function readStatus(
  data: Uint8Array,
  { network }: { readonly network: string },
): ShapedStatus | { readonly fault: RejectCode } {
  const wire = StatusMessage.decode(data)
  return wire.network === network ? shapeStatus(wire) : { fault: 'wrong-network' }
}

const PEER_ID = /^[A-Za-z0-9]{1,128}$/
const AGENT = /^[\u0020-\u007e]{1,64}$/
const INSTANCE_BYTES = 16
const HASH_BYTES = 32
/** As many as a `uint16` of the typed data counts. */
const SIGNER_COUNT_LIMIT = 65_535

/** Checks the fields of a status and converts them. */
export function shapeStatus(wire: WireStatus): ShapedStatus | { readonly fault: RejectCode } {
  const { peerId, agent, signature } = wire
  if (!PEER_ID.test(peerId)) return { fault: 'bad-peer-id' }
  if (wire.instance.length !== INSTANCE_BYTES) return { fault: 'bad-instance' }
  if (!isExact(wire.sequence)) return { fault: 'bad-sequence' }
  if (!isExact(wire.sentAt)) return { fault: 'bad-time' }
  if (!AGENT.test(agent)) return { fault: 'bad-agent' }
  const constants = shapeConstants(wire.constants, wire.network)
  if (constants === undefined) return { fault: 'bad-constants' }
  const report = shapeReport(wire.report)
  if ('fault' in report) return report
  const fault = signatureFault(signature)
  if (fault !== undefined) return { fault }
  const [sequence, sentAt] = [Number(wire.sequence), Number(wire.sentAt)]
  return { status: { peerId, instance: toHex(wire.instance), sequence, sentAt, agent, constants, report }, signature }
}

/** The constants, unless no configuration can have them. */
function shapeConstants(wire: WireConstants, network: string): AgreedConstants | undefined {
  const { pairs, source, interval, quietPeriod, minimum, maximum, deviation, signerCount, signers } = wire
  if (pairs.length === 0 || !pairs.every(isPair) || !isAscending(pairs) || !isName(source)) return undefined
  if (interval === 0n || !isExact(interval) || quietPeriod === 0n || !isExact(quietPeriod)) return undefined
  if (minimum === 0 || maximum < minimum || maximum > SIGNATURES_LIMIT) return undefined
  if (deviation > DEVIATION_SCALE) return undefined
  if (signers.length !== HASH_BYTES || signerCount > SIGNER_COUNT_LIMIT) return undefined
  const signersHash = toHex(signers)
  if ((signerCount === 0) !== (signersHash === OPEN_SIGNERS_HASH)) return undefined
  return {
    network,
    pairs,
    source,
    intervalMs: Number(interval),
    quietPeriodMs: Number(quietPeriod),
    minimumSigners: minimum,
    maximumSigners: maximum,
    maxDeviation: deviation,
    signerCount,
    signersHash,
  }
}

/** Shorter than a node's own id may be: there are many of them. */
const LISTED_PEER_ID = /^[A-Za-z0-9]{1,64}$/

function shapeReport(wire: WireReport): NodeReport | { readonly fault: RejectCode } {
  const { uptime, peers, clockKnown, clockOffset, outbox, lastCommitted, historyRoot } = wire
  if (!isExact(uptime)) return { fault: 'bad-uptime' }
  if (!peers.every((peer) => LISTED_PEER_ID.test(peer)) || !isAscending(peers)) return { fault: 'bad-peers' }
  if (!isExact(clockOffset) || (!clockKnown && clockOffset !== 0n)) return { fault: 'bad-clock-offset' }
  const isReceivedValid = wire.received.every(({ signer, statements, signatures }) => {
    const isCounted = isExact(statements) && isExact(signatures) && statements + signatures > 0n
    return signer.length === ADDRESS_BYTES && isCounted
  })
  const received = wire.received.map(({ signer, statements, signatures }) => {
    return { signer: toHex(signer) as Address, statements: Number(statements), signatures: Number(signatures) }
  })
  if (!isReceivedValid || !isAscending(received.map(({ signer }) => signer))) return { fault: 'bad-received' }
  if (!isExact(outbox)) return { fault: 'bad-outbox' }
  if (!isExact(lastCommitted)) return { fault: 'bad-last-committed' }
  // Zeros are what is hashed where there is no root, so they cannot be one.
  const isRoot = historyRoot.length === HASH_BYTES && historyRoot.some((byte) => byte !== 0)
  if (historyRoot.length > 0 && !isRoot) return { fault: 'bad-history-root' }
  return {
    uptimeMs: Number(uptime),
    peers,
    clockOffsetMs: clockKnown ? Number(clockOffset) : undefined,
    received,
    outbox: Number(outbox),
    lastCommittedAtMs: lastCommitted === 0n ? undefined : Number(lastCommitted),
    historyRoot: isRoot ? toHex(historyRoot) : undefined,
  }
}

/** Whether a JavaScript number holds the value exactly. */
function isExact(value: bigint): boolean {
  return value <= BigInt(Number.MAX_SAFE_INTEGER) && value >= BigInt(Number.MIN_SAFE_INTEGER)
}
