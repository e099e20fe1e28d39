import type { Components } from '../../lib/components.ts'
import { STOLEN_KEY_SECTION } from '../../lib/manual-links.ts'
import type { Address } from '../../protocol/address.ts'
import {
  type SettingsByRound,
  toStatusSettings,
  getSettingsAtTime,
  describeSettingDifferences,
  describeVersionDifference,
  formatSignerLabel,
} from '../../protocol/network.ts'
import type { NodeStatus, SignedStatus } from '../../protocol/status.ts'
import { computeSettingsDigest } from '../../protocol/typed-data.ts'

/** Each distinct warning is logged only once. There is also a limit per kind, because peers with many keys could flood the log. */
const MAX_WARNINGS = { sharedKey: 64, listedSigner: 256, unlistedSigner: 64 } as const

type WarningKind = keyof typeof MAX_WARNINGS

/** Identifies this node's own statuses. */
export interface LocalIdentity {
  readonly signer: Address
  /** The random id of this process. */
  readonly instance: string
  /** Called with every status that another process has signed with this node's key. */
  readonly onSharedKey: (status: NodeStatus) => void
}

/**
 * Checks a verified status, which must come from a listed signer or from a directly connected peer.
 *
 * @param listed - whether the status's signer is in the signer set
 */
export type StatusChecker = (signed: SignedStatus, listed: boolean) => void

/**
 * Creates a function that inspects the *statuses* in which other nodes describe themselves. It warns if another process uses this
 * node's key, or if a node has different network settings.
 */
export function createStatusWarnings(
  { clock, counters, logger }: Pick<Components, 'clock' | 'counters' | 'logger'>,
  settings: SettingsByRound,
  local: LocalIdentity | undefined,
): StatusChecker {
  const startedAtMs = clock.now().wallMs
  const logged: Record<WarningKind, Set<string>> = {
    sharedKey: new Set(),
    listedSigner: new Set(),
    unlistedSigner: new Set(),
  }

  /** @returns whether the warning is new and within the limit, and should therefore be logged */
  function recordWarning(kind: WarningKind, key: string): boolean {
    if (logged[kind].has(key) || logged[kind].size >= MAX_WARNINGS[kind]) return false
    logged[kind].add(key)
    return true
  }

  function checkForSharedKey({ signer, status }: SignedStatus): void {
    if (signer !== local?.signer || status.instance === local.instance) return
    // A status from before this process started may come from this node's previous run.
    if (status.sentAt <= startedAtMs) return

    local.onSharedKey(status)
    const shouldLog = recordWarning('sharedKey', status.instance)
    if (!shouldLog) return
    counters.add('gp_shared_key_total')
    logger.error(
      `another process signs with this node's key ${signer}: stop one of the two. If you did not start ` +
        `another process, the key may be stolen: follow ${STOLEN_KEY_SECTION}`,
      { peer: status.peerId },
    )
  }

  function checkSettings({ signer, status }: SignedStatus, listed: boolean): void {
    // Settings can change over time, and the sender chose them according to its own clock.
    const localSettings = toStatusSettings(getSettingsAtTime(settings, status.sentAt))
    const digest = computeSettingsDigest(status.constants)
    if (digest === computeSettingsDigest(localSettings)) return

    const shouldLog = recordWarning(listed ? 'listedSigner' : 'unlistedSigner', `${signer} ${digest}`)
    if (!shouldLog) return
    // An alert depends on this metric, and anybody can run an unlisted node.
    if (listed) counters.add('gp_other_constants_total')
    const differences = settings.hasVersions()
      ? describeVersionDifference(localSettings, status.constants)
      : describeSettingDifferences(localSettings, status.constants).join('; ')
    const label = formatSignerLabel(settings, signer)
    const message = listed
      ? `${label} uses different network settings, which must be the same on all nodes: ${differences}`
      : `${label}, which is not a signer, uses different network settings: ${differences}. Anybody can run such a node, so do ` +
        "not change this node's settings unless you know its operator"
    logger.warn(message, { peer: status.peerId, agent: status.agent })
  }

  return (signed, listed) => {
    checkForSharedKey(signed)
    checkSettings(signed, listed)
  }
}
