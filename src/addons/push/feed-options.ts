import type { Err } from '../../lib/result.ts'
import type { Address } from '../../protocol/address.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'

/** The user's settings for keeping one feed up to date. A feed is a smart contract that stores the network's newest price. */
export interface FeedOptions {
  /** The address of the feed contract. */
  readonly feed: Address
  /** The age at which the stored price is replaced even if the network's price hasn't moved. */
  readonly heartbeatMs: number
  /** The smallest relative price change that triggers an update, where `DEVIATION_SCALE` stands for 100%. */
  readonly deviation: bigint
  /** The URLs of the nodes from which prices are fetched. */
  readonly nodes: readonly string[]
  /** The fingerprint of a network version. If it is set, the feed's signers are kept in sync with the network's members. */
  readonly pin: VersionId | undefined
  /** How long to wait before sending an update that is due, so that another process can send it first. */
  readonly delayMs: number
  /** The most that one transaction may cost, in wei. The default depends on the chain. */
  readonly maxFee: bigint | undefined
  /** The most that all of the feed's transactions may cost within 24 hours, in wei. It defaults to a multiple of `maxFee`. */
  readonly maxFeePerDay: bigint | undefined
  /** From `--acknowledge`: the operator has seen the alerts about unsigned or unverified prices up to this round. */
  readonly acknowledgedRound: number | undefined
}

/** The heartbeat must be longer than a round by this much, because a round's price is only written after the quiet period. */
const MIN_HEARTBEAT_MARGIN_MS = 60_000

/** Checks that a feed can be kept up to date with this heartbeat and this paying account. */
export function validateFeedOptions(
  { intervalMs, signers }: { readonly intervalMs: number; readonly signers: readonly Address[] },
  { heartbeatMs, payer }: { readonly heartbeatMs: number; readonly payer: Address },
): Err | undefined {
  const minHeartbeatMs = intervalMs + MIN_HEARTBEAT_MARGIN_MS
  if (heartbeatMs < minHeartbeatMs) {
    return {
      error:
        `a heartbeat of ${heartbeatMs / 1_000} s is too short: the network signs a price every ${intervalMs / 1_000} s, ` +
        `so --heartbeat must be ${minHeartbeatMs / 1_000} s or more`,
    }
  }
  if (signers.includes(payer)) {
    return {
      error: `the paying account ${payer} is a signer of the feed: pay with a separate key that doesn't sign prices`,
    }
  }
  return undefined
}
