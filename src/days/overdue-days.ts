import type { Address } from '../protocol/address.ts'
import { type DayNumber, formatDay, getFirstRoundOfDay, getDayStartMs } from '../protocol/days/day-record.ts'
import { type ConstantsByRound, formatSignerLabel } from '../protocol/network.ts'
import type { DayAgreement } from './day-agreement.ts'

/** A day that should be signed, and is not. */
export interface OverdueDay {
  readonly day: DayNumber
  /** Whose signatures are missing, and what to do. */
  readonly reason: string
}

/** The shortest time, milliseconds: simulated days take minutes. */
const LEAST_LATE_MS = 300_000

/** How long after a day could be signed it is overdue: an hour, milliseconds. */
export function getOverdueDelayMs(constants: ConstantsByRound): number {
  return Math.max(LEAST_LATE_MS, getDayStartMs(1, constants) / 24)
}

interface Situation {
  readonly agreement: DayAgreement
  readonly constants: ConstantsByRound
  /** Whether an earlier record is missing, which that of the day has to contain. */
  readonly isHistoryMissing: boolean
  /** This node, if it is unable to sign the day. */
  readonly cannotSign: Address | undefined
}

/** Why the signers have not agreed on a day, and what to do. */
export function explainOverdueDay(
  day: DayNumber,
  { agreement, constants, isHistoryMissing: lacksHistory, cannotSign }: Situation,
): string {
  const unconfirmed = agreement.getUnconfirmedDays(day).map((each) => formatDay(each, constants.network))
  if (unconfirmed.length > 0) {
    const days = unconfirmed.length === 1 ? unconfirmed[0] : `${unconfirmed[0]} to ${unconfirmed.at(-1)}`
    return `only former signers have signed records of earlier days (${days}), and too few present ones have them. Start and update all nodes that have them, or restore their table signed_days from a backup and restart them. Otherwise, days are signed three days late, without these records, which then prove nothing any more`
  }
  if (lacksHistory) {
    return 'this node lacks records of earlier days. Connect it to nodes that have them, or restore the table signed_days from a backup'
  }
  if (agreement.isSplit(day)) {
    return 'the signers have signed different records of it while their tables differed. A signer never signs twice, so the day stays unsigned unless the remaining signers complete one of them. Other days are not affected'
  }
  const round = getFirstRoundOfDay(day + 1, constants)
  const { silent, differing } = agreement.getMissingSigners(day, constants.at(round).signers.getSignersAt(round))
  const names = (signers: readonly Address[]): string =>
    signers.map((signer) => formatSignerLabel(constants, signer)).join(', ')
  const unable = silent.filter((signer) => signer === cannotSign)
  const others = silent.filter((signer) => signer !== cannotSign)
  const reasons = [
    others.length > 0 &&
      `signatures of ${names(others)} are missing. Start these nodes, update old ones, and see that they reach their databases and peers`,
    differing.length > 0 &&
      `the tables of ${names(differing)} have other prices than most. Update old nodes, and run gossip-price resync on these`,
    unable.length > 0 && `${names(unable)} cannot sign it, since the signing history of this key begins later`,
  ].filter((reason) => reason !== false)
  return reasons.length === 0 ? 'the signers have signed different records of it' : reasons.join('; ')
}
