// Finds the settings under which the rows of held days are valid. Each candidate is tested with the rules that a restart would apply.

import type { HeldDay, RowGroup } from '../../agreements/days/held-days.ts'
import { countMissingSignatures } from '../../agreements/days/record-reader.ts'
import type { NodeDisk } from '../../db/disk/node-disk.ts'
import type { SignedRound } from '../../db/disk/sqlite-settings.ts'
import type { Address } from '../../protocol/address.ts'
import {
  type DayNumber,
  type CompactSignedDay,
  getDayOfRound,
  getDaySigners,
  getFirstRoundOfDay,
  hasEnoughCurrentSigners,
} from '../../protocol/days/day-record.ts'
import type { PriceRulesLookup } from '../../protocol/price-rules.ts'
import { findBrokenRules } from '../../protocol/row-validity.ts'
import { type SignerSet, createConfiguredSigners, isFormerSigner } from '../../protocol/signer-set.ts'
import { type Round, getRoundAt } from '../../protocol/statement.ts'
import type { PastSettings } from '../../protocol/trust/past-rules.ts'
import { loadPastSettings } from './past-settings.ts'
import { type GuardContext, findDamage, withSettings } from './settings-guard.ts'
import { addRounds } from './signer-edits.ts'

/** A quorum of 1 would let any one signer add prices, and the rows that call for it may come from such a signer. */
const MIN_SUGGESTED_QUORUM = 2
/** More keys than this are not a mistake in the list, and would make the message unreadable. */
const MAX_ADDED_KEYS = 100

export interface HeldHistory {
  /** In ascending order, and not empty. */
  readonly days: readonly HeldDay[]
  /** The genuine records in the table that have too few signatures under the current list. */
  readonly undersignedRecords: readonly CompactSignedDay[]
  /** Whether the local key's signing history goes back far enough for it to sign a day. */
  readonly canSignLocally: (day: DayNumber) => boolean
}

export interface Repair {
  readonly signers: SignerSet
  /** Undefined if the current quorum works. */
  readonly lowerQuorum: number | undefined
  /** True if the rows with only one signature stay invalid. */
  readonly omitsSingleSignatures?: boolean
  /** The days whose stored record becomes valid. */
  readonly restoredDays: readonly DayNumber[]
  /** The other days for which too few signers are left. */
  readonly unsignableDays: readonly DayNumber[]
}

/** Returns undefined if no settings that a node may suggest make the rows valid. */
export function findRepair(context: GuardContext, disk: NodeDisk, history: HeldHistory): Repair | undefined {
  // Once a network has members, the variables have no effect.
  if (context.versions().length > 0) return undefined
  return (
    repairLocalEntry(context, disk, history) ??
    repairRows(context, disk, history) ??
    repairCoSignedRows(context, disk, history)
  )
}

/**
 * A new signer that is listed without a first round makes the signed days need more signatures, and so their rows seem to have no
 * record. The other nodes accept only a list that restores those days.
 */
function repairLocalEntry(context: GuardContext, disk: NodeDisk, history: HeldHistory): Repair | undefined {
  const { settings, localSigner } = context
  const recordSignatures = listRecordSignatures(context, history)
  const rowSignatures = listSignatures(history.days.flatMap((held) => held.groups))
  const hasSigned = [...rowSignatures, ...recordSignatures].some(({ signer }) => signer === localSigner)
  if (hasSigned || recordSignatures.length === 0) return undefined

  const fromRound = (getLastRound(recordSignatures) + 1) as Round
  const entries = settings.signers.entries.map((entry) => {
    const hasNoRounds = entry.fromRound === undefined && entry.toRound === undefined
    return entry.address === localSigner && hasNoRounds ? { ...entry, fromRound } : entry
  })
  const signers = createConfiguredSigners(entries)
  const candidate = withSettings(context, { signers })
  const records = predictRecords(context, loadPastSettings(candidate, disk), history)
  const restoresHeldDays = history.days.every(({ day }) => records.restoredDays.includes(day))
  if (!restoresHeldDays || findDamage(candidate, disk, settings.signers) !== undefined) return undefined
  return { signers, lowerQuorum: undefined, ...records }
}

/** Any one signer can plant a row that no settings make valid. That must not leave deleting as the only advice for the other rows. */
function repairCoSignedRows(context: GuardContext, disk: NodeDisk, history: HeldHistory): Repair | undefined {
  const days = history.days
    .map((held) => ({ ...held, holding: held.holding.filter(({ signers }) => signers.length > 1) }))
    .filter(({ holding }) => holding.length > 0)
  const repair = days.length === 0 ? undefined : repairRows(context, disk, { ...history, days })
  return repair && { ...repair, omitsSingleSignatures: true }
}

function repairRows(context: GuardContext, disk: NodeDisk, history: HeldHistory): Repair | undefined {
  const { settings } = context
  const holding = history.days.flatMap((held) => held.holding)
  const missingKeys = findUnlistedKeys(holding, settings.signers)
  if (missingKeys.size > MAX_ADDED_KEYS) return undefined

  const groups = history.days.flatMap((held) => held.groups)
  const signatures = [...listSignatures(groups), ...listRecordSignatures(context, history)]
  const extended = listMissingKeys(settings.signers, missingKeys, signatures)
  const lists = [postponeLateKeys(context, extended, history, signatures), extended]

  const { minimumSigners: quorum } = settings.at(0 as Round)
  const currentRules = loadPastSettings(context, disk).rowRules
  const groupsToKeep = [...holding, ...groups.filter((group) => isValid(group, currentRules))]

  for (const minimumSigners of [quorum, ...listLowerQuorums(holding, quorum)]) {
    for (const signers of lists) {
      const candidate = withSettings(context, { signers, minimumSigners })
      const past = loadPastSettings(candidate, disk)
      if (!groupsToKeep.every((group) => isValid(group, past.rowRules))) continue
      if (findDamage(candidate, disk, settings.signers) !== undefined) continue
      const lowerQuorum = minimumSigners < quorum ? minimumSigners : undefined
      return { signers, lowerQuorum, ...predictRecords(context, past, history) }
    }
  }
  return undefined
}

/** Returns the keys that have signed a row without being listed for its round. */
export function findUnlistedKeys(groups: readonly RowGroup[], signers: SignerSet): ReadonlySet<Address> {
  const unlisted = listSignatures(groups).filter(isUnlistedIn(signers))
  return new Set(unlisted.map(({ signer }) => signer))
}

/** Lists the first and the last signature of each key in each group. */
function listSignatures(groups: readonly RowGroup[]): readonly SignedRound[] {
  return groups.flatMap(({ signers, first, last }) =>
    signers.flatMap((signer) => [first, last].map(({ round }) => ({ signer, round }))),
  )
}

/** A day is signed by the signers of the first round after it. */
function listRecordSignatures({ clock, settings }: GuardContext, history: HeldHistory): readonly SignedRound[] {
  const currentRound = getRoundAt(clock.now().wallMs, settings.intervalMs)
  return history.undersignedRecords.flatMap(({ record, signatures }) => {
    const round = getFirstRoundOfDay(record.day + 1, settings)
    // Anybody with write access can plant a record, so it must not decide who signs in the future.
    if (round > currentRound) return []
    return Array.from(signatures.keys(), (signer) => ({ signer, round }))
  })
}

function getLastRound(signatures: readonly SignedRound[]): number {
  return signatures.reduce((last, { round }) => Math.max(last, round), 0)
}

function isUnlistedIn(signers: SignerSet): (signature: SignedRound) => boolean {
  return ({ signer, round }) => !signers.allows(signer, round)
}

/** Lists each key from the first to the last round in which it has signed without being listed. */
function listMissingKeys(
  signers: SignerSet,
  keys: ReadonlySet<Address>,
  signatures: readonly SignedRound[],
): SignerSet {
  const unlisted = signatures.filter(isUnlistedIn(signers)).toSorted((a, b) => a.round - b.round)
  let extended = signers
  for (const key of keys) {
    const rounds = unlisted.filter(({ signer }) => signer === key).map(({ round }) => round)
    extended = addRounds(extended, key, rounds[0] as Round, rounds.at(-1) as Round)
  }
  return extended
}

/**
 * Gives a first round to the keys that are listed for the held rounds, but started to sign later. The size of the network at the time
 * limits how many signatures its rows and days need.
 */
function postponeLateKeys(
  context: GuardContext,
  signers: SignerSet,
  history: HeldHistory,
  signatures: readonly SignedRound[],
): SignerSet {
  const { days } = history
  const { day: firstDay, isFirst } = days[0] as HeldDay
  // Nothing is known about who signed before the held days, unless there was nothing to sign.
  const knownFrom = isFirst ? 0 : getFirstRoundOfDay(firstDay, context.settings)
  const { firstRound, lastRound } = getHeldRounds(days)
  // A key may have signed a day after its last price.
  const recordSignatures = listRecordSignatures(context, history)
  const listedSignatures = recordSignatures.filter(({ signer, round }) => signers.allows(signer, round))
  const lastRoundToKeep = Math.max(lastRound, getLastRound(listedSignatures))
  const oldestFirst = signatures.toSorted((a, b) => a.round - b.round)

  const entries = signers.entries.map((entry) => {
    const { address, fromRound = 0, toRound = Infinity } = entry
    const firstSigned = oldestFirst.find(({ signer, round }) => signer === address && round >= fromRound)
    const startRound = Math.min(firstSigned?.round ?? Infinity, lastRoundToKeep + 1, toRound) as Round
    const hasStartedLate = fromRound >= knownFrom && startRound > Math.max(fromRound, firstRound)
    return hasStartedLate ? { address, fromRound: startRound, toRound: entry.toRound } : entry
  })
  return createConfiguredSigners(entries)
}

/** Returns the lowest and the highest round of the rows that hold the days. */
export function getHeldRounds(days: readonly HeldDay[]): Readonly<Record<'firstRound' | 'lastRound', Round>> {
  const holding = days.flatMap((held) => held.holding)
  return {
    firstRound: holding.reduce((round, { first }) => Math.min(round, first.round), Infinity) as Round,
    lastRound: holding.reduce((round, { last }) => Math.max(round, last.round), 0) as Round,
  }
}

/** Returns the numbers of signatures that the rows have, highest first. */
function listLowerQuorums(groups: readonly RowGroup[], quorum: number): readonly number[] {
  const counts = new Set(groups.map(({ signers }) => signers.length))
  return [...counts].filter((count) => count >= MIN_SUGGESTED_QUORUM && count < quorum).toSorted((a, b) => b - a)
}

function isValid({ signers, first, last }: RowGroup, getRules: PriceRulesLookup): boolean {
  return [first, last].every((statement) => {
    const rules = getRules(statement)
    return rules !== undefined && findBrokenRules(statement, signers, rules, { extraSignatures: 'any' }).length === 0
  })
}

/** Tells which of the held days get a record under the given settings. Only today's signers can be expected to still have their keys. */
function predictRecords(
  { clock, localSigner }: GuardContext,
  { settings, acceptedSettings }: PastSettings,
  { days, undersignedRecords, canSignLocally }: HeldHistory,
): Pick<Repair, 'restoredDays' | 'unsignableDays'> {
  const currentRound = getRoundAt(clock.now().wallMs, settings.intervalMs)
  const today = getDayOfRound(currentRound, settings)

  function canBeSigned(day: DayNumber): boolean {
    const signingRound = getFirstRoundOfDay(day + 1, settings)
    const nextRound = Math.max(currentRound + 1, signingRound) as Round
    const available = settings.signers
      .getSignersAt(signingRound)
      .filter((signer) => !isFormerSigner(settings.signers, signer, nextRound))
      .filter((signer) => signer !== localSigner || canSignLocally(day))
    const wouldBeAccepted =
      day >= today || hasEnoughCurrentSigners(available, settings, getFirstRoundOfDay(today, settings))
    return wouldBeAccepted && available.length >= getDaySigners(day, settings).requiredSignatures
  }

  const restoredDays = undersignedRecords
    .filter((signedDay) => countMissingSignatures(signedDay, acceptedSettings) === 0)
    .map(({ record }) => record.day)
  const unsignableDays = days.map(({ day }) => day).filter((day) => !restoredDays.includes(day) && !canBeSigned(day))
  return { restoredDays, unsignableDays }
}
