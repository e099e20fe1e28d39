import type { Clock } from '../../lib/clock.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import type { Round, StatementId } from '../../protocol/statement.ts'
import type { Signer } from '../consensus/signer.ts'
import type { PoolView } from '../consensus/statement-pool.ts'
import { getClosingDelayMs } from './closing-rule.ts'

/** Closes a round for this node's signer, and returns what it has signed in that round. Returns undefined if the signer refuses. */
export type RoundCloser = (round: Round) => readonly StatementId[] | undefined

interface RoundCloserComponents {
  readonly clock: Clock
  readonly settings: SettingsByRound
  readonly signer: Pick<Signer, 'address' | 'closeRound'>
  readonly pool: Pick<PoolView, 'getPending'>
  /** See `FinalityReporter.getNowMs`. */
  readonly getNowMs: () => number | undefined
  /** See `ClockMonitor.getQuorumNowMs`. */
  readonly getQuorumNowMs: () => number | undefined
  /** Whether the node has had a chance to compare its clock with those of its peers. */
  readonly hasStarted: () => boolean
}

/** The signer decides only by what its own node knows, so it doesn't matter who has sent the request. */
export function createRoundCloser(components: RoundCloserComponents): RoundCloser {
  const { clock, settings, signer, pool } = components
  return (round) => {
    const nowMs = getClosingNowMs(components)
    if (nowMs === undefined || !settings.signers.allows(signer.address, round)) return undefined

    const committed = pool.getPending(clock.now()).filter(({ phase }) => phase === 'committed')
    const rows = committed.map(({ statement }) => statement)
    if (getClosingDelayMs(round, rows, settings, nowMs) > 0) return undefined
    return signer.closeRound(settings.network, round)
  }
}

/**
 * With a clock that is ahead, anybody could make the signer close rounds that haven't begun. The database and the sources may be on the
 * same machine, so the other signers' clocks count too.
 */
function getClosingNowMs({ getNowMs, getQuorumNowMs, hasStarted }: RoundCloserComponents): number | undefined {
  const nowMs = getNowMs()
  if (nowMs === undefined) return undefined
  const quorumNowMs = getQuorumNowMs()
  if (quorumNowMs !== undefined) return Math.min(nowMs, quorumNowMs)
  return hasStarted() ? nowMs : undefined
}
