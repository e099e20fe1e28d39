import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WASM_SECP256K1, getSecp256k1 } from '../../../../src/core/keys/load-secp256k1.ts'
import { isErr } from '../../../../src/lib/result.ts'
import { toHex } from '../../../../src/protocol/hex.ts'
import { nobleSecp256k1 } from '../../../../src/protocol/noble-secp256k1.ts'
import { type Secp256k1, recoverSigner } from '../../../../src/protocol/signature.ts'
import type { Signature } from '../../../../src/protocol/statement.ts'
import * as fc from '../../../helpers/fast-check.ts'
import {
  FIELD,
  LARGEST,
  ORDER,
  toBytes32,
  splitSignature,
  joinSignature,
  negateS,
} from '../../../helpers/core/keys/secp256k1-numbers.ts'

/** Without a native binary, both of these are WebAssembly. */
const fastCurves = [getSecp256k1().curve, await WASM_SECP256K1.load()]

const number = fc.oneof(
  { weight: 3, arbitrary: fc.bigInt({ min: 0n, max: LARGEST }) },
  { weight: 1, arbitrary: fc.bigInt({ min: 0n, max: 20n }) },
  {
    weight: 1,
    arbitrary: fc.constantFrom(
      ORDER / 2n,
      ORDER / 2n + 1n,
      ORDER - 1n,
      ORDER,
      ORDER + 1n,
      FIELD - ORDER,
      FIELD,
      LARGEST,
    ),
  },
)
const lowNumber = number.map((value) => value % (ORDER / 2n))
const key = fc.bigInt({ min: 1n, max: ORDER - 1n })

type Modification = (signature: Signature) => Signature
const changeParts = (change: Partial<ReturnType<typeof splitSignature>>): Modification => {
  return (signature) => joinSignature({ ...splitSignature(signature), ...change })
}
const modification: fc.Arbitrary<Modification> = fc.oneof(
  fc.constant<Modification>((signature) => signature),
  fc.constant<Modification>(negateS),
  fc.nat({ max: 65 * 8 - 1 }).map(
    (bit): Modification =>
      (signature) =>
        flip(signature, bit),
  ),
  number.map((r) => changeParts({ r })),
  number.map((s) => changeParts({ s })),
  lowNumber.map((s) => changeParts({ s })),
  fc.constantFrom(27, 28, 29, 30).map((v) => changeParts({ v })),
  fc.nat({ max: 255 }).map((v) => changeParts({ v })),
  fc.record({ r: fc.bigInt({ min: 1n, max: 2n ** 128n }), v: fc.constantFrom(29, 30) }).map(changeParts),
  fc.constantFrom(0, 1, 64, 66, 130).map(
    (length): Modification =>
      (signature) =>
        resize(signature, length),
  ),
)

function flip(signature: Signature, bit: number): Signature {
  return signature.map((byte, index) => (index === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte))
}

function resize(signature: Signature, length: number): Signature {
  const bytes = new Uint8Array(length)
  bytes.set(signature.subarray(0, length))
  return bytes
}

/** The results of recovery with all validity checks and of the bare curve operation, which must agree without them. */
function recoverBothWays(curve: Secp256k1, digest: Uint8Array, signature: Signature) {
  const checked = recoverSigner(curve, { id: toHex(digest), signature })
  return { checked, bare: curve.recover(digest, signature) }
}

describe('both builds of libsecp256k1 and @noble/secp256k1', () => {
  it('return the same result for modified signatures', async () => {
    const seen = new Set<string>()
    await fc.assert(
      fc.property(number, key, modification, (digest, privateKey, modify) => {
        const signature = modify(nobleSecp256k1.sign(toBytes32(digest), toBytes32(privateKey)))
        const results = recoverBothWays(nobleSecp256k1, toBytes32(digest), signature)
        for (const curve of fastCurves) {
          assert.deepEqual(recoverBothWays(curve, toBytes32(digest), signature), results, curve.implementation)
        }
        seen.add(isErr(results.checked) ? results.checked.error : 'signer')
      }),
      { numRuns: 100 },
    )
    const kinds = ['signer', 'signature-length', 'signature-v', 'signature-range', 'high-s', 'unrecoverable']
    assert.deepEqual(seen, new Set(kinds))
  })

  it('create identical signatures and addresses', async () => {
    await fc.assert(
      fc.property(number, number, (digest, privateKey) => {
        const address = nobleSecp256k1.getAddress(toBytes32(privateKey))
        for (const curve of fastCurves) assert.equal(curve.getAddress(toBytes32(privateKey)), address)
        if (address === undefined) return
        const signature = nobleSecp256k1.sign(toBytes32(digest), toBytes32(privateKey))
        for (const curve of fastCurves)
          assert.deepEqual(curve.sign(toBytes32(digest), toBytes32(privateKey)), signature)
      }),
      { numRuns: 30 },
    )
  })
})
