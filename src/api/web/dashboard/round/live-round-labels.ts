/** Provides the labels and messages that describe the live round (the round being signed), for the round panel and its dialogs. */

import { formatCount } from '../../../../lib/text.ts'
import { chooseDecimalsForRounds, formatDisplayPrice } from '../../site/ui/price-format.ts'
import { formatCountdown, formatDuration, formatTableTime } from '../../site/ui/time-format.ts'
import { CONDITION_LABELS, NOT_SIGNING_LABEL } from '../network/node-condition.ts'
import { getSignerAvailability } from '../signers/signer-status.ts'
import { type PageState, getSettings } from '../state/page-state.ts'
import type { LiveRound, RoundPhase, SignerInRound, SignerStatus } from './live-round.ts'

const STATUS_LABELS: Readonly<Record<Exclude<SignerStatus, 'offline'>, string>> = {
  waiting: 'waiting',
  proposed: 'collecting signatures',
  quorum: 'quorum reached',
  written: 'signed and written',
  'co-signed': 'co-signed',
  'left-out': 'left out',
  'no-quorum': 'not signed',
  disputed: 'disputed',
  rejected: 'not written',
  'no-proposal': 'no proposal',
  'not-signing': NOT_SIGNING_LABEL,
}

const NORMAL_STATUSES: ReadonlySet<SignerStatus> = new Set(['waiting', 'proposed', 'quorum', 'written', 'co-signed'])

/** Whether a signer has a problem in this round: it is offline, or its proposal is missing or has failed. */
export function needsAttention({ status }: SignerInRound): boolean {
  return !NORMAL_STATUSES.has(status)
}

export function getStatusLabel({ status, condition }: SignerInRound): string {
  const isUnreachable = status === 'offline' || (status === 'waiting' && condition === 'unknown')
  if (isUnreachable) return CONDITION_LABELS[condition]
  return STATUS_LABELS[status]
}

export function formatProposedPrice({ price }: SignerInRound, { rounds }: PageState): string | undefined {
  return price === undefined ? undefined : formatDisplayPrice(price, chooseDecimalsForRounds(rounds))
}

/** Summarizes a signer's part in the round, for example as `proposed 3,021.46, quorum reached`, or just `offline`. */
export function summarizeSigner(signer: SignerInRound, state: PageState): string {
  const price = formatProposedPrice(signer, state)
  if (price === undefined) return getStatusLabel(signer)
  return `proposed ${price}, ${getStatusLabel(signer)}`
}

/** While too few signers are online, the page shows the round that they are needed for, which may be in the future. */
export function hasBegun({ number, proposalCount }: LiveRound, state: PageState): boolean {
  return proposalCount > 0 || state.nowMs >= number * getSettings(state).intervalMs
}

export function getRoundTitle(round: LiveRound, state: PageState): string {
  if (round.phase === 'written') return 'Latest round'
  return hasBegun(round, state) ? 'Live round' : 'Next round'
}

export interface RoundStep {
  readonly name: string
  readonly value: string
  readonly state: 'done' | 'current' | 'upcoming'
}

/**
 * For each phase, the index of the step in `listSteps` that is in progress. All earlier steps are done. Step 2 (the quorum) takes
 * no time, so it is never in progress, and 5 means that all steps are done.
 */
const CURRENT_STEPS: Readonly<Record<Exclude<RoundPhase, 'blocked'>, number>> = {
  waiting: 0,
  proposed: 1,
  signing: 1,
  quiet: 3,
  writing: 4,
  rejected: 4,
  written: 5,
}

/** Lists the five steps from a proposal to a row in the database, with the round's progress in each. */
export function listSteps(round: LiveRound, state: PageState): readonly RoundStep[] {
  const { phase, proposalCount, signatureCount, signers } = round
  const { minimumSigners, quietPeriodMs } = getSettings(state)
  const quietPeriod = phase === 'quiet' ? formatCountdown(round.quietLeftMs) : formatDuration(quietPeriodMs)
  const steps = [
    { name: 'Proposed', value: `${proposalCount} of ${signers.length}` },
    { name: 'Signed', value: `${signatureCount} of ${signers.length}` },
    { name: 'Quorum', value: `${minimumSigners} needed` },
    { name: 'Quiet period', value: quietPeriod },
    { name: 'Written', value: formatWriteTime(round, state) },
  ]
  const currentStep = getCurrentStep(round)
  return steps.map(({ name, value }, index) => ({ name, value, state: getStepState(index, currentStep) }))
}

function getCurrentStep({ phase, proposalCount }: LiveRound): number {
  if (phase !== 'blocked') return CURRENT_STEPS[phase]
  // A blocked round is stuck waiting for its first proposal, or for signatures if it has one.
  return proposalCount === 0 ? CURRENT_STEPS.waiting : CURRENT_STEPS.signing
}

function getStepState(index: number, currentStep: number): RoundStep['state'] {
  if (index === currentStep) return 'current'
  return index < currentStep ? 'done' : 'upcoming'
}

function formatWriteTime({ phase, result }: LiveRound, { prices }: PageState): string {
  if (phase === 'rejected') return 'rejected'
  if (phase !== 'written') return 'not yet'
  const row = prices.find(({ id }) => id === result?.id)
  if (row === undefined) return 'done'
  // `formatTableTime` omits the date if both arguments are on the same day. The panel's heading already shows the date if needed.
  const writtenAtMs = Date.parse(row.createdTime)
  return formatTableTime(writtenAtMs, writtenAtMs)
}

/** Describes in one sentence what is happening in the round. */
export function describePhase(round: LiveRound, state: PageState): string {
  const { minimumSigners } = getSettings(state)
  switch (round.phase) {
    case 'waiting':
      return 'No signer has proposed a price yet.'
    case 'blocked':
      return `Waiting for signers: ${getSignerAvailability(state).onlineCount} online, ${minimumSigners} needed.`
    case 'proposed':
    case 'signing':
      return describeSigning(round, minimumSigners)
    case 'quiet':
      return 'Agreed. Waiting for any late signatures.'
    case 'writing':
      return 'Signed, and waiting for the database.'
    case 'rejected':
      return "The database rejected the price. The node's log says why."
    case 'written':
      return describeResult(round.result?.prices.length ?? 0)
  }
}

function describeSigning({ phase, signers, signatureCount }: LiveRound, minimumSigners: number): string {
  const statuses = new Set(signers.map(({ status }) => status))
  if (statuses.has('no-quorum') && !statuses.has('proposed')) return 'No proposal has enough signatures.'
  if (phase === 'proposed') return 'Signers are checking the proposals.'
  return `A quorum needs ${formatCount(minimumSigners - signatureCount, 'more signature')}.`
}

function describeResult(proposalCount: number): string {
  if (proposalCount === 1) return 'The price is the only signed proposal.'
  return `The price is the median of ${proposalCount} proposals.`
}
