// test/vectors/versions.json has the refusals that other clients share.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isErr } from '../../../../src/lib/result.ts'
import type { NetworkVersion } from '../../../../src/protocol/members/network-version.ts'
import {
  type SignedVersion,
  validateChain,
  validateSignedVersion,
  validateSuccessor,
} from '../../../../src/protocol/members/version-chain.ts'
import {
  parseNetworkVersion,
  parseSignedVersion,
  toSignedVersionJson,
} from '../../../../src/protocol/members/version-json.ts'
import { createRulesByRound } from '../../../../src/protocol/trust/round-rules.ts'
import { firstVersion, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'
import {
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  round,
  testCurve,
  testSigner,
} from '../../../helpers/protocol/statements.ts'

const MEMBERS = [alice, bob, carol, dave]
const stranger = testSigner(5)

function createFirst(members: readonly TestSigner[], change: Partial<NetworkVersion> = {}): SignedVersion {
  return firstVersion(
    members.map((member) => [member, '']),
    change,
  )
}

const first = createFirst(MEMBERS, { firstRound: round(10) })
const second = nextVersion(first, { minimum: 4, firstRound: 20 }, MEMBERS)

function canFollow(parent: SignedVersion, signers: readonly TestSigner[], at: object = {}): boolean {
  const next = nextVersion(parent, { quietPeriod: 1_000, firstRound: 30, ...at }, signers)
  return validateSuccessor(parent.version, next) === undefined
}

function isFounded(version: SignedVersion, founder = alice): boolean {
  return validateChain([version], { kind: 'founder', founder: founder.address }) === undefined
}

function isFirstWellSigned(...signers: readonly TestSigner[]): boolean {
  return validateSignedVersion(signVersion(first.version, signers), undefined) === undefined
}

function isTrusted(pinned: SignedVersion, ...chain: readonly SignedVersion[]): boolean {
  return validateChain(chain, { kind: 'version', id: pinned.id }) === undefined
}

describe('a successor', () => {
  it('must have a higher number and a later first round than its parent', () => {
    assert.equal(canFollow(first, MEMBERS), true)
    for (const at of [{ number: 1 }, { firstRound: 10 }, { firstRound: 9 }]) {
      assert.equal(canFollow(first, MEMBERS, at), false, JSON.stringify(at))
    }
  })

  it("needs both a majority and the quorum of its parent's members", () => {
    const lowQuorum = createFirst(MEMBERS, { minimum: 1 })
    assert.equal(canFollow(lowQuorum, [alice, bob, carol]), true)
    assert.equal(canFollow(lowQuorum, [alice, bob, stranger]), false)
    assert.equal(canFollow(second, [alice, bob, carol]), false)
  })
})

describe('a first version', () => {
  it('needs its founder, as many members as its quorum, and the signatures of all members', () => {
    assert.equal(isFounded(createFirst([alice, bob, carol])), true)
    assert.equal(isFounded(createFirst([alice, bob])), false)
    assert.equal(isFounded(first, stranger), false)
    assert.equal(isFounded(signVersion(first.version, [alice, bob, carol])), false)
  })

  it('is only well signed by a majority of its own members', () => {
    assert.deepEqual([isFirstWellSigned(alice, bob, carol), isFirstWellSigned(alice, bob, stranger)], [true, false])
  })
})

describe('a pinned chain', () => {
  it('must contain the pinned version, all of its ancestors, and only signed successors', () => {
    assert.equal(isTrusted(second, first, second), true)
    assert.equal(isTrusted(second, first), false)
    assert.equal(isTrusted(second, second), false)
    assert.equal(isTrusted(second, createFirst([stranger]), second), false)
    assert.equal(isTrusted(first, first, signVersion(second.version, [alice])), false)
  })

  it('applies a version from its first round on', () => {
    const getRules = createRulesByRound([first, second])
    assert.deepEqual(
      [19, 20].map((number) => getRules(round(number)).minimumSigners),
      [3, 4],
    )
  })
})

describe('the JSON of a version', () => {
  const [member = assert.fail(), ...otherMembers] = first.version.members
  const invalidChanges: Readonly<Record<string, object>> = {
    'the number 0': { number: 0 },
    'a quorum of 0': { minimum: 0 },
    'a quorum above its maximum': { minimum: 17 },
    'a maximum above the limit': { maximum: 65 },
    'rounds without a length': { interval: 0 },
    'rounds that are not whole seconds': { interval: 1_500 },
    'no pairs': { pairs: [] },
    'a repeated pair': { pairs: ['ETH-USD', 'ETH-USD'] },
    'members out of order': { members: [...otherMembers, member] },
    'a member that leaves before it joins': { members: [{ ...member, fromRound: 5, toRound: 4 }] },
    'a member that joins twice': { members: [member, { ...member, fromRound: 5 }] },
    'a member that returns before it has left': {
      members: [
        { ...member, toRound: 5 },
        { ...member, fromRound: 5 },
      ],
    },
  }
  for (const [name, change] of Object.entries(invalidChanges)) {
    it(`is refused with ${name}`, () => {
      assert.ok(!isErr(parseNetworkVersion(first.version)))
      assert.ok(isErr(parseNetworkVersion({ ...first.version, ...change })))
    })
  }

  it('is refused if a signature is not by its stated signer', () => {
    const { version, signatures } = toSignedVersionJson(signVersion(first.version, [stranger]))
    const renamed = signatures.map(({ signature }) => ({ signer: alice.address, signature }))
    assert.ok(isErr(parseSignedVersion(testCurve, { version, signatures: renamed })))
  })
})
