import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import pc from 'picocolors'
import { formatMembership } from '../../../../../src/cli/commands/manage/members-output.ts'
import type { PendingChange } from '../../../../../src/agreements/members/membership.ts'
import { getChangeId } from '../../../../../src/protocol/members/network-version.ts'
import { round } from '../../../../helpers/protocol/statements.ts'
import {
  ADDRESSES,
  type MembershipOverrides,
  testMembership,
} from '../../../../helpers/agreements/members/test-membership.ts'

const [lagos = assert.fail(), oslo = assert.fail(), lima = assert.fail()] = ADDRESSES
const { current = assert.fail(), members } = testMembership()
const INTERVAL_MS = 600_000

function formatListing(changed: MembershipOverrides, width = Infinity): string {
  const layout = { paint: pc.createColors(false), width }
  return formatMembership(testMembership({ interval: INTERVAL_MS, ...changed }), layout, 100 * INTERVAL_MS).join('\n')
}

/** A listing in which three members want to remove pune, while a change of the deviation is reported as signed. */
function listClaim(
  claim: Pick<PendingChange, 'comesFirst' | 'claimedBy'>,
  changed: MembershipOverrides = {},
): { text: string; signedId: string } {
  const signed = { ...current, deviation: 1 }
  const removal = { ...current, members: current.members.slice(0, 3) }
  const pending = [
    { id: getChangeId(signed), change: signed, approvedBy: [], ...claim },
    { id: getChangeId(removal), change: removal, approvedBy: [lagos, oslo, lima], comesFirst: false },
  ]
  return { text: formatListing({ ...changed, pending }), signedId: getChangeId(signed).slice(0, 10) }
}

/** Returns the quorum that the listing recommends against outages. */
function findAdvice(minimum: number, length: number, interval = INTERVAL_MS) {
  const change = { ...current, minimum, members: Array.from({ length }, () => current.members[0] ?? assert.fail()) }
  return /outages.*--minimum (\d+)/.exec(formatListing({ current: change, interval }))?.[1]
}

describe('the member list', () => {
  it('labels the fingerprint', () => {
    assert.match(formatListing({}), new RegExp(`^Fingerprint: ${testMembership().version?.id}$`, 'm'))
  })

  it("shows the founder's permanent settings, and the node's warnings", () => {
    assert.match(formatListing({ maximum: 17, warnings: ['A warning.'] }), /600 s.* 17 .*A warning\./s)
  })

  it('counts and names the members that help with a change', () => {
    const change = { ...current, deviation: 1 }
    const pending = [{ id: getChangeId(change), change, approvedBy: [lagos], helpedBy: [oslo], comesFirst: false }]
    assert.match(formatListing({ pending }), /1 approval missing.*oslo/s)
  })

  it('names the quorum with which short outages cost no rounds', () => {
    assert.deepEqual([findAdvice(5, 8), findAdvice(6, 10), findAdvice(7, 12)], ['6', '7', '8'])
    assert.deepEqual([findAdvice(3, 4), findAdvice(6, 8), findAdvice(6, 9)], [undefined, undefined, undefined])
    assert.equal(findAdvice(5, 8, 60_000), undefined, 'no quorum holds proposals in such short rounds')
  })

  it('shows which signed change blocks another one, who claims to have signed it, and what to run', () => {
    const { text, signedId } = listClaim({ comesFirst: true, claimedBy: [oslo] })
    assert.match(text, /approved, but waiting/)
    assert.match(
      text,
      new RegExp(
        `is blocked by change ${signedId}, .* by oslo\\.(?:.*\n){3} +gossip-price members approve ${signedId}`,
      ),
    )
    assert.match(text, /Unless 3 other members/)
    assert.doesNotMatch(listClaim({ comesFirst: true, claimedBy: [oslo, lima] }).text, /Unless/)
  })

  it('does not tell all members to approve a blocking change that brings back a retired key', () => {
    const { text } = listClaim(
      { comesFirst: true, claimedBy: [oslo] },
      { state: 'configured', electors: [lagos, oslo, lima] },
    )
    assert.match(text, /is blocked by(?:.*\n){2}.*change-the-network\.md/)
    assert.doesNotMatch(text, /should run/)
  })

  it("does not recommend approving a change based on one member's claim", () => {
    const { text } = listClaim({ comesFirst: false, claimedBy: [oslo] })
    assert.match(text, /signed by oslo, but this node has seen no proof/)
    assert.doesNotMatch(text, /is blocked by|comes before/)
  })

  it('shows whose signature the first version is missing, and whether that node is connected', () => {
    const pending = [
      { id: getChangeId(current), change: current, approvedBy: [lagos], comesFirst: false, signedBy: [lagos, oslo] },
    ]
    const text = formatListing({ state: 'founding', version: undefined, members: [], pending, online: [oslo, lima] })
    assert.match(text, /oslo +● signed\n.*lima +○ .*, connected\n.*pune +○ .*, not connected/)
  })

  it('shows when a version takes effect, when members join and leave, and what applies until then', () => {
    const { version = assert.fail() } = testMembership()
    const [first = assert.fail(), second = assert.fail(), ...others] = members
    const text = formatListing({
      version: { ...version, firstRound: round(102) },
      before: { ...current, minimum: 2 },
      members: [{ ...first, toRound: round(101) }, { ...second, fromRound: round(102) }, ...others],
    })
    assert.match(text, /a price needs 2 signatures/)
    assert.match(text, /lagos +until 1970-01-01T17:00:00Z\n.*oslo +from 1970-01-01T17:00:00Z/)
    assert.match(text, /takes effect at 1970-01-01T17:00:00Z, in 20 min:\n {2}quorum, .*: 2 → 3/)
  })

  it('reports that a network can never change again, and what to do', () => {
    const { version = assert.fail() } = testMembership()
    const [first = assert.fail(), ...others] = members
    const text = formatListing({
      version: { ...version, firstRound: round(9e15) },
      isBlocked: true,
      members: [{ ...first, toRound: round(9e15 - 1) }, ...others],
    })
    assert.match(text, /never change again.*create a new network/)
    assert.doesNotMatch(text, / ms|e\+/)
  })

  it('suggests adding the connected nodes under distinct names, and dismissing the others', () => {
    const requests = ADDRESSES.slice(3).map((signer) => ({ signer, name: 'kyoto', requestedAt: 0 }))
    const text = formatListing({ requests, online: ADDRESSES.slice(4) })
    const [gone, one, another] = ADDRESSES.slice(3).map((address) => address.slice(0, 10))
    assert.match(text, new RegExp(`members add ${one} ${another} NAME\n.*members dismiss ${gone}\n`))
    assert.match(text, /confirm\s+each\s+address[^]*gossip-price members add/)
  })

  it('keeps the command that adds all nodes on one line, even in a narrow terminal', () => {
    const requests = Array.from({ length: 12 }, (_, at) => {
      const signer = `0x${at.toString(16).repeat(40)}` as (typeof ADDRESSES)[number]
      return { signer, name: `member ${at}`, requestedAt: 0 }
    })
    const text = formatListing({ requests, online: requests.map(({ signer }) => signer) }, 80)
    const ids = requests.map(({ signer }) => signer.slice(0, 10)).join(' ')
    assert.ok(text.includes(`gossip-price members add ${ids}\n`), text)
    assert.match(text, /^Anybody .{1,72}$/m)
  })
})
