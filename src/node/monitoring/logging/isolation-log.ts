import type { Components } from '../../../lib/components.ts'
import { formatCount } from '../../../lib/text.ts'
import { type SettingsByRound, getSettingsAtTime } from '../../../protocol/network.ts'
import type { ReachProblem } from '../reachability.ts'

/** How long the first node of a network waits for the others to connect before it logs that it is alone. */
const ISOLATION_GRACE_MS = 30_000

interface IsolationLogOptions extends Pick<Components, 'clock' | 'logger'> {
  readonly settings: SettingsByRound
  readonly findReachProblem: () => ReachProblem | undefined
}

/**
 * Logs once, soon after startup, if this node needs other signers but has no peer to contact. Otherwise the first sign of that would
 * be an expired proposal, up to two rounds later.
 *
 * @returns a function that cancels the check
 */
export function scheduleIsolationLog({ clock, logger, settings, findReachProblem }: IsolationLogOptions): () => void {
  return clock.after(ISOLATION_GRACE_MS, () => {
    const problem = findReachProblem()
    if (problem?.isIsolated !== true) return

    const { signers, minimumSigners } = getSettingsAtTime(settings, clock.now().wallMs)
    // A list of signers shows that the operator has planned other nodes, which may still be starting.
    const level = signers.open ? 'warn' : 'info'
    const requirement = `a quorum requires ${formatCount(minimumSigners, 'signer')}`
    logger[level](`no price can be written yet: ${requirement}, and ${problem.reason}`)
  })
}
