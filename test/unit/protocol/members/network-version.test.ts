import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { hashTypedData } from 'viem'
import { getSecp256k1 } from '../../../../src/core/keys/load-secp256k1.ts'
import { isErr } from '../../../../src/lib/result.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { getDomain } from '../../../../src/protocol/eip712.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import type { NetworkSettings } from '../../../../src/protocol/network.ts'
import {
  type NetworkChange,
  type NetworkVersion,
  NETWORK_VERSION,
  applyChange,
  getVersionChange,
  createConfiguredVersion,
  getVersionSettings,
  getVersionId,
} from '../../../../src/protocol/members/network-version.ts'
import { createSignerSet, formatSignerEntry, parseSignerEntry } from '../../../../src/protocol/signer-set.ts'
import type { Round } from '../../../../src/protocol/statement.ts'
import {
  type SignedVersion,
  validateChain,
  selectPreferredChain,
} from '../../../../src/protocol/members/version-chain.ts'
import {
  parseVersionChain,
  parseNetworkVersion,
  toSignedVersionJson,
} from '../../../../src/protocol/members/version-json.ts'

const { curve } = getSecp256k1()
const KEYS = [1, 2, 3, 4, 5].map((index) => new Uint8Array(32).fill(index))
const SIGNERS = KEYS.map((key) => curve.getAddress(key) ?? assert.fail())
const [A, B, C, D, E] = SIGNERS as [Address, Address, Address, Address, Address]

const SETTINGS: NetworkSettings = {
  network: 'acme-eth',
  pairs: ['ETH-USD'],
  source: 'coinbase',
  intervalMs: 600_000,
  quietPeriodMs: 30_000,
  minimumSigners: 3,
  maximumSigners: 16,
  maxDeviation: 10_000_000n,
  signers: createSignerSet(
    [A, B, C, `${D}@-100`, `${D}@200-`].map((text) => {
      const entry = parseSignerEntry(text)
      return 'address' in entry ? entry : assert.fail(text)
    }),
  ),
}
const BEFORE = createConfiguredVersion(SETTINGS)

function sign(version: NetworkVersion, ...signers: readonly Address[]): SignedVersion {
  const id = getVersionId(version)
  return {
    id,
    version,
    signatures: new Map(signers.map((signer) => [signer, curve.sign(fromHex(id), getKey(signer))])),
  }
}

function getKey(signer: Address): Uint8Array {
  return KEYS[SIGNERS.indexOf(signer)] ?? assert.fail()
}

function next(parent: NetworkVersion, change: Partial<NetworkChange>, firstRound: number): NetworkVersion {
  const at = { number: parent.number + 1, firstRound: firstRound as Round }
  return applyChange(parent, { ...getVersionChange(parent), ...change }, at)
}

const toUnnamedMembers = (...signers: readonly Address[]): NetworkChange['members'] =>
  signers.map((signer) => ({ signer, name: '' }))

const first = sign(next(BEFORE, {}, 1_000), A, B, C)
const second = sign(next(first.version, { members: toUnnamedMembers(A, B, C, E), minimum: 4 }, 1_010), A, B, C)
const third = sign(next(second.version, { members: toUnnamedMembers(A, B, C, D, E) }, 1_020), A, B, C, E)

describe('a network version', () => {
  test('has the digest that other libraries compute', () => {
    const { version, id } = second
    const message = JSON.parse(JSON.stringify(version))
    const typed = {
      domain: getDomain('acme-eth'),
      types: NETWORK_VERSION.types,
      primaryType: 'NetworkVersion',
      message,
    } as const
    assert.equal(hashTypedData(typed), id)
  })

  test('keeps the signers of all earlier rounds', () => {
    const { signers } = getVersionSettings(third.version)
    const entries = signers.entries.map(formatSignerEntry)
    assert.deepEqual(new Set(entries), new Set([A, B, C, `${D}@-100`, `${D}@200-1009`, `${D}@1020-`, `${E}@1010-`]))
    assert.deepEqual({ ...getVersionSettings(first.version), signers: SETTINGS.signers }, SETTINGS)
  })

  test('is parsed from JSON, and rejected unless it has the form that nodes write', () => {
    const { version } = second
    const [member] = version.members
    assert.deepEqual(parseNetworkVersion(JSON.parse(JSON.stringify({ ...version, more: 1 }))), version)
    const invalid: readonly object[] = [
      { minimum: 17 },
      { pairs: ['ETH-USD', 'BTC-USD'] },
      { pairs: 'ETH-USD' },
      { interval: 1_500 },
      { number: 1.5 },
      { members: version.members.toReversed() },
      { members: [{ ...member, name: 'a\u202eb' }] },
      { members: [{ ...member, name: 'a\nb' }] },
      // Unicode reserves this code point for an invisible character.
      { members: [{ ...member, name: 'a\u2065b' }] },
      { members: [{ ...member, name: '\u{3FFFD}'.repeat(21) }] },
      { members: [{ ...member, signer: member?.signer.toUpperCase() }] },
      { members: [member, { ...member, fromRound: 5 }] },
    ]
    for (const change of invalid)
      assert.ok(isErr(parseNetworkVersion({ ...version, ...change })), JSON.stringify(change))
    assert.ok(isErr(parseNetworkVersion(null)))
  })
})

describe('a chain of versions', () => {
  const configured = { kind: 'configured', version: BEFORE } as const
  const pinned = { kind: 'version', id: second.id } as const

  test('is trusted based on the static configuration or on one of its hashes', () => {
    assert.equal(validateChain([first, second, third], configured), undefined)
    assert.equal(validateChain([first, second, third], pinned), undefined)
    // What a pinned version builds on needs no signatures.
    assert.equal(validateChain([sign(first.version), sign(second.version), third], pinned), undefined)
    assert.match(
      validateChain([first, second, sign(third.version, A, B, C, D)], pinned)?.error ?? '',
      /3 of the 4 required signatures/,
    )
    assert.match(validateChain([first], pinned)?.error ?? '', /pinned/)
    assert.match(validateChain([second, third], pinned)?.error ?? '', /first version is missing/)
    assert.match(validateChain([first, third], configured)?.error ?? '', /does not follow/)
  })

  test('cannot change who signed earlier rounds', () => {
    const members = second.version.members.filter(({ signer }) => signer !== C)
    const forged = sign({ ...second.version, members }, A, B, C)
    assert.match(validateChain([first, forged], configured)?.error ?? '', /cannot change/)
  })

  test('begins with a version that the founder and all other members signed', () => {
    const founder = { kind: 'founder', founder: A } as const
    const draft = { ...BEFORE, members: [] }
    const founding = next(draft, { members: toUnnamedMembers(A, B, C) }, 50)
    assert.equal(validateChain([sign(founding, A, B, C)], founder), undefined)
    assert.match(validateChain([sign(founding, A, B)], founder)?.error ?? '', /1 of its 3 members/)
    assert.match(validateChain([sign(founding, A, B, C)], { kind: 'founder', founder: D })?.error ?? '', /founder/)
  })

  test('is preferred when it is longer, or when its last version has a higher number', () => {
    const repeated = sign({ ...second.version, number: 7 }, A, B, C)
    assert.deepEqual(selectPreferredChain([first, second], [first, repeated]), [first, repeated])
    assert.deepEqual(selectPreferredChain([first, repeated], [first, second]), [first, repeated])
    assert.deepEqual(selectPreferredChain([first, repeated], [first, second, third]), [first, second, third])
    // An old version that is offered again.
    assert.deepEqual(selectPreferredChain([first, second], [first]), [first, second])
    const other = sign(next(first.version, { minimum: 2 }, 1_010), A, B, C)
    assert.equal(selectPreferredChain([first, second], [first, other]), undefined)
  })

  test('round-trips through JSON, with its signatures verified', () => {
    const json = JSON.parse(JSON.stringify([first, second].map(toSignedVersionJson)))
    const read = parseVersionChain(curve, json)
    assert.deepEqual(read, [first, second])
    json[1].signatures[0].signature = json[0].signatures[0].signature
    assert.ok(isErr(parseVersionChain(curve, json)))
  })
})
