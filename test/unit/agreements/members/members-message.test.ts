import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import { TimeBudget } from '../../../../src/core/gossip/signature-verifier.ts'
import { getJoinRequestData } from '../../../../src/agreements/members/join-requests.ts'
import {
  MEMBERS_PROTOCOL,
  type MembersMessage,
  type MembersMessageContext,
  decodeMembersMessage,
  decodeUnverifiedVersions,
  encodeMembersMessage,
} from '../../../../src/agreements/members/members-message.ts'
import {
  VERSION_LIMITS,
  getMaxVersionsBytes,
  splitMembersMessage,
} from '../../../../src/agreements/members/members-message-limits.ts'
import { NextVersion } from '../../../../src/agreements/members/next-version.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import { getApprovalData } from '../../../../src/protocol/members/approval.ts'
import { getVersionChange, getVersionChangeId } from '../../../../src/protocol/members/network-version.ts'
import type { TrustRoot, VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { UNLIMITED_BUDGET } from '../../../helpers/core/unlimited-budget.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import {
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  testCurve,
  testSigners,
} from '../../../helpers/protocol/statements.ts'
import { firstVersion, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'

const network = 'test-network'
const members = [alice, bob, carol]
const strangers = testSigners(40).slice(10)
const first = firstVersion(members.map((signer) => [signer, '']))
const EMPTY: MembersMessage = {
  network,
  newest: null,
  versions: [],
  pending: { changes: [], approvals: [], proposed: [], certificates: [] },
  requests: [],
}

/** Reads a message as a node that has `chain`. @returns what it has read, and how many signatures it has verified */
async function read(
  message: Partial<MembersMessage> | Uint8Array,
  { root = { kind: 'version', id: first.id }, chain = [first] }: { root?: TrustRoot; chain?: VersionChain } = {},
  changes: Partial<MembersMessageContext> = {},
): Promise<MembersMessage & { readonly verified: number }> {
  let verified = 0
  const recover: typeof testCurve.recover = (...signed) => {
    verified++
    return testCurve.recover(...signed)
  }
  const pins = root.kind === 'version' ? [root.id] : []
  const next = new NextVersion({ root }, chain)
  const wanted = {
    network,
    root,
    chain,
    next,
    pins,
    budget: UNLIMITED_BUDGET,
    yieldIfDue: () => Promise.resolve(),
    ...changes,
  }
  const bytes = message instanceof Uint8Array ? message : encodeMembersMessage({ ...EMPTY, ...message })
  const decoded = await decodeMembersMessage({ recover }, bytes, wanted)
  return { ...decoded, verified }
}

/** Reads a message in which each version takes 600 kB. */
async function readPadded(versions: VersionChain, node: Parameters<typeof read>[1]) {
  const text = Buffer.from(encodeMembersMessage({ ...EMPTY, versions })).toString()
  return (await read(Buffer.from(text.replaceAll('"version":', '"version":'.padEnd(600_000))), node)).versions
}

function toUnnamedMembers(signers: readonly TestSigner[]) {
  return signers.map(({ address }) => ({ signer: address, name: '' }))
}

function createRenamingCertificate(name: string) {
  const renamed = members.map(({ address }) => ({ signer: address, name }))
  return { ...nextVersion(first, { members: renamed, firstRound: 10 }, [alice]), approvals: [], ancestors: [] }
}

describe('decoding a members message', () => {
  it('verifies only the signatures of electors', async () => {
    const everybody = [...strangers, ...members]
    const second = nextVersion(first, { members: toUnnamedMembers([...members, dave]), firstRound: 10 }, everybody)
    const third = nextVersion(second, { minimum: 2, firstRound: 20 }, [...strangers, alice, bob, dave])
    const { versions, verified } = await read({ versions: [second, third] })
    assert.deepEqual(
      versions.map(({ signatures }) => new Set(signatures.keys())),
      [members, [alice, bob, dave]].map((signers) => new Set(signers.map(({ address }) => address))),
    )
    assert.equal(verified, 6)
  })

  it('does not verify versions whose members were never approved', async () => {
    const invented = nextVersion(first, { members: toUnnamedMembers(strangers), firstRound: 10 }, strangers)
    const next = nextVersion(invented, { minimum: 2, firstRound: 20 }, strangers)
    const other = firstVersion(strangers.map((signer) => [signer, '']))
    const founder = { kind: 'founder', founder: alice.address } as const
    for (const offered of [
      await read({ versions: [invented, next] }),
      await read({ versions: [other] }),
      await read({ versions: [other] }, { chain: [] }),
      await read({ versions: [other] }, { chain: [], root: founder }),
    ]) {
      assert.deepEqual([offered.versions.length, offered.verified], [1, 0])
    }
    const pending = { ...EMPTY.pending, proposed: [{ ...invented, approvals: [] }] }
    await assert.rejects(read({ pending }), /not signed by any elector/)
  })

  it('gives a joining node all versions up to the pinned one, with their signatures', async () => {
    const second = nextVersion(first, { members: toUnnamedMembers([bob, carol, dave]), firstRound: 10 }, members)
    const third = nextVersion(second, { minimum: 2, firstRound: 20 }, [bob, carol, dave])
    const versions = [first, second, third]
    for (const pin of versions) {
      const joined = await read({ versions }, { root: { kind: 'version', id: pin.id }, chain: [] })
      assert.deepEqual(joined.versions, versions)
    }
    const founded = await read({ versions }, { root: { kind: 'founder', founder: alice.address }, chain: [] })
    assert.deepEqual(founded.versions, versions)
  })

  it('checks approvals against the versions in the same message', async () => {
    const second = nextVersion(first, { members: toUnnamedMembers([...members, dave]), firstRound: 10 }, members)
    const proposed = nextVersion(second, { minimum: 2, firstRound: 20 }, [dave])
    const change = getVersionChangeId(proposed.version)
    const approval = { network, parent: second.id, number: 3, leader: dave.address, change }
    const signed = { ...approval, signedNumber: 0, signedChange: first.version.parent }
    const approvals = [dave, ...strangers].map(({ address, privateKey }) => ({
      approval: signed,
      signer: address,
      signature: testCurve.sign(fromHex(getApprovalData(signed).digest), privateKey.reveal()),
    }))
    const pending = { changes: [], approvals, proposed: [{ ...proposed, approvals }] }
    const decoded = await read({ versions: [second], pending })
    assert.deepEqual(decoded.pending, {
      changes: [],
      approvals: approvals.slice(0, 1),
      proposed: [{ ...proposed, approvals: approvals.slice(0, 1) }],
      certificates: [],
    })
    assert.deepEqual((await read({ pending })).pending, EMPTY.pending)
  })

  it('skips a join request whose name has a character that only a later version of Unicode may define', async () => {
    const [stranger = assert.fail()] = strangers
    const requests = ['lagos', 'x\u{3FFFD}'].map((name) => {
      const digest = fromHex(getJoinRequestData(network, { name, requestedAt: 1 }).digest)
      return {
        name,
        requestedAt: 1,
        signer: stranger.address,
        signature: testCurve.sign(digest, stranger.privateKey.reveal()),
      }
    })
    assert.deepEqual((await read({ requests })).requests, requests.slice(0, 1))
  })

  it("skips a change that has such a character in a member's name", async () => {
    const change = getVersionChange(first.version)
    const unusable = { ...change, members: change.members.map((member) => ({ ...member, name: 'x\u{3FFFD}' })) }
    const { pending } = await read({ pending: { ...EMPTY.pending, changes: [unusable, change] } })
    assert.deepEqual(pending.changes, [change])
  })

  it('skips a certificate that has such a name, because older nodes drop a message that passes it on', async () => {
    const certificates = ['x\u{3FFFD}', 'lagos'].map(createRenamingCertificate)
    const { pending } = await read({ pending: { ...EMPTY.pending, certificates } })
    assert.deepEqual(pending.certificates, certificates.slice(1))
  })

  it('skips join requests while the verification budget is used up', async () => {
    const clock = new ManualClock()
    const budget = new TimeBudget({ clock }, { burstMs: 1, share: 0.2 })
    const [name, requestedAt] = ['lagos', 1]
    const digest = fromHex(getJoinRequestData(network, { name, requestedAt }).digest)
    const requests = strangers.map(({ address, privateKey }) => {
      return { name, requestedAt, signer: address, signature: testCurve.sign(digest, privateKey.reveal()) }
    })
    assert.deepEqual((await read({ requests }, {}, { budget })).requests, requests)
    budget.spend(() => clock.compute(10))
    const second = signVersion(nextVersion(first, { minimum: 2, firstRound: 10 }, []).version, members)
    const decoded = await read({ requests, versions: [second] }, {}, { budget })
    assert.deepEqual([decoded.requests, decoded.versions], [[], [second]])
  })
})

describe('a costly members message', () => {
  const longList = Array.from({ length: 1_000 }, (_, index) => {
    return { signer: `0x${String(index).padStart(40, '0')}` as Address, name: '€'.repeat(40) }
  })

  it('is not verified beyond a version that contradicts the local chain', async () => {
    const puppets = [alice, ...strangers]
    const rival = firstVersion(puppets.map((signer) => [signer, '']))
    const successor = nextVersion(rival, { minimum: 2, firstRound: 10 }, puppets)
    const root = { kind: 'founder', founder: alice.address } as const
    const decoded = await read({ versions: [rival, successor] }, { root })
    assert.deepEqual(
      decoded.versions.map(({ id }) => id),
      [rival.id],
    )
    assert.equal(decoded.verified, (await read({ versions: [rival] }, { root })).verified)
  })

  it('is refused before it is parsed if it has too many values', (t) => {
    const bytes = Buffer.from(`{"network":"${network}","versions":[${'{},'.repeat(1_000_000)}{}]}`)
    const parse = t.mock.method(JSON, 'parse')
    assert.throws(() => decodeUnverifiedVersions(bytes, network), InvalidDataError)
    assert.ok(parse.mock.calls.every(({ arguments: [text] }) => text.length < 100))
  })

  it('is refused before a version with too many values is parsed', async (t) => {
    const costly = Array(VERSION_LIMITS.values).fill(0)
    const bytes = encodeMembersMessage({
      ...EMPTY,
      versions: [{ ...first, version: { ...first.version, pairs: costly } }],
    })
    const parse = t.mock.method(JSON, 'parse')
    await assert.rejects(read(bytes), InvalidDataError)
    assert.ok(parse.mock.calls.every(({ arguments: [text] }) => text.length < 100))
  })

  it('lets a joining node yield before each version that it parses', async (t) => {
    const second = nextVersion(first, { minimum: 2, firstRound: 10 }, members)
    const versions = [first, second, nextVersion(second, { minimum: 3, firstRound: 20 }, members)]
    const parse = t.mock.method(JSON, 'parse')
    async function yieldIfDue() {
      const parsedText = parse.mock.calls.map(({ arguments: [text] }) => text).join()
      assert.ok([...parsedText.matchAll(/"parent"/g)].length <= 1)
      parse.mock.resetCalls()
    }
    const joined = await read({ versions }, { chain: [], root: { kind: 'version', id: second.id } }, { yieldIfDue })
    await yieldIfDue()
    assert.deepEqual(joined.versions, versions)
  })

  it('has only about 1 MiB of new versions parsed, unless the node is still missing its pinned version', async () => {
    const second = nextVersion(first, { minimum: 2, firstRound: 10 }, members)
    const third = nextVersion(second, { minimum: 3, firstRound: 20 }, members)

    assert.deepEqual(await readPadded([second, third], { chain: [first] }), [second])
    assert.deepEqual(await readPadded([third], { chain: [first, second] }), [third])
    const all = [first, second, third]
    assert.deepEqual(await readPadded(all, { chain: [], root: { kind: 'version', id: third.id } }), all)
  })

  it("has all versions of the node's own chain parsed, even if they take more than 1 MiB", () => {
    const chain = Array.from({ length: 8 }, () => nextVersion(first, { members: longList, firstRound: 10 }, [alice]))
    const bytes = encodeMembersMessage({ ...EMPTY, versions: chain })
    assert.ok(bytes.length > MEMBERS_PROTOCOL.requestLimit)
    assert.equal(splitMembersMessage(bytes, getMaxVersionsBytes(chain, [])).versions.length, chain.length)
  })

  const tooCostly = {
    'too many versions': { versions: Array(65_537).fill(0) },
    'too many objects in another field': { changes: Array.from({ length: 40_000 }, () => ({})) },
    'other fields that are too long together': { addedLater: 'x'.repeat(2 * MEMBERS_PROTOCOL.requestLimit) },
  }
  for (const [name, fields] of Object.entries(tooCostly)) {
    it(`is refused if it has ${name}`, () => {
      const bytes = Buffer.from(JSON.stringify({ network, versions: [], ...fields }))
      assert.throws(() => splitMembersMessage(bytes, Infinity), InvalidDataError)
    })
  }

  it('has only one of its huge changes and proposed versions parsed, and all of the small ones', async () => {
    const proposed = [longList, toUnnamedMembers(members), longList].map((list, index) => {
      const change = { members: list, deviation: index, firstRound: 10 }
      return Object.assign(nextVersion(first, change, [alice]), { approvals: [] })
    })
    const json = JSON.parse(
      Buffer.from(encodeMembersMessage({ ...EMPTY, pending: { ...EMPTY.pending, proposed } })).toString(),
    )
    // The encoder would leave out a change.
    json.changes = proposed.map(({ version }) => getVersionChange(version))

    const { pending } = await read(Buffer.from(JSON.stringify(json)))
    assert.deepEqual(
      pending.changes.map(({ deviation }) => deviation),
      [0, 1],
    )
    assert.deepEqual(
      pending.proposed.map(({ version }) => version.deviation),
      [1, 2],
    )
  })

  it('is refused if its pending items are far longer than a request can be', async () => {
    const proposed = {
      ...first,
      version: { ...first.version, source: 'x'.repeat(3 * MEMBERS_PROTOCOL.requestLimit) },
      approvals: [],
    }
    await assert.rejects(read({ pending: { ...EMPTY.pending, proposed: [proposed] } }), InvalidDataError)
  })
})

describe('encoding a members message', () => {
  it('leaves out the largest changes if they would make a request too long, but never the first change', () => {
    const usual = getVersionChange(first.version)
    const longList = Array.from({ length: 1_024 }, (_, index) => {
      return { signer: `0x${String(index).padStart(40, '0')}` as Address, name: '€'.repeat(40) }
    })
    // Each of three dishonest members can refer to two changes in its approval.
    const large = Array.from({ length: 7 }, (_, deviation) => ({ ...usual, members: longList, deviation }))
    const bytes = encodeMembersMessage({ ...EMPTY, pending: { ...EMPTY.pending, changes: [...large, usual] } })

    assert.ok(bytes.length <= MEMBERS_PROTOCOL.requestLimit / 2, `${bytes.length} bytes`)
    const { changes } = JSON.parse(new TextDecoder().decode(bytes))
    assert.deepEqual(changes.slice(0, 2), [large[0], usual])
  })
})
