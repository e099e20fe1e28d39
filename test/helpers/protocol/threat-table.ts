// The table "What old keys can forge" in docs/dishonest-signers.md, row by row.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Coalition, type Verdicts } from './coalition.ts'
import {
  KEYS,
  type Keys,
  type MemberHistory,
  type MemberList,
  NEWEST_DAY,
  NEW_DAY,
  OLD_DAY,
  selectMembers,
} from './member-histories.ts'

function hasQuorum(keys: Keys, list: MemberList): boolean {
  return selectMembers(keys, list).length >= list.quorum
}

function exceedsShare(keys: Keys, list: MemberList, share: number): boolean {
  return selectMembers(keys, list).length > share * list.keys.length
}

function canSignDays(keys: Keys, list: MemberList): boolean {
  return hasQuorum(keys, list) && exceedsShare(keys, list, 2 / 3)
}

function canApproveChanges(keys: Keys, list: MemberList): boolean {
  return hasQuorum(keys, list) && exceedsShare(keys, list, 1 / 2)
}

/** The meaning of each cell in the column "Keys needed". */
const REQUIREMENTS = {
  'a quorum of the current list': (keys, { current }) => hasQuorum(keys, current),
  'a quorum of the old list': (keys, { old }) => hasQuorum(keys, old),
  'a quorum of the old list that is also a quorum of the current list': (keys, { old, current }) =>
    hasQuorum(keys, old) && hasQuorum(selectMembers(keys, old), current),
  'more than two thirds of the current list': (keys, { current }) => canSignDays(keys, current),
  'more than two thirds of the old list, who include more than a third of the current list': (keys, { old, current }) =>
    canSignDays(keys, old) && exceedsShare(selectMembers(keys, old), current, 1 / 3),
  'more than half of each list': (keys, { old, current }) =>
    canApproveChanges(keys, old) && canApproveChanges(keys, current),
  impossible: () => false,
} satisfies Record<string, (keys: Keys, history: MemberHistory) => boolean>

interface Threat {
  readonly forgery: string
  readonly keysNeeded: keyof typeof REQUIREMENTS
  /** Tries the forgery in one or more ways. */
  readonly attempt: (coalition: Coalition) => readonly Verdicts[] | Promise<readonly Verdicts[]>
}

export const THREATS: readonly Threat[] = [
  {
    forgery: 'A price after the change, without a record',
    keysNeeded: 'a quorum of the current list',
    attempt: (coalition) => [{ receipt: coalition.signPrice(NEW_DAY).problem === undefined }],
  },
  {
    forgery: 'A price before the change, without a record',
    keysNeeded: 'a quorum of the old list',
    attempt: (coalition) => [{ receipt: coalition.signPrice(OLD_DAY).problem === undefined }],
  },
  {
    forgery: 'The same price in a file, without a warning that it may be backdated',
    keysNeeded: 'a quorum of the old list that is also a quorum of the current list',
    attempt(coalition) {
      const { problem, mayBeBackdated } = coalition.signPrice(OLD_DAY)
      return [{ receipt: problem === undefined && mayBeBackdated !== true }]
    },
  },
  {
    forgery: 'A record for a day after the change, which can vouch for any earlier day',
    keysNeeded: 'more than two thirds of the current list',
    attempt: (coalition) =>
      Promise.all([
        coalition.signRecord(NEW_DAY),
        coalition.signRecord(OLD_DAY, { signedDay: NEW_DAY }),
        coalition.contradictIndex(NEWEST_DAY + 1),
        Promise.resolve(coalition.denyRecord(NEW_DAY + 7)),
      ]),
  },
  {
    forgery: 'A record for a day before the change, which can vouch for any earlier day',
    keysNeeded: 'more than two thirds of the old list, who include more than a third of the current list',
    attempt: (coalition) =>
      Promise.all([coalition.signRecord(OLD_DAY), coalition.signRecord(OLD_DAY, { signedDay: OLD_DAY + 8 })]),
  },
  {
    forgery: "The same record, for a client that also gets an honest node's newer history",
    keysNeeded: 'impossible',
    attempt: (coalition) => Promise.all([coalition.contradictIndex(OLD_DAY), coalition.contradictIndex(OLD_DAY + 8)]),
  },
  {
    forgery: 'A record that contains a price of another day',
    keysNeeded: 'impossible',
    attempt: (coalition) =>
      Promise.all([
        coalition.signRecord(NEW_DAY, { recordDay: OLD_DAY }),
        coalition.signRecord(OLD_DAY, { recordDay: NEW_DAY }),
      ]),
  },
  {
    forgery: "A record that vouches for a later day's record, or shows that there is none",
    keysNeeded: 'impossible',
    attempt: async (coalition) => [
      await coalition.signRecord(NEW_DAY, { signedDay: OLD_DAY }),
      coalition.denyRecord(OLD_DAY),
    ],
  },
  {
    forgery:
      'A start of the change up to a week later, for a verifier with the old fingerprint that also sees the real start',
    keysNeeded: 'more than half of each list',
    attempt: (coalition) => [coalition.postponeChange([1]), coalition.postponeChange([7])],
  },
  {
    forgery: 'A start more than a week later, for the same verifier',
    keysNeeded: 'impossible',
    attempt: (coalition) => [coalition.postponeChange([8]), coalition.postponeChange([7, 14, 21])],
  },
]

/**
 * Defines a test for each row. A verifier must accept the forgery exactly if the coalition has the keys that the row
 * requires. That also shows that the forgeries are well-formed.
 */
export function testThreatTable(history: MemberHistory, coalitions: readonly Keys[]): void {
  for (const { forgery, keysNeeded, attempt } of THREATS) {
    it(`${forgery}: ${keysNeeded}`, async () => {
      for (const keys of coalitions) {
        const isPossible = REQUIREMENTS[keysNeeded](keys, history)
        const attempts = await attempt(new Coalition(keys, history))
        const isAsDocumented = attempts
          .flatMap((verdicts) => Object.values(verdicts))
          .every((isAccepted) => isAccepted === isPossible)
        const keyNumbers = keys.map((key) => KEYS.indexOf(key)).join()
        assert.ok(isAsDocumented, `keys ${keyNumbers}: expected only ${isPossible}, got ${JSON.stringify(attempts)}`)
      }
    })
  }
}
