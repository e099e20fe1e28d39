import { ClockMonitor } from '../../core/consensus/clock-monitor.ts'
import type { NodeActivity } from '../../core/events.ts'
import type { Validator } from '../../core/gossip/inbox.ts'
import type { Sender } from '../../core/gossip/peer-scores.ts'
import type { SignatureVerifier } from '../../core/gossip/signature-verifier.ts'
import { type ValidationResult, accept, acceptFromAuthor, ignore, reject } from '../../core/gossip/validation-result.ts'
import type { Instant } from '../../lib/clock.ts'
import type { Components } from '../../lib/components.ts'
import { Emitter } from '../../lib/emitter.ts'
import { isErr } from '../../lib/result.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { type Round, getRoundAt } from '../../protocol/statement.ts'
import type { SignedStatus } from '../../protocol/status.ts'
import { getStatusDataToSign } from '../../protocol/typed-data.ts'
import type { NodeDirectory } from './node-directory.ts'
import { MAX_STATUS_BYTES, StatusMessage, parseStatus } from './status-message.ts'
import { type LocalIdentity, type StatusChecker, createStatusWarnings } from './status-warnings.ts'

// A status is ignored if its time is further in the past or in the future than this.
export const MAX_STATUS_AGE_MS = 600_000
export const MAX_STATUS_AHEAD_MS = 600_000
/**
 * The code for ignoring a forwarded status that this node would accept only from its author. It reuses `budget`, although no time
 * budget is involved, because gossipsub forgets messages that are ignored with that code. The author's copy is then still validated.
 */
const VALIDATE_NEXT_COPY = 'budget'

interface StatusReceiverComponents extends Pick<Components, 'clock' | 'counters' | 'logger'> {
  readonly settings: SettingsByRound
  readonly directory: NodeDirectory
  readonly verifier: SignatureVerifier
  /** The identity of this node. Undefined if it has no signing key. */
  readonly own?: LocalIdentity | undefined
  /** Asks a peer for its wall clock (see {@link ClockMonitor}). Only a node that signs nothing may pass undefined. */
  readonly readClock: ((peerId: string) => Promise<number | undefined>) | undefined
}

export type ReceivedStatus = Extract<NodeActivity, { readonly kind: 'status' }>

/**
 * Validates *statuses*, the signed messages in which nodes regularly describe themselves. It stores them in the directory, and lets
 * gossipsub forward those from *listed* signers, which are the signers in the signer set.
 *
 * A node that has neither a key nor a signer set can't tell real signers from invented ones. It only accepts a status from the peer
 * that the status describes, and forwards nothing.
 */
export class StatusReceiver implements Validator {
  readonly maxBytes = MAX_STATUS_BYTES
  readonly encoding = StatusMessage
  /** Emits each status that the directory has accepted. */
  readonly events: Emitter<ReceivedStatus>
  /** Compares this machine's clock with those of the other nodes. It logs warnings only on a node that has a key. */
  readonly clockMonitor: ClockMonitor
  readonly #components: StatusReceiverComponents
  readonly #warnAboutStatus: StatusChecker
  /** False on a bootstrap node without a signer set, which treats every signer as unlisted. */
  readonly #knowsSigners: boolean

  constructor(components: StatusReceiverComponents) {
    const { clock, counters, logger, settings, directory, own, readClock } = components
    this.#components = components
    // On a signing node, an open signer set means that anybody may sign. On a bootstrap node, it may just mean that none was configured.
    const isSigningNode = own !== undefined
    this.#knowsSigners = isSigningNode || !settings.signers.open
    this.clockMonitor = new ClockMonitor(
      { clock, counters, logger: logger.child('clock') },
      {
        settings,
        localSigner: own?.signer,
        lifetimeMs: () => directory.getOfflineAfterMs(),
        readClock,
      },
    )
    this.#warnAboutStatus = createStatusWarnings({ clock, counters, logger: logger.child('network') }, settings, own)
    this.events = new Emitter(logger)
  }

  async validate(data: Uint8Array, sender: Sender, receivedAt: Instant): Promise<ValidationResult> {
    const { settings, directory, verifier, clock, own } = this.#components
    const wire = StatusMessage.decode(data)
    if (wire.network !== settings.network) return reject('wrong-network')
    const parsed = parseStatus(wire)
    if (isErr(parsed)) return reject(parsed.error)

    const now = clock.now()
    const { status, signature } = parsed
    const timeProblem = findTimeProblem(status.sentAt, now.wallMs)
    const isFromThisProcess = status.instance === own?.instance
    if (isFromThisProcess || directory.hasStatus(parsed)) return ignore(timeProblem ?? 'known')

    const isAboutSender = status.peerId === sender.peerId
    if (!isAboutSender && !this.#knowsSigners) return ignore(timeProblem ?? VALIDATE_NEXT_COPY)

    const signedDigest = { id: getStatusDataToSign(status).digest, signature }
    const recovered = await verifier.recover(signedDigest)
    if (isErr(recovered)) return timeProblem === undefined ? reject(recovered.error) : ignore(timeProblem)

    const { signer } = recovered
    const verified = { status, signer, signature }
    const listed = this.#knowsSigners && isListedAt(settings, signer, now.wallMs)
    // A replayed status makes this node's clock look ahead, so a forwarded status is a clock sample only if it is recent and comes
    // from a signer's peer. From its author, even a stale or early status counts, because the local clock may be the wrong one.
    const isForwardedBySigner = timeProblem === undefined && directory.findSigner(sender.peerId) !== undefined
    if (listed && (isAboutSender || isForwardedBySigner)) this.clockMonitor.update(verified, receivedAt)

    if (timeProblem !== undefined || (!listed && !isAboutSender)) {
      // Don't penalize the sender, because while a signer is being added, some nodes list it earlier than others.
      verifier.remember(signedDigest, signer)
      return ignore(timeProblem ?? 'signer-not-allowed')
    }
    return this.#store(verified, { listed, isAboutSender })
  }

  #store(
    signed: SignedStatus,
    { listed, isAboutSender }: { readonly listed: boolean; readonly isAboutSender: boolean },
  ): ValidationResult {
    // A node without a signer set skips the warnings, because it has no network settings to compare with either.
    if (this.#knowsSigners) this.#warnAboutStatus(signed, listed)

    const ignoreCode = this.#components.directory.add(signed, { listed })
    if (ignoreCode !== undefined) return ignore(ignoreCode)
    this.events.emit({ kind: 'status', signed, listed })

    // The status of an unlisted peer is stored for display, but it isn't forwarded.
    if (!listed) return ignore('signer-not-allowed')
    return isAboutSender ? acceptFromAuthor : accept
  }
}

/** Also accepts the signers of the previous and next rounds, because the signer set can change between rounds and clocks differ. */
export function isListedAt({ signers, intervalMs }: SettingsByRound, signer: Address, wallMs: number): boolean {
  const round = getRoundAt(wallMs, intervalMs)
  const nearbyRounds = [round, round - 1, round + 1] as Round[]
  return nearbyRounds.some((nearbyRound) => signers.allows(signer, nearbyRound))
}

function findTimeProblem(sentAt: number, wallMs: number): 'stale' | 'early' | undefined {
  if (sentAt < wallMs - MAX_STATUS_AGE_MS) return 'stale'
  if (sentAt > wallMs + MAX_STATUS_AHEAD_MS) return 'early'
  return undefined
}
