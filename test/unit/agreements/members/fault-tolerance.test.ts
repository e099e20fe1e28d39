import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  formatFaultTolerance,
  formatPlannedFaultTolerance,
  recommendQuorum,
} from '../../../../src/agreements/members/fault-tolerance.ts'
import { getApprovalsNeeded, getFaultTolerance } from '../../../../src/protocol/trust/thresholds.ts'

/** Every quorum for up to 64 members. */
const NETWORKS = Array.from({ length: 64 }, (_, index) => index + 1).flatMap((members) =>
  Array.from({ length: members }, (_, index) => ({ members, quorum: index + 1 })),
)

describe('fault tolerance', () => {
  it('is the largest number of dishonest members with which prices and changes stay safe and make progress', () => {
    for (const { members, quorum } of NETWORKS) {
      const approvals = getApprovalsNeeded({ minimum: quorum, members: Array.from({ length: members }) })
      const tolerates = (count: number) =>
        [quorum, approvals].every((needed) => count < 2 * needed - members && count <= members - needed)
      const { dishonest } = getFaultTolerance(members, quorum)
      assert.ok(dishonest === 0 || tolerates(dishonest), `${quorum} of ${members}`)
      assert.ok(!tolerates(dishonest + 1), `${quorum} of ${members}`)
    }
  })

  it('comes with a recommendation that works whenever no dishonest member is tolerated', () => {
    for (const { members, quorum } of NETWORKS) {
      const recommendation = recommendQuorum(members, quorum)
      assert.equal(recommendation === undefined, getFaultTolerance(members, quorum).dishonest > 0)
      if (recommendation === undefined) continue
      const added = Number(/add (\d+) more/.exec(recommendation)?.[1] ?? 0)
      const better = Number(/quorum of (\d+)/.exec(recommendation)?.[1])
      assert.ok(getFaultTolerance(members + added, better).dishonest > 0, recommendation)
    }
  })

  it('mentions signed days when they need more members than prices do', () => {
    assert.match(formatFaultTolerance(6, 4), /2 offline members or 1 dishonest member\. Days .* 5 are online/)
    assert.doesNotMatch(formatFaultTolerance(7, 5), /Days/)
  })

  it('tells a founder which member counts suit the quorum', () => {
    assert.match(formatPlannedFaultTolerance(3), /3 out of 4 tolerates 1 offline.* 5 or more members need a larger/)
    assert.match(formatPlannedFaultTolerance(2), /no dishonest member.* 4 members and a quorum of 3/)
  })
})
