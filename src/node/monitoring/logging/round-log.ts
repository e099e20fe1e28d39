import type { EngineEffect } from '../../../core/consensus/engine.ts'
import type { NodeEvents } from '../../../core/events.ts'
import type { Components } from '../../../lib/components.ts'
import { RecentMap } from '../../../lib/recent-map.ts'
import { formatList, formatUtcTime, shortenId } from '../../../lib/text.ts'
import type { Address } from '../../../protocol/address.ts'
import type { SettingsByRound } from '../../../protocol/network.ts'
import { formatPrice } from '../../../protocol/price.ts'
import { type Attestation, type Round, type StatementId, getRoundAt } from '../../../protocol/statement.ts'

/** Short rounds overlap, because their rows wait for the quiet period. */
const MAX_TRACKED_ROUNDS = 128

interface RoundLogOptions extends Pick<Components, 'clock' | 'logger'> {
  readonly events: NodeEvents
  readonly settings: SettingsByRound
  readonly localSigner: Address
}

interface RoundProgress {
  /** The statements of any signer that have a quorum, and are waiting to be stored. */
  readonly waitingIds: Set<StatementId>
  readonly storedPairs: Set<string>
  /** The number of this node's proposals, and how many of them are stored. */
  readonly proposals: { made: number; stored: number }
  /** Everyone who has co-signed one of this node's stored proposals. */
  readonly coSigners: Set<Address>
  readonly loggedSteps: Set<'quorum' | 'partly-stored' | 'stored'>
}

/**
 * Logs how each round goes for this node: who gave its proposal a quorum, what was stored, and when the next round begins. That
 * takes two lines for any number of pairs, and a third if this node's proposals are stored after the rest of the round.
 */
export function logRounds({ events, settings, localSigner, clock, logger }: RoundLogOptions): void {
  const rounds = new RecentMap<Round, RoundProgress>({ limit: MAX_TRACKED_ROUNDS })

  events.subscribe((activity) => {
    if (activity.kind !== 'engine') return
    const { event, effects } = activity
    if (event.kind === 'signed' && event.statement.proposer === localSigner) {
      getProgress(event.statement.round).proposals.made += 1
    }
    for (const effect of effects) {
      if (effect.kind === 'moved') onMoved(effect)
    }
  })

  function getProgress(round: Round): RoundProgress {
    const progress = rounds.get(round) ?? createProgress()
    rounds.set(round, progress)
    return progress
  }

  function onMoved({ id, to, snapshot, ageMs }: Extract<EngineEffect, { kind: 'moved' }>): void {
    const isFromEarlierRun = ageMs === undefined
    if (isFromEarlierRun || to === 'closed' || to === 'expired') return

    const { round, proposer } = snapshot.statement
    const progress = getProgress(round)
    if (to === 'quorum') {
      progress.waitingIds.add(id)
      if (proposer === localSigner) logFirstQuorum(snapshot, progress)
      return
    }

    progress.waitingIds.delete(id)
    if (to === 'committed') recordStored(snapshot, progress)
    if (progress.waitingIds.size === 0 && progress.storedPairs.size > 0) logStored(round, progress)
  }

  function recordStored(attestation: Attestation, { storedPairs, proposals, coSigners }: RoundProgress): void {
    storedPairs.add(attestation.statement.pair)
    if (attestation.statement.proposer !== localSigner) return
    proposals.stored += 1
    for (const signer of listCoSigners(attestation)) coSigners.add(signer)
  }

  function logFirstQuorum(attestation: Attestation, { loggedSteps }: RoundProgress): void {
    if (loggedSteps.has('quorum')) return
    loggedSteps.add('quorum')

    const { round, pair, price } = attestation.statement
    const proposal = `this node's ${pair} ${formatPrice(price)}${describeCoSigners(listCoSigners(attestation))}`
    const quietSeconds = settings.at(round).quietPeriodMs / 1_000
    logger.info(`quorum for ${proposal}; storing it after a quiet period of ${quietSeconds} s`, { round })
  }

  function logStored(round: Round, progress: RoundProgress): void {
    const { storedPairs, proposals, loggedSteps } = progress
    const step = proposals.stored < settings.at(round).pairs.length ? 'partly-stored' : 'stored'
    if (loggedSteps.has(step)) return
    loggedSteps.add(step)

    const stored = `${formatList([...storedPairs].toSorted())}${describeProposals(progress)}`
    logger.info(`stored ${stored}; ${describeNextRound(clock.now().wallMs, settings.intervalMs)}`, { round })
  }

  function describeProposals({ proposals: { made, stored }, coSigners }: RoundProgress): string {
    if (stored === 0) return made === 0 ? '' : ", so far only from other signers' proposals"
    const proposals = made > 1 ? `${stored} of this node's ${made} proposals` : "this node's proposal"
    return ` with ${proposals}${describeCoSigners([...coSigners])}`
  }

  /** Returns an empty string for a signer that is a quorum by itself. */
  function describeCoSigners(signers: readonly Address[]): string {
    if (signers.length === 0) return ''
    const names = signers.map((signer) => settings.getSignerName(signer) ?? shortenId(signer))
    return `, co-signed by ${formatList(names.toSorted())}`
  }
}

function describeNextRound(nowMs: number, intervalMs: number): string {
  const startMs = (getRoundAt(nowMs, intervalMs) + 1) * intervalMs
  return `the next round begins at ${formatUtcTime(startMs)}`
}

function listCoSigners({ statement, signatures }: Attestation): readonly Address[] {
  return [...signatures.keys()].filter((signer) => signer !== statement.proposer)
}

function createProgress(): RoundProgress {
  return {
    waitingIds: new Set(),
    storedPairs: new Set(),
    proposals: { made: 0, stored: 0 },
    coSigners: new Set(),
    loggedSteps: new Set(),
  }
}
