import { ClockMonitor, ClockOffset } from '../../core/consensus/clock-offset.ts'
import { type Components, forPart } from '../../lib/components.ts'
import { Emitter } from '../../lib/emitter.ts'
import type { Inbox, Validator } from '../../core/gossip/inbox.ts'
import type { NodeDirectory } from './node-directory.ts'
import type { SignatureVerifier } from '../../core/gossip/signature-verifier.ts'
import { StatusValidator } from './status-validator.ts'
import type { ConstantsByRound } from '../../protocol/network.ts'
import type { SignedStatus } from '../../protocol/status.ts'
import { type OwnKey, StatusWarnings } from './status-warnings.ts'

interface StatusReceiverOptions {
  readonly constants: ConstantsByRound
  readonly directory: NodeDirectory
  readonly verifier: SignatureVerifier
  readonly createInbox: (label: 'status', validator: Validator) => Inbox
  /** Undefined for a node without a key. */
  readonly own?: OwnKey | undefined
}

export interface ReceivedStatus {
  readonly kind: 'status'
  readonly signed: SignedStatus
  /** Whether its signer is in the signer set. */
  readonly listed: boolean
}

export interface StatusReceiver {
  readonly inbox: Inbox
  readonly events: Emitter<ReceivedStatus>
  /** Compares the clock of this machine with those of others. It warns only in a node with a key. */
  readonly clockMonitor: ClockMonitor
}

/**
 * Receives statuses, and forwards those of signers. A node with neither a key nor a signer set cannot tell signers from
 * invented ones: each peer is believed about itself only, and nothing is forwarded.
 */
export function receiveStatuses(
  components: Pick<Components, 'clock' | 'counters' | 'logger'>,
  { constants, directory, verifier, createInbox, own }: StatusReceiverOptions,
): StatusReceiver {
  const { network, intervalMs, signers } = constants
  const knowsSigners = own !== undefined || !signers.open
  const events = new Emitter<ReceivedStatus>(components.logger)
  const offset = new ClockOffset(components, { constants, own: own?.signer, lifetimeMs: () => directory.goneAfterMs() })
  const clockMonitor = new ClockMonitor({ ...forPart(components, 'clock'), offset })
  const warnings = new StatusWarnings(forPart(components, 'network'), { ...own, constants })
  const validator = new StatusValidator(
    {
      directory,
      verifier,
      clock: components.clock,
      onStatus(signed, { listed }) {
        // Otherwise this node knows no constants that others could differ from.
        if (knowsSigners) warnings.check(signed, listed)
      },
      onTaken: (signed, { listed }) => events.emit({ kind: 'status', signed, listed }),
      onClock: (signed, at) => (own === undefined ? void offset.take(signed, at) : clockMonitor.update(signed, at)),
      self: { instance: own?.instance },
    },
    { network, intervalMs, signers: knowsSigners ? signers : undefined },
  )
  return { inbox: createInbox('status', validator), events, clockMonitor }
}
