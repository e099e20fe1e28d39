import type { Components } from '../../lib/components.ts'
import type { Address } from '../../protocol/address.ts'
import {
  type ConstantsByRound,
  toAgreedConstants,
  getConstantsAtTime,
  describeConstantDifferences,
  formatSignerLabel,
} from '../../protocol/network.ts'
import type { NodeStatus, SignedStatus } from '../../protocol/status.ts'
import { computeConstantsDigest } from '../../protocol/typed-data.ts'

/** Each warning is logged once, and so many of a kind: peers with any number of keys could fill the log. */
const LIMITS = { key: 64, listed: 256, unlisted: 64 } as const

export interface LocalIdentity {
  readonly signer: Address
  readonly instance: string
  /** Called with every status that another process has signed with the key of this node. */
  readonly onSharedKey: (status: NodeStatus) => void
}

/**
 * Warns about statuses that show a shared key or other constants.
 *
 * @returns takes a valid status of an allowed signer (`listed`) or of a direct peer
 */
export function createStatusWarnings(
  { clock, counters, logger }: Pick<Components, 'clock' | 'counters' | 'logger'>,
  constants: ConstantsByRound,
  own: LocalIdentity | undefined,
): (signed: SignedStatus, listed: boolean) => void {
  const startedAtMs = clock.now().wallMs
  const logged = { key: new Set<string>(), listed: new Set<string>(), unlisted: new Set<string>() }
  const isFirst = (kind: keyof typeof LIMITS, what: string): boolean => {
    if (logged[kind].has(what) || logged[kind].size >= LIMITS[kind]) return false
    logged[kind].add(what)
    return true
  }

  return ({ signer, status }, listed) => {
    // An earlier status may be this node's own, from before its restart.
    const isShared = signer === own?.signer && status.instance !== own.instance && status.sentAt > startedAtMs
    if (isShared) own.onSharedKey(status)
    if (isShared && isFirst('key', status.instance)) {
      counters.add('gp_shared_key_total')
      logger.error(
        `another process signs with this node's key ${signer}: stop one of the two, or give it a key of its own. If you started no other, the key is stolen: have it removed with gossip-price members replace, or from GP_SIGNERS everywhere`,
        { peer: status.peerId },
      )
    }

    // Its sender went by its own clock.
    const ours = toAgreedConstants(getConstantsAtTime(constants, status.sentAt))
    const digest = computeConstantsDigest(status.constants)
    if (digest === computeConstantsDigest(ours) || !isFirst(listed ? 'listed' : 'unlisted', `${signer} ${digest}`))
      return
    counters.add('gp_other_constants_total')
    logger.warn(
      `${formatSignerLabel(constants, signer)} runs this network with other constants; all nodes must have the same: ${describeConstantDifferences(ours, status.constants).join('; ')}`,
      { peer: status.peerId, agent: status.agent },
    )
  }
}
