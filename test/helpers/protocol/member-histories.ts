// Networks whose members have changed once, and the coalitions that their old and new keys can form.
import { DAY_MS } from '../../../src/lib/time.ts'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'
import type { SignedVersion } from '../../../src/protocol/members/version-chain.ts'
import { firstVersion, nextVersion } from '../agreements/members/version-chains.ts'
import { INTERVAL_MS, type TestSigner, testSigners } from './statements.ts'

export type Keys = readonly TestSigner[]

export interface MemberList {
  readonly keys: Keys
  readonly quorum: number
}

export interface MemberHistory {
  readonly old: MemberList
  readonly current: MemberList
  readonly versions: readonly [old: SignedVersion, current: SignedVersion]
}

export const KEYS = testSigners(7)
export const ROUNDS_PER_DAY = DAY_MS / INTERVAL_MS

export const OLD_DAY = 20_000 as DayNumber
/** The first day of the current list. */
export const CHANGE_DAY = 20_010 as DayNumber
export const NEW_DAY = 20_020 as DayNumber
export const NEWEST_DAY = 20_030 as DayNumber

function createHistory(old: MemberList, current: MemberList): MemberHistory {
  const first = firstVersion(
    old.keys.map((key) => [key, '']),
    { minimum: old.quorum },
  )
  const members = current.keys.map(({ address }) => ({ signer: address, name: '' }))
  const change = { members, minimum: current.quorum, firstRound: CHANGE_DAY * ROUNDS_PER_DAY }
  return { old, current, versions: [first, nextVersion(first, change, old.keys)] }
}

const THREE_OF_FOUR = { keys: KEYS.slice(0, 4), quorum: 3 }

export const HISTORIES = {
  'one member of four was replaced': createHistory(THREE_OF_FOUR, { keys: KEYS.slice(1, 5), quorum: 3 }),
  'three members of four were replaced': createHistory(THREE_OF_FOUR, { keys: KEYS.slice(3, 7), quorum: 3 }),
  '3 of 4 grew to 5 of 7': createHistory(THREE_OF_FOUR, { keys: KEYS, quorum: 5 }),
  'a single node grew to 3 of 4': createHistory({ keys: KEYS.slice(0, 1), quorum: 1 }, THREE_OF_FOUR),
  'a single node grew to 2 of 2': createHistory(
    { keys: KEYS.slice(0, 1), quorum: 1 },
    { keys: KEYS.slice(0, 2), quorum: 2 },
  ),
}

export function selectMembers(coalition: Keys, { keys }: MemberList): Keys {
  return coalition.filter((key) => keys.includes(key))
}

/** Returns one coalition for each number of retired, remaining and new keys. All others are equivalent to one of them. */
export function listCoalitions({ old, current }: MemberHistory): readonly Keys[] {
  const retired = old.keys.filter((key) => !current.keys.includes(key))
  const remaining = selectMembers(old.keys, current)
  const added = current.keys.filter((key) => !old.keys.includes(key))

  let coalitions: readonly Keys[] = [[]]
  for (const group of [retired, remaining, added]) {
    const choices = Array.from({ length: group.length + 1 }, (_, count) => group.slice(0, count))
    coalitions = coalitions.flatMap((coalition) => choices.map((keys) => coalition.concat(keys)))
  }
  return coalitions.filter((coalition) => coalition.length > 0)
}
