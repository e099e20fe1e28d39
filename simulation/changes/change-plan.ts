// Describes one run of the simulation of missed changes: what the members change, and which of them are away meanwhile.

import type { Random } from '../../src/lib/clock.ts'
import type { NetworkChange } from '../../src/protocol/members/network-version.ts'
import { createRandomStreams, drawInteger, drawOne, drawSome } from '../runtime/random-streams.ts'
import type { Fault } from '../scenario.ts'

/** A network's members, as indexes of machines, and the settings that differ from the defaults. */
export interface PlannedSettings extends Partial<Omit<NetworkChange, 'members'>> {
  readonly members: readonly number[]
  readonly minimum: number
}

interface PlannedChange {
  readonly from: PlannedSettings
  readonly to: PlannedSettings
}

const THREE_OF_FOUR = { members: [0, 1, 2, 3], minimum: 3 }
const THREE_OF_FIVE = { members: [0, 1, 2, 3, 4], minimum: 3 }
const FOUR_OF_FIVE = { members: [0, 1, 2, 3, 4], minimum: 4 }
const TWO_PAIRS = { ...THREE_OF_FOUR, pairs: ['BTC-USD', 'ETH-USD'] }

export const CHANGES = {
  'higher quorum': { from: THREE_OF_FOUR, to: { ...THREE_OF_FOUR, minimum: 4 } },
  'higher quorum of five': { from: THREE_OF_FIVE, to: FOUR_OF_FIVE },
  'lower quorum': { from: FOUR_OF_FIVE, to: THREE_OF_FIVE },
  'new member': { from: THREE_OF_FOUR, to: THREE_OF_FIVE },
  'new member and higher quorum': { from: THREE_OF_FOUR, to: FOUR_OF_FIVE },
  'removed member': { from: THREE_OF_FOUR, to: { members: [0, 1, 2], minimum: 3 } },
  'removed member and lower quorum': { from: FOUR_OF_FIVE, to: THREE_OF_FOUR },
  'replaced member': { from: THREE_OF_FOUR, to: { members: [0, 1, 2, 4], minimum: 3 } },
  'replaced member and higher quorum': { from: THREE_OF_FIVE, to: { members: [0, 1, 2, 3, 5], minimum: 4 } },
  'new pair': { from: THREE_OF_FOUR, to: TWO_PAIRS },
  'removed pair': { from: TWO_PAIRS, to: THREE_OF_FOUR },
  'other source': { from: THREE_OF_FOUR, to: { ...THREE_OF_FOUR, source: 'kraken' } },
  'other quiet period': { from: THREE_OF_FOUR, to: { ...THREE_OF_FOUR, quietPeriod: 10_000, deviation: 5_000_000 } },
} as const satisfies Record<string, PlannedChange>

const WAYS = ['suspended', 'frozen', 'cut off', 'restarted'] as const

/** A machine that is away for a while. Times are in rounds, counted from the round in which an undisturbed change begins. */
export interface Absence {
  readonly machine: number
  /** A machine that is `frozen` is suspended, but none of its peers notices that, so its connections are still open afterwards. */
  readonly way: (typeof WAYS)[number]
  /** `signing` starts the absence once the machine has completed the change without telling anybody, so the others must repeat it. */
  readonly from: number | 'signing'
  readonly until: number
  /** For this long after its return, the machine gets prices but no versions. */
  readonly lagMs: number
  /** Machines that are cut off at the same site still reach each other. */
  readonly site?: string
}

export interface ChangePlan {
  readonly seed: number
  readonly change: keyof typeof CHANGES
  /** Whether this is the first change of a statically configured network. */
  readonly isStatic: boolean
  readonly intervalMs: number
  readonly tables: 'shared' | 'own'
  readonly absences: readonly Absence[]
  /** The machines whose key is in a slow remote signer. */
  readonly slowKeys: readonly number[]
  /** These occur at random, until the last absence has ended. */
  readonly faults: readonly Fault[]
}

/** The operators approve the change at this time. It begins in the third round after the one in which it is signed. */
export const APPROVAL_AT = -2.5
/** A machine that leaves at this time knows nothing of the change. */
export const BEFORE_APPROVAL = -2.75

const INTERVALS_MS = [30_000, 30_000, 60_000, 60_000, 60_000, 120_000, 120_000, 120_000, 120_000, 600_000]
const LAGS_MS = [0, 10_000, 20_000, 20_000, 70_000, 400_000]
const FAULTS: readonly Fault[] = ['table', 'disk-full', 'restart', 'crash', 'market']

export function drawChangePlan(seed: number): ChangePlan {
  const random = createRandomStreams(seed)('change plan')
  const kinds = Object.keys(CHANGES) as (keyof typeof CHANGES)[]
  const change = kinds[seed % kinds.length] as keyof typeof CHANGES
  const { from }: PlannedChange = CHANGES[change]
  return {
    seed,
    change,
    isStatic: random() < 0.3,
    intervalMs: drawOne(random, INTERVALS_MS),
    tables: random() < 0.2 ? 'shared' : 'own',
    absences: drawAbsences(random, from),
    slowKeys: from.members.filter(() => random() < 0.15),
    faults: random() < 0.5 ? [] : drawSome(random, FAULTS, drawInteger(random, 1, 2)),
  }
}

function drawAbsences(random: Random, { members, minimum }: PlannedSettings): readonly Absence[] {
  // The last member is the one that changes remove, so it is the most interesting one to be away.
  const first = random() < 0.5 ? (members.at(-1) as number) : drawOne(random, members)
  const others = members.filter((member) => member !== first)
  const second = drawOne(random, others)
  const draw = (machine: number, from: Absence['from'], until: number): Absence => {
    return { machine, from, until, way: drawOne(random, WAYS), lagMs: drawOne(random, LAGS_MS) }
  }
  // Most of a round's gossip happens at its start, so half of the returns are then.
  const drawReturn = (): number => drawInteger(random, 0, 4) + (random() < 0.5 ? random() / 10 : random())

  const canSpareTwo = members.length - minimum >= 2
  const pattern = random()
  if (pattern < 0.2 && !canSpareTwo) {
    // The second member has to stay away until the start of the first version has passed, or the repeat would keep that start.
    const repeatAt = random()
    return [draw(first, 'signing', 1 + drawReturn()), { ...draw(second, BEFORE_APPROVAL, repeatAt), lagMs: 0 }]
  }

  const missesChange = draw(first, random() < 0.85 ? BEFORE_APPROVAL : APPROVAL_AT + random() / 20, drawReturn())
  if (pattern < 0.4) return [missesChange]
  if (pattern < 0.7 && canSpareTwo) return [missesChange, draw(second, BEFORE_APPROVAL, drawReturn())]
  // Without the second member, too few may be online for the new quorum.
  return [missesChange, { ...draw(second, -1, missesChange.until + 1 + random()), lagMs: 0 }]
}
