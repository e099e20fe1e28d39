import type { Address } from './address.ts'
import type { Hex } from './hex.ts'
import type { VerifiedSignature } from './statement.ts'

/** The constants of a network as a status carries them: what all its nodes must agree on. */
export interface AgreedConstants {
  readonly network: string
  /** BASE-QUOTE, as `ETH-USD`; no two alike. In ascending order in a status. */
  readonly pairs: readonly string[]
  /** Where prices come from, as `coinbase`. */
  readonly source: string
  /** Milliseconds between fetches; also the length of a round. */
  readonly intervalMs: number
  /** Milliseconds without a new signature before a quorum is committed. */
  readonly quietPeriodMs: number
  /** Distinct signers that make a quorum; at least 1. */
  readonly minimumSigners: number
  /** Signatures at which a set closes; at least the minimum. */
  readonly maximumSigners: number
  /** How far a price may be from what a co-signer sees, in parts of DEVIATION_SCALE: exact, as prices are. */
  readonly maxDeviation: bigint
  /** Entries of the signer set; 0 in an open network. */
  readonly signerCount: number
  /** 32 bytes: what the signer set hashes to, zeros in an open network; see `hashSignerSet`. */
  readonly signersHash: Hex
}

/** Statuses come this often, milliseconds, and less often the more nodes there are: so is their sum bounded. */
export const STATUS_INTERVAL_MS = 15_000
export const STATUS_INTERVAL_PER_NODE_MS = 300

/** Peers that a report names, and signers that it counts, at most. */
export const MAX_REPORTED_PEERS = 32
export const MAX_REPORTED_SIGNERS = 32

/** What a node received from others of one signer since its process began, each the first time only. */
export interface ReceivedCount {
  readonly signer: Address
  /** Statements that the signer made. */
  readonly statements: number
  /** Its signatures, over statements of its own and of others. */
  readonly signatures: number
}

/** How a node is. Whole numbers; what is undefined it does not know. */
export interface NodeReport {
  /** Milliseconds since its process began. */
  readonly uptimeMs: number
  /** The libp2p peer ids it is connected to, in ascending order: at most {@link MAX_REPORTED_PEERS}, signers first. */
  readonly peers: readonly string[]
  /** How far the clocks of others are ahead of its own, milliseconds. */
  readonly clockOffsetMs: number | undefined
  /** In ascending order of signer; the {@link MAX_REPORTED_SIGNERS} of whom it received most. */
  readonly received: readonly ReceivedCount[]
  /** Rows that wait for its database. */
  readonly outbox: number
  /** When the newest row that it knows to be in its table was observed, milliseconds since the Unix epoch. */
  readonly lastCommittedAtMs: number | undefined
  /** The Merkle root over its history, as it knew it last. */
  readonly historyRoot: Hex | undefined
}

/** What a node says of itself, and signs, every now and then. */
export interface NodeStatus {
  /** The libp2p peer id that the signer speaks from. */
  readonly peerId: string
  /** 16 random bytes, made anew by every process. */
  readonly instance: Hex
  /** Grows with every status of a signer; of two the larger counts. */
  readonly sequence: number
  /** Milliseconds since the Unix epoch, on the node's clock. */
  readonly sentAt: number
  /** The software, as `gossip-price/0.1.0`. */
  readonly agent: string
  readonly constants: AgreedConstants
  readonly report: NodeReport
}

/** A status whose signature was checked. */
export interface SignedStatus extends VerifiedSignature {
  readonly status: NodeStatus
}
