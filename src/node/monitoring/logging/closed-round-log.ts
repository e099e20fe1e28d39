import type { PoolView } from '../../../core/consensus/statement-pool.ts'
import type { NodeEvents } from '../../../core/events.ts'
import type { Logger } from '../../../lib/logger.ts'
import { type SettingsByRound, formatSignerLabel } from '../../../protocol/network.ts'
import type { Address } from '../../../protocol/address.ts'
import type { SignedRefusal } from '../../../protocol/refusal.ts'
import type { Round } from '../../../protocol/statement.ts'

interface ClosedRoundLogOptions {
  readonly logger: Logger
  readonly events: NodeEvents
  readonly pool: Pick<PoolView, 'get'>
  readonly settings: SettingsByRound
  readonly localSigner: Address
}

/** Logs when a proposal of this node is refused because its round is closed. That usually affects all pairs, so it is logged once per round. */
export function logClosedRounds({ logger, events, pool, settings, localSigner }: ClosedRoundLogOptions): void {
  let loggedRound: Round | undefined

  function onRefused({ signer, refusal }: SignedRefusal): void {
    const state = pool.get(refusal.statement)
    if (refusal.reason !== 'old-round' || state?.phase !== 'collecting') return
    const { pair, round, proposer } = state.statement
    if (proposer !== localSigner || round === loggedRound) return

    loggedRound = round
    logger.info(
      `this node's proposal for ${pair} may get no row, because ${formatSignerLabel(settings, signer)} had already closed the ` +
        "round. If this keeps happening, check whether this node's price source, key or connection is slow",
      { id: refusal.statement, round, reason: refusal.reason },
    )
  }

  events.subscribe((activity) => {
    if (activity.kind !== 'engine') return
    for (const effect of activity.effects) if (effect.kind === 'refused') onRefused(effect.refusal)
  })
}
