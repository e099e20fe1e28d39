import { ClockMonitor } from '../../core/consensus/clock-monitor.ts'
import type { NodeActivity } from '../../core/events.ts'
import type { Validator } from '../../core/gossip/inbox.ts'
import type { Sender } from '../../core/gossip/peer-scores.ts'
import type { SignatureVerifier } from '../../core/gossip/signature-verifier.ts'
import { type ValidationResult, accept, acceptFromAuthor, ignore, reject } from '../../core/gossip/validation-result.ts'
import type { Instant } from '../../lib/clock.ts'
import { type Components, withChildLogger } from '../../lib/components.ts'
import { Emitter } from '../../lib/emitter.ts'
import { isErr } from '../../lib/result.ts'
import { TokenBuckets } from '../../lib/token-bucket.ts'
import type { ConstantsByRound } from '../../protocol/network.ts'
import { type Round, getRoundAt } from '../../protocol/statement.ts'
import { getStatusDataToSign } from '../../protocol/typed-data.ts'
import type { NodeDirectory } from './node-directory.ts'
import { MAX_STATUS_BYTES, StatusMessage, parseStatus } from './status-message.ts'
import { type LocalIdentity, createStatusWarnings } from './status-warnings.ts'

/** A status that is older than this, or this far ahead, is not taken, milliseconds. */
export const MAX_STATUS_AGE_MS = 600_000
export const MAX_STATUS_AHEAD_MS = 600_000
/**
 * Own statuses of an unknown peer that are verified whatever other unknown peers do: by one of these it becomes known. As
 * often as a status is taken of it, and once more.
 */
const OWN_STATUSES = { capacity: 2, refillPerSecond: 1 / 7.5, limit: 4_096 }

interface StatusReceiverComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  readonly constants: ConstantsByRound
  readonly directory: NodeDirectory
  readonly verifier: SignatureVerifier
  /** Undefined for a node without a key. */
  readonly own?: LocalIdentity | undefined
}

export type ReceivedStatus = Extract<NodeActivity, { readonly kind: 'status' }>

/**
 * Validates statuses, and forwards those of signers. A node with neither a key nor a signer set cannot tell signers from
 * invented ones: each peer is believed about itself only, and nothing is forwarded.
 */
export class StatusReceiver implements Validator {
  readonly maxBytes = MAX_STATUS_BYTES
  readonly encoding = StatusMessage
  /** Statuses that the directory has taken. */
  readonly events: Emitter<ReceivedStatus>
  /** Compares the clock of this machine with those of others. It warns only in a node with a key. */
  readonly clockMonitor: ClockMonitor
  readonly #components: StatusReceiverComponents
  readonly #warn: ReturnType<typeof createStatusWarnings>
  readonly #knowsSigners: boolean
  readonly #ownStatuses = new TokenBuckets<string>(OWN_STATUSES)

  constructor(components: StatusReceiverComponents) {
    const { constants, directory, own, logger } = components
    this.#components = components
    this.#knowsSigners = own !== undefined || !constants.signers.open
    this.clockMonitor = new ClockMonitor(withChildLogger(components, 'clock'), {
      constants,
      localSigner: own?.signer,
      lifetimeMs: () => directory.getOfflineAfterMs(),
    })
    this.#warn = createStatusWarnings(withChildLogger(components, 'network'), constants, own)
    this.events = new Emitter(logger)
  }

  async validate(data: Uint8Array, sender: Sender, receivedAt: Instant): Promise<ValidationResult> {
    const { constants, directory, verifier, clock, own } = this.#components
    const wire = StatusMessage.decode(data)
    if (wire.network !== constants.network) return reject('wrong-network')
    const shaped = parseStatus(wire)
    if (isErr(shaped)) return reject(shaped.error)

    const at = clock.now()
    const { status, signature } = shaped
    const distance = distanceOf(status.sentAt, at.wallMs)
    if (status.instance === own?.instance || directory.hasStatus(shaped)) return ignore(distance ?? 'known')
    const isOfSender = status.peerId === sender.peerId
    // As not validated: the peer's own copy is, when it comes.
    if (!isOfSender && !this.#knowsSigners) return ignore(distance ?? 'budget')

    const isIntroduction = isOfSender && this.#ownStatuses.take(sender.peerId, 1, at.monoMs)
    const signed = { id: getStatusDataToSign(status).digest, signature }
    const recovered = await verifier.recover(signed, isIntroduction ? undefined : sender.budget)
    if (isErr(recovered)) {
      if (distance !== undefined) return ignore(distance)
      return recovered.error === 'budget' ? ignore('budget') : reject(recovered.error)
    }
    const { signer } = recovered
    const checked = { status, signer, signature }
    // Signers come and go with the rounds, and clocks differ.
    const round = getRoundAt(at.wallMs, constants.intervalMs)
    const near = [round - 1, round, round + 1] as Round[]
    const listed = this.#knowsSigners && near.some((each) => constants.signers.allows(signer, each))
    // The clock of this node may be wrong, so that of a status counts even when it is far away.
    if (listed) this.clockMonitor.update(checked, receivedAt)
    if (distance !== undefined || (!listed && !isOfSender)) {
      // Not held against the sender: while a signer is added, some nodes allow it before others.
      verifier.remember(signed, signer)
      return ignore(distance ?? 'signer-not-allowed')
    }
    // Otherwise this node knows no constants that others could differ from.
    if (this.#knowsSigners) this.#warn(checked, listed)
    const notTaken = directory.add(checked, { listed })
    if (notTaken !== undefined) return ignore(notTaken)
    this.events.emit({ kind: 'status', signed: checked, listed })
    if (!listed) return ignore('signer-not-allowed')
    return isOfSender ? acceptFromAuthor : accept
  }
}

function distanceOf(sentAt: number, wallMs: number): 'stale' | 'early' | undefined {
  if (sentAt < wallMs - MAX_STATUS_AGE_MS) return 'stale'
  return sentAt > wallMs + MAX_STATUS_AHEAD_MS ? 'early' : undefined
}
