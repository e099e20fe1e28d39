import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { sign as signWithViem } from 'viem/accounts'
import { fromHex, toHex } from '../../../../src/protocol/hex.ts'
import { type Secp256k1, recoverSigner } from '../../../../src/protocol/signature.ts'
import type { Signature } from '../../../../src/protocol/statement.ts'
import {
  GENERATOR_X,
  LARGEST,
  ORDER,
  toBytes32,
  splitSignature,
  joinSignature,
  createInfinitySignature,
  negateS,
} from './secp256k1-numbers.ts'

interface Vectors {
  readonly keys: readonly { readonly privateKey: string; readonly address: string }[]
  readonly statements: readonly {
    readonly digest: string
    readonly signatures: readonly { readonly signer: string; readonly signature: string }[]
  }[]
}

const vectors = JSON.parse(
  readFileSync(new URL('../../../vectors/price-statements.json', import.meta.url), 'utf8'),
) as Vectors
const keys = vectors.keys.map(({ privateKey, address }) => {
  return { privateKey: fromHex(privateKey), address: address.toLowerCase() }
})

const DIGEST = fromHex('0x8ec250c4e39ada6ad68b1805f1874bdb1eb0f0ec1ea6361010fba97aa4068d71')
const KEY = toBytes32(0xc0ffeen)
/** Well-known addresses, since the keys are 1 and n − 1: the y of one is the −y of the other. */
const EXTREME_KEYS = [
  { name: '1', key: 1n, address: '0x7e5f4552091a69125d5dfcb7b8c2659029395bdf' },
  { name: 'n − 1', key: ORDER - 1n, address: '0x80c0dbf239224071c59dd8970ab9d542e3414ab2' },
]
const IMPOSSIBLE_KEYS = [
  { name: '0', key: 0n },
  { name: 'n', key: ORDER },
  { name: 'n + 1', key: ORDER + 1n },
  { name: '2^256 − 1', key: LARGEST },
]
const EXTREME_DIGESTS = [
  { name: '0', digest: 0n },
  { name: '1', digest: 1n },
  { name: 'n − 1', digest: ORDER - 1n },
  { name: 'n', digest: ORDER },
  { name: 'n + 1', digest: ORDER + 1n },
  { name: '2^256 − 1', digest: LARGEST },
]

/** Tests that every implementation of the curve must pass: vectors of other libraries, and edge cases. */
export function describeSecp256k1(curve: Secp256k1): void {
  describe(`the curve by ${curve.implementation}`, () => {
    describeSigning(curve)
    describeRecovery(curve)
    describeAddresses(curve)
  })
}

function describeSigning(curve: Secp256k1): void {
  it('returns the same bytes as an independent library', () => {
    for (const { digest, signatures } of vectors.statements) {
      for (const { signer, signature } of signatures) {
        const key = keys.find(({ address }) => address === signer.toLowerCase())
        assert.ok(key)
        assert.equal(toHex(curve.sign(fromHex(digest), key.privateKey)), signature)
      }
    }
  })

  for (const { name, digest } of EXTREME_DIGESTS) {
    it(`signs the digest ${name} as specified by RFC 6979, and recovers the signer`, async () => {
      const signature = curve.sign(toBytes32(digest), KEY)
      const expected = await signWithViem({ hash: toHex(toBytes32(digest)), privateKey: toHex(KEY), to: 'hex' })
      assert.equal(toHex(signature), expected)
      assert.deepEqual(recoverFromDigest(curve, toBytes32(digest), signature), { signer: curve.getAddress(KEY) })
    })
  }

  for (const { name, key, address } of EXTREME_KEYS) {
    it(`signs with the key ${name}`, () => {
      assert.deepEqual(recoverFromDigest(curve, DIGEST, curve.sign(DIGEST, toBytes32(key))), { signer: address })
    })
  }

  for (const { name, key } of IMPOSSIBLE_KEYS) {
    it(`throws when signing with the invalid key ${name}`, () => {
      assert.throws(() => curve.sign(DIGEST, toBytes32(key)))
    })
  }

  it('returns a new array of 65 bytes with low s and v 27 or 28 for any digest', () => {
    const seen = new Set<number>()
    for (let digest = 1n; digest <= 20n; digest++) {
      const signature = curve.sign(toBytes32(digest), KEY)
      const { s, v } = splitSignature(signature)
      assert.equal(signature.length, 65)
      assert.equal(signature.buffer.byteLength, 65)
      assert.ok(s <= ORDER / 2n)
      seen.add(v)
    }
    assert.deepEqual(seen, new Set([27, 28]))
  })
}

function describeRecovery(curve: Secp256k1): void {
  const valid = curve.sign(DIGEST, KEY)
  const { r, s, v } = splitSignature(valid)

  it('recovers the signers of an independent library', () => {
    for (const { digest, signatures } of vectors.statements) {
      for (const { signer, signature } of signatures) {
        assert.deepEqual(recoverFromDigest(curve, fromHex(digest), fromHex(signature)), {
          signer: signer.toLowerCase(),
        })
      }
    }
  })

  it('accepts subarrays of larger buffers, and does not modify its input', () => {
    const buffer = Buffer.concat([Buffer.alloc(3, 0xff), DIGEST, KEY, valid, Buffer.alloc(3, 0xff)])
    const before = Buffer.from(buffer)
    const [digest, key, signature] = [buffer.subarray(3, 35), buffer.subarray(35, 67), buffer.subarray(67, 132)]
    assert.equal(curve.recover(digest, signature), curve.getAddress(key))
    assert.deepEqual(curve.sign(digest, key), valid)
    assert.deepEqual(buffer, before)
  })

  const outOfRange = [
    { name: 'r 0', signature: joinSignature({ r: 0n, s, v }) },
    { name: 's 0', signature: joinSignature({ r, s: 0n, v }) },
    { name: 'r n', signature: joinSignature({ r: ORDER, s, v }) },
    { name: 's n', signature: joinSignature({ r, s: ORDER, v }) },
    { name: 'r n + 1, which must not be reduced to 1', signature: joinSignature({ r: ORDER + 1n, s, v }) },
    { name: 'r and s 2^256 − 1', signature: joinSignature({ r: LARGEST, s: LARGEST, v }) },
  ]
  for (const { name, signature } of outOfRange) {
    it(`recovers no signer from ${name}`, () => {
      assert.deepEqual(recoverFromDigest(curve, DIGEST, signature), { error: 'signature-range' })
      assert.equal(curve.recover(DIGEST, signature), undefined)
    })
  }

  it('rejects high s, although a signer could be recovered', () => {
    assert.deepEqual(recoverFromDigest(curve, DIGEST, negateS(valid)), { error: 'high-s' })
    assert.equal(curve.recover(DIGEST, negateS(valid)), curve.getAddress(KEY))
  })

  for (const wrong of [0, 1, 26, 29, 30, 31, 255]) {
    it(`v ${wrong} is refused`, () => {
      assert.deepEqual(recoverFromDigest(curve, DIGEST, joinSignature({ r, s, v: wrong })), { error: 'signature-v' })
      assert.equal(curve.recover(DIGEST, joinSignature({ r, s, v: wrong })), undefined)
    })
  }

  it('rejects an r above the group order, which v 29 or 30 would mean', () => {
    const smallest = [...Array(16).keys()].map((index) => joinSignature({ r: BigInt(index + 1), s, v: 29 }))
    for (const signature of smallest) {
      assert.equal(curve.recover(DIGEST, signature), undefined)
      assert.deepEqual(recoverFromDigest(curve, DIGEST, signature), { error: 'signature-v' })
    }
  })

  it('recovers another signer or none with the other v', () => {
    const result = recoverFromDigest(curve, DIGEST, joinSignature({ r, s, v: 55 - v }))
    assert.notDeepEqual(result, { signer: curve.getAddress(KEY) })
  })

  it('recovers no signer if the public key is the point at infinity', () => {
    for (const k of [1n, 2n, 3n, 0xc0ffeen, ORDER - 2n]) {
      const signature = createInfinitySignature(DIGEST, k)
      assert.deepEqual(recoverFromDigest(curve, DIGEST, signature), { error: 'unrecoverable' }, `nonce ${k}`)
    }
  })

  for (const wrong of [27, 28]) {
    it(`recovers no signer if r is not the x of a point, v ${wrong}`, () => {
      assert.deepEqual(recoverFromDigest(curve, DIGEST, joinSignature({ r: 5n, s, v: wrong })), {
        error: 'unrecoverable',
      })
    })
  }

  it('accepts the smallest and the largest s, also for the digest 0', () => {
    for (const digest of [toBytes32(0n), DIGEST]) {
      for (const end of [1n, ORDER / 2n]) {
        const result = recoverFromDigest(curve, digest, joinSignature({ r: GENERATOR_X, s: end, v: 27 }))
        assert.ok('signer' in result, JSON.stringify(result))
      }
    }
  })

  for (const length of [0, 64, 66]) {
    it(`rejects a signature of ${length} bytes`, () => {
      const signature = new Uint8Array(length)
      signature.set(valid.subarray(0, length))
      assert.deepEqual(recoverFromDigest(curve, DIGEST, signature), { error: 'signature-length' })
    })
  }
}

function describeAddresses(curve: Secp256k1): void {
  it('returns the same addresses as an independent library', () => {
    for (const { privateKey, address } of keys) assert.equal(curve.getAddress(privateKey), address)
    for (const { key, address } of EXTREME_KEYS) assert.equal(curve.getAddress(toBytes32(key)), address)
  })

  for (const { name, key } of IMPOSSIBLE_KEYS) {
    it(`returns no address for ${name}`, () => {
      assert.equal(curve.getAddress(toBytes32(key)), undefined)
    })
  }

  for (const length of [0, 31, 33]) {
    it(`returns no address for a key of ${length} bytes`, () => {
      assert.equal(curve.getAddress(new Uint8Array(length).fill(1)), undefined)
    })
  }
}

function recoverFromDigest(
  curve: Secp256k1,
  digest: Uint8Array,
  signature: Signature,
): ReturnType<typeof recoverSigner> {
  return recoverSigner(curve, { id: toHex(digest), signature })
}
