// The dialects of the two topics that inform operators: refusals and statuses.

import { WIRE_VERSION } from '../../src/core/gossip/header.ts'
import { priceToBytes } from '../../src/core/gossip/price-message.ts'
import { isErr } from '../../src/lib/result.ts'
import {
  MAX_REFUSALS_PER_MESSAGE,
  MAX_REFUSAL_MESSAGE_BYTES,
  RefusalMessage,
  type WireRefusal,
  parseRefusal,
} from '../../src/p2p/notices/refusal-message.ts'
import { MAX_STATUS_BYTES, StatusMessage, type WireStatus, parseStatus } from '../../src/p2p/notices/status-message.ts'
import { ZERO_HASH, fromHex, toHex } from '../../src/protocol/hex.ts'
import { toStatusSettings } from '../../src/protocol/network.ts'
import { REFUSAL_REASONS } from '../../src/protocol/refusal.ts'
import { MAX_REPORTED_PEERS } from '../../src/protocol/status.ts'
import { getRefusalDataToSign, getStatusDataToSign } from '../../src/protocol/typed-data.ts'
import { AGENT_VERSION } from '../../src/version.ts'
import { drawHex, drawOne, drawPlusMinusOne, drawSome } from '../runtime/random-streams.ts'
import type { Knowledge } from './knowledge.ts'
import { createProtobufDisguises } from './protobuf-disguises.ts'
import type { Dialect } from './recombiner.ts'

const MAX_CLOCK_ERRORS_MS = [30_000, 1_200_000]

export function createRefusalDialect(knowledge: Knowledge): Dialect<WireRefusal> {
  const { world, random } = knowledge
  const { network } = world.settings
  // Parsing requires a well-formed signature, and the data to sign is only available after parsing.
  const placeholder = knowledge.sign(ZERO_HASH)
  let attempt = 0

  function sign(wire: WireRefusal): WireRefusal | undefined {
    const parsed = parseRefusal({ ...wire, signature: placeholder }, { network })
    if (isErr(parsed) || 'unknown' in parsed) return undefined
    return { ...wire, signature: knowledge.sign(getRefusalDataToSign(parsed.refusal).digest) }
  }

  return {
    ...createProtobufDisguises(random, MAX_REFUSAL_MESSAGE_BYTES),
    maxItems: MAX_REFUSALS_PER_MESSAGE,
    decode: (message) => RefusalMessage.decode(message).refusals,

    encode(refusals) {
      attempt += 1
      return RefusalMessage.encode({ version: WIRE_VERSION, network, attempt, refusals })
    },

    create() {
      const refused = knowledge.drawStatement()
      const other = knowledge.drawStatement()
      if (refused === undefined || other === undefined) return undefined
      const reason = drawOne(random, REFUSAL_REASONS)
      return sign({
        statement: fromHex(refused.id),
        reason,
        ownPrice: reason === 'deviation' ? priceToBytes(other.statement.price) : new Uint8Array(),
        signedInstead: reason === 'slot-signed' ? fromHex(other.id) : new Uint8Array(),
        refusedAt: BigInt(knowledge.nowMs),
        signature: placeholder,
      })
    },

    sign,
    isWellFormed: (wire) => !isErr(parseRefusal(wire, { network })),
    getSubject: ({ statement }) => toHex(statement),
  }
}

/** @param getPeer - returns the peer that a truthful status describes */
export function createStatusDialect(
  knowledge: Knowledge,
  getPeer: () => { readonly peerId: string; connectedPeers(): readonly string[] },
): Dialect<WireStatus> {
  const { world, random } = knowledge
  const { network, ...constants } = toStatusSettings(world.scenario.settings)
  const placeholder = knowledge.sign(ZERO_HASH)
  const instance = drawHex(random, 32)

  function sign(wire: WireStatus): WireStatus | undefined {
    const parsed = parseStatus({ ...wire, signature: placeholder })
    if (isErr(parsed)) return undefined
    return { ...wire, signature: knowledge.sign(getStatusDataToSign(parsed.status).digest) }
  }

  function createUsualStatus(): WireStatus {
    const { nowMs } = knowledge
    const peer = getPeer()
    const peers = peer.connectedPeers().toSorted().slice(0, MAX_REPORTED_PEERS)
    return {
      version: WIRE_VERSION,
      network,
      peerId: knowledge.habits.claimedPeerId ?? peer.peerId,
      instance,
      sequence: nowMs,
      sentAt: nowMs,
      agent: AGENT_VERSION,
      constants,
      signature: placeholder,
      report: { ...StatusMessage.absent.report, peers },
    }
  }

  /** Falsifies one of the fields on which nodes act. */
  function falsify(status: WireStatus): WireStatus {
    const { report } = status
    const [otherPeerId = status.peerId] = drawSome(random, report.peers, 1)
    const clockErrorMs = Math.round(drawPlusMinusOne(random) * drawOne(random, MAX_CLOCK_ERRORS_MS))
    return drawOne(random, [
      { ...status, peerId: otherPeerId },
      { ...status, sentAt: status.sentAt + clockErrorMs },
      { ...status, agent: 'other/1.0.0' },
      { ...status, report: { ...report, peers: report.peers.filter((peerId) => peerId !== otherPeerId) } },
    ])
  }

  return {
    ...createProtobufDisguises(random, MAX_STATUS_BYTES),
    maxItems: 1,
    decode: (message) => [StatusMessage.decode(message)],
    encode: ([status = StatusMessage.absent]) => StatusMessage.encode(status),

    create() {
      const status = createUsualStatus()
      return sign(knowledge.chance('falseStatus') ? falsify(status) : status)
    },

    sign,
    isWellFormed: (wire) => !isErr(parseStatus(wire)),
    getSubject: (status) => `${status.instance} ${status.sequence}`,
  }
}
