/** The status message that every node signs and publishes regularly. It contains the node's settings and diagnostic data. */
import type { Address } from './address.ts'
import type { Hex } from './hex.ts'
import type { VerifiedSignature } from './statement.ts'

/** The settings that all nodes of a network must share, in the form in which a status message lists them. */
export interface StatusSettings {
  readonly network: string
  /** The pairs as BASE-QUOTE, for example `ETH-USD`, without duplicates. A status lists them in ascending order. */
  readonly pairs: readonly string[]
  /** Where prices come from, for example `coinbase`. */
  readonly source: string
  /** The length of a round, which is also the time between two fetches. */
  readonly intervalMs: number
  /** How long a statement with a quorum must go without a new signature before it is committed. */
  readonly quietPeriodMs: number
  /** The quorum: the number of different signers that a statement needs. At least 1. */
  readonly minimumSigners: number
  /** The number of signatures after which a statement accepts no more. At least `minimumSigners`. */
  readonly maximumSigners: number
  /** How far a proposed price may be from a co-signer's own price, in parts per billion. It is an integer, to be exact. */
  readonly maxDeviation: bigint
  /** The number of entries in the signer set, or 0 in an open network. */
  readonly signerCount: number
  /** The hash of the signer set, or all zeros in an open network. See `hashSignerSet`. */
  readonly signersHash: Hex
}

/** These determine the time between two statuses from a node. It grows with the number of nodes, to limit the total traffic. */
export const STATUS_INTERVAL_MS = 15_000
export const STATUS_INTERVAL_PER_NODE_MS = 300

/**
 * Whether a signature is recent enough to show that its signer is online. It counts until the signer's next status is due, because
 * a node that has just connected signs prices several seconds before it sends that status.
 */
export function isRecentSignature(signedAtMs: number, nowMs: number): boolean {
  // A time in the future comes from a wrong clock, and must not keep a signer online until then.
  return Math.abs(nowMs - signedAtMs) < STATUS_INTERVAL_MS
}

/** The most entries that {@link NodeReport.peers} and {@link NodeReport.received} can have. */
export const MAX_REPORTED_PEERS = 32
export const MAX_REPORTED_SIGNERS = 32

/** How much a node has received from one signer since the node started. Duplicates are not counted. */
export interface ReceivedCount {
  readonly signer: Address
  /** The number of statements that the signer proposed. */
  readonly statements: number
  /** The number of signatures by the signer, both on its own proposals and on those of others. */
  readonly signatures: number
}

/** The diagnostic part of a status. All numbers are integers, and a field is undefined if the node doesn't know its value. */
export interface NodeReport {
  readonly uptimeMs: number
  /** The ids of the connected libp2p peers, in ascending order. If there are too many to list, signers take precedence. */
  readonly peers: readonly string[]
  /** How far the other nodes' clocks are ahead of this node's clock. */
  readonly clockOffsetMs: number | undefined
  /** The counts for the signers from which the node has received the most, sorted by address. */
  readonly received: readonly ReceivedCount[]
  /** The number of rows that are waiting to be written to the node's database. */
  readonly outbox: number
  /** The observation time of the newest row that the node knows to be in its table, in milliseconds since the Unix epoch. */
  readonly lastCommittedAtMs: number | undefined
  /** The most recently computed hash of the node's price history. See `history.ts`. */
  readonly historyRoot: Hex | undefined
}

export interface NodeStatus {
  /** The node's libp2p peer id. The signature on the status links this id to a signer. */
  readonly peerId: string
  /** 16 random bytes that are generated at startup, to tell apart processes that use the same key. */
  readonly instance: Hex
  /** Increases with every status from a signer. A status with a higher number replaces one with a lower number. */
  readonly sequence: number
  /** Milliseconds since the Unix epoch, according to the node's clock. */
  readonly sentAt: number
  /** The node's software and version, for example `gossip-price/0.1.0`. */
  readonly agent: string
  /** The protocol's name for the network settings. */
  readonly constants: StatusSettings
  readonly report: NodeReport
}

/** A status whose signature has been verified. */
export interface SignedStatus extends VerifiedSignature {
  readonly status: NodeStatus
}
