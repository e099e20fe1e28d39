import { isDeepStrictEqual } from 'node:util'
import { type SignedJoinRequest, getJoinRequestData } from '../../src/agreements/members/join-requests.ts'
import {
  type MembersMessage,
  type MembersMessageContext,
  NOTHING_PENDING,
  decodeMembersMessage,
  decodeOnlyVersions,
  encodeMembersMessage,
} from '../../src/agreements/members/members-message.ts'
import { NextVersion } from '../../src/agreements/members/next-version.ts'
import { createCachingCurve } from '../../src/protocol/caching-curve.ts'
import { type SignedApproval, getApprovalData } from '../../src/protocol/members/approval.ts'
import { NO_VERSION, getVersionChange, getVersionId } from '../../src/protocol/members/network-version.ts'
import type { TrustRoot, VersionChain } from '../../src/protocol/members/version-chain.ts'
import type { Curve } from '../../src/protocol/signature.ts'
import { createApproval, firstVersion, nextVersion } from '../../test/helpers/agreements/members/version-chains.ts'
import { UNLIMITED_BUDGET } from '../../test/helpers/core/unlimited-budget.ts'
import { type TestSigner, alice, bob, carol, dave, testCurve } from '../../test/helpers/protocol/statements.ts'
import { type Outcome, type Target, assertRule } from '../target.ts'
import { assertRoundTrip, assertSigned, catchRejection, describeLists, sign } from './json-messages.ts'

const MEMBERS = [alice, bob, carol]
const FIRST = firstVersion(MEMBERS.map((member, index) => [member, `city ${index}`]))
const SECOND = nextVersion(FIRST, { pairs: ['BTC-USD', 'ETH-USD'], firstRound: 10 }, MEMBERS)
const { network } = FIRST.version
const FIELD_NAMES = ['versions', 'version', 'signatures', 'signer', 'parent', 'members', 'name', '__proto__']

/** What is verified and what is skipped depends on the receiver: a member, an invited node, and one that waits for the founder. */
const RECEIVERS = [
  createContext({ kind: 'version', id: FIRST.id }, [FIRST]),
  createContext({ kind: 'version', id: SECOND.id }, []),
  createContext({ kind: 'founder', founder: alice.address }, []),
]

/** The messages with which nodes exchange network versions, approvals and join requests. */
export const membersMessage: Target = {
  name: 'members-message',
  description: 'messages about members: decoding and verification',
  format: 'json',
  words: [...FIELD_NAMES, network, NO_VERSION, FIRST.id, SECOND.id, alice.address, dave.address],
  seeds() {
    const empty = { network, sender: bob.address, newest: FIRST.id, versions: [], ...NOTHING_PENDING }
    const approvals = MEMBERS.map(approveSecondVersion)
    const proposed = { ...SECOND, approvals }
    const changes = [getVersionChange(SECOND.version)]
    const certificates = [{ ...proposed, ancestors: [FIRST.version] }]
    return [
      { ...empty, sender: null, newest: null },
      { ...empty, versions: [FIRST, SECOND] },
      { ...empty, versions: [SECOND] },
      { ...empty, pending: { changes, approvals, proposed: [proposed] } },
      { ...empty, pending: { changes, approvals: [], proposed: [], certificates } },
      { ...empty, pending: { changes: [], approvals: [], proposed: [{ ...FIRST, approvals: [] }] } },
      { ...empty, requests: [requestToJoin(dave)] },
    ].map(encodeMembersMessage)
  },
  createDecoder() {
    const curve = createCachingCurve(testCurve)
    return async (input) => {
      const outcomes = new Set<Outcome>()
      for (const receiver of RECEIVERS) outcomes.add(await decodeAs(receiver, curve, input))
      return [...outcomes].join('/')
    }
  },
}

async function decodeAs(receiver: MembersMessageContext, curve: Curve, input: Uint8Array): Promise<Outcome> {
  const onlyVersions = await catchRejection(decodeOnlyVersions(curve, input, receiver))
  const message = await catchRejection(decodeMembersMessage(curve, input, receiver))
  if (message === undefined) return 'rejected'

  assertRule(isDeepStrictEqual(onlyVersions?.versions, message.versions), 'a sync gets the same versions')
  checkSignatures(message)
  const decodedAgain = await decodeMembersMessage(curve, encodeMembersMessage(message), receiver)
  assertRoundTrip(decodedAgain, message)
  const { versions, pending, requests } = message
  return describeLists({ versions, ...pending, certificates: pending.certificates ?? [], requests })
}

function checkSignatures({ versions, pending, requests }: MembersMessage): void {
  const attempts = [...pending.proposed, ...(pending.certificates ?? [])]
  for (const { id, version, signatures } of [...versions, ...attempts]) {
    assertRule(id === getVersionId(version), "a version's id is its hash")
    assertSigned(id, signatures)
  }

  const approvals = [...pending.approvals, ...attempts.flatMap((attempt) => attempt.approvals)]
  for (const { approval, signer, signature } of approvals) {
    assertSigned(getApprovalData(approval).digest, [[signer, signature]])
  }
  for (const request of requests) {
    assertSigned(getJoinRequestData(network, request).digest, [[request.signer, request.signature]])
  }
}

function createContext(root: TrustRoot, chain: VersionChain): MembersMessageContext {
  const pins = root.kind === 'version' ? [root.id] : []
  const next = new NextVersion({ root }, chain)
  return { network, root, chain, next, pins, budget: UNLIMITED_BUDGET, yieldIfDue: () => Promise.resolve() }
}

function approveSecondVersion(member: TestSigner): SignedApproval {
  const { approval, signer } = createApproval(member, { parent: FIRST, change: getVersionChange(SECOND.version) })
  return { approval, signer, signature: sign(member, getApprovalData(approval).digest) }
}

function requestToJoin(newcomer: TestSigner): SignedJoinRequest {
  const request = { name: 'Zürich', requestedAt: Date.UTC(2025, 0, 1) }
  const { digest } = getJoinRequestData(network, request)
  return { ...request, signer: newcomer.address, signature: sign(newcomer, digest) }
}
