import assert from 'node:assert/strict'
import { arch, platform } from 'node:os'
import { describe, it } from 'node:test'
import { getPublicKey, recoverPublicKey, sign } from '@noble/secp256k1'
import { type Libsecp256k1, adaptLibsecp256k1 } from '../../../../src/core/keys/libsecp256k1.ts'
import {
  type LoadedSecp256k1,
  NOBLE_SECP256K1,
  WASM_SECP256K1,
  createLibsecp256k1Candidate,
  describeLoadedSecp256k1,
  hasUnexpectedFallback,
  getSecp256k1,
  selectSecp256k1,
} from '../../../../src/core/keys/load-secp256k1.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import { nobleSecp256k1 } from '../../../../src/protocol/noble-secp256k1.ts'
import { verificationCurve } from '../../../../src/protocol/recover-address.ts'
import { toBytes32, joinSignature } from '../../../helpers/core/keys/secp256k1-numbers.ts'

/** Whether the package contains a binary for this platform. */
const isBuiltForThis = ['linux-x64', 'darwin-arm64', 'win32-x64'].includes(`${platform()}-${arch()}`)

const POINT = Uint8Array.of(4, ...new Uint8Array(64).fill(7))
const REFUSAL = 'Public key could not be recover'

/** A mock with the behaviour of the library that also runs on platforms without a binary. */
const mockLibrary: Libsecp256k1 = {
  ecdsaSign: (digest, key) => signDigest(digest, key),
  ecdsaRecover(signature, recid, digest) {
    try {
      const recovered = Uint8Array.of(recid, ...signature)
      return recoverPublicKey(recovered, digest, { prehash: false, isCompressed: false })
    } catch {
      throw new Error(REFUSAL)
    }
  },
  publicKeyCreate: (key, compressed) => getPublicKey(key, compressed),
}

function signDigest(digest: Uint8Array, key: Uint8Array, entropy?: Uint8Array): ReturnType<Libsecp256k1['ecdsaSign']> {
  const options = { prehash: false, lowS: true, format: 'recovered' } as const
  const bytes = sign(digest, key, entropy === undefined ? options : { ...options, extraEntropy: entropy })
  return { signature: bytes.slice(1), recid: bytes[0] ?? 0 }
}

function createThrower(message: string): () => never {
  return () => {
    throw new Error(message)
  }
}

/** A correct implementation, except that `refuse` handles signatures from which no key can be recovered. */
function recoverOr(refuse: () => Uint8Array): Libsecp256k1['ecdsaRecover'] {
  return (...args) => {
    try {
      return mockLibrary.ecdsaRecover(...args)
    } catch {
      return refuse()
    }
  }
}

/** Selects an implementation as if the native binary were what `loadLibrary` returns. */
function selectWithNative(loadLibrary: () => unknown): Promise<LoadedSecp256k1> {
  const native = createLibsecp256k1Candidate('libsecp256k1', loadLibrary as () => Libsecp256k1)
  return selectSecp256k1([native, WASM_SECP256K1, NOBLE_SECP256K1])
}

describe('getSecp256k1', () => {
  it('returns libsecp256k1 on platforms with a binary', { skip: !isBuiltForThis }, () => {
    const { curve, skipped } = getSecp256k1()
    assert.deepEqual(skipped, [])
    assert.equal(curve.implementation, 'libsecp256k1')
  })
})

describe('selectSecp256k1', () => {
  it('returns WebAssembly and the first line of the error if no binary can be loaded, which needs no warning', async () => {
    const reason = 'No native build was found for platform=plan9'
    const loaded = await selectWithNative(createThrower(`${reason}\n    loaded from: somewhere\n`))
    assert.equal(loaded.curve.implementation, 'libsecp256k1-wasm')
    assert.deepEqual(loaded.skipped, [{ implementation: 'libsecp256k1', code: 'not-loaded', reason }])
    assert.equal(hasUnexpectedFallback(loaded), false)
    assert.ok(describeLoadedSecp256k1(loaded).includes(reason))
  })

  for (const thing of [undefined, null, 'text', {}, { ecdsaSign: 1, ecdsaRecover: 2, publicKeyCreate: 3 }]) {
    it(`returns WebAssembly if the loaded module is ${JSON.stringify(thing)}`, async () => {
      const { curve, skipped } = await selectWithNative(() => thing)
      assert.equal(curve.implementation, 'libsecp256k1-wasm')
      assert.equal(skipped[0]?.code, 'wrong-answers')
      assert.match(skipped[0].reason, /publicKeyCreate/)
    })
  }

  it('returns the first library that passes the self-test, and loads no other', async (t) => {
    const load = t.mock.fn(WASM_SECP256K1.load)
    const native = createLibsecp256k1Candidate('libsecp256k1', () => mockLibrary)
    const { curve, skipped } = await selectSecp256k1([native, { ...WASM_SECP256K1, load }])
    assert.deepEqual(skipped, [])
    assert.equal(curve.implementation, 'libsecp256k1')
    assert.equal(load.mock.callCount(), 0)
  })

  it('throws if even the last resort fails the self-test', async () => {
    const broken = { ...nobleSecp256k1, recover: () => undefined }
    await assert.rejects(
      selectSecp256k1([{ ...NOBLE_SECP256K1, load: async () => broken }]),
      /@noble\/secp256k1.*wrong signer/,
    )
  })
})

describe('selectSecp256k1 falls back with a warning if the library', () => {
  const brokenLibraries: readonly {
    readonly name: string
    readonly overrides: Partial<Libsecp256k1>
    readonly reason: RegExp
  }[] = [
    { name: 'derives another key', overrides: { publicKeyCreate: () => POINT }, reason: /wrong address/ },
    {
      name: 'creates valid signatures, but not with the nonce of RFC 6979',
      overrides: { ecdsaSign: (digest, key) => signDigest(digest, key, new Uint8Array(32).fill(7)) },
      reason: /created the wrong signature/,
    },
    {
      name: 'always returns the recovery id 0',
      overrides: { ecdsaSign: (digest, key) => ({ ...signDigest(digest, key), recid: 0 }) },
      reason: /created the wrong signature/,
    },
    { name: 'recovers another key', overrides: { ecdsaRecover: () => POINT }, reason: /wrong signer/ },
    {
      name: 'ignores the recovery id',
      overrides: { ecdsaRecover: (signature, _, digest) => mockLibrary.ecdsaRecover(signature, 0, digest, false) },
      reason: /wrong signer/,
    },
    { name: 'recovers nothing', overrides: { ecdsaRecover: createThrower(REFUSAL) }, reason: /wrong signer/ },
    {
      name: 'recovers a key from an unrecoverable signature',
      overrides: { ecdsaRecover: recoverOr(() => POINT) },
      reason: /from an invalid signature/,
    },
    {
      name: 'throws an unknown error message',
      overrides: { ecdsaRecover: recoverOr(createThrower('Signature of nobody\n')) },
      reason: /^Signature of nobody$/,
    },
  ]
  for (const { name, overrides, reason } of brokenLibraries) {
    it(name, async () => {
      const loaded = await selectWithNative(() => ({ ...mockLibrary, ...overrides }))
      assert.equal(loaded.curve.implementation, 'libsecp256k1-wasm')
      assert.equal(loaded.skipped[0]?.code, 'wrong-answers')
      assert.match(loaded.skipped[0].reason, reason)
      assert.equal(hasUnexpectedFallback(loaded), true)
    })
  }
})

describe('adaptLibsecp256k1', () => {
  const digest = toBytes32(1n)
  const key = toBytes32(2n)

  for (const recid of [2, 3]) {
    it(`rejects a signature with recovery id ${recid}, which v cannot represent`, () => {
      const library = { ...mockLibrary, ecdsaSign: () => ({ ...signDigest(digest, key), recid }) }
      assert.throws(() => adaptLibsecp256k1('mock', library).sign(digest, key), RangeError)
    })
  }

  it('throws an internal error of the library instead of reporting an unrecoverable signature', () => {
    const failing = createThrower('out of memory')
    const curve = adaptLibsecp256k1('mock', { ...mockLibrary, ecdsaRecover: failing, publicKeyCreate: failing })
    assert.throws(() => curve.recover(digest, joinSignature({ r: 1n, s: 1n, v: 27 })), /out of memory/)
    assert.throws(() => curve.getAddress(key), /out of memory/)
  })

  it('reduces the digest modulo the group order before it calls the library', () => {
    const seen: Uint8Array[] = []
    const ecdsaSign: Libsecp256k1['ecdsaSign'] = (signedDigest) => {
      seen.push(signedDigest)
      return signDigest(signedDigest, key)
    }
    const curve = adaptLibsecp256k1('mock', { ...mockLibrary, ecdsaSign })
    curve.sign(new Uint8Array(32).fill(0xff), key)
    curve.sign(digest, key)
    assert.deepEqual(seen, [fromHex('0x000000000000000000000000000000014551231950b75fc4402da1732fc9bebe'), digest])
  })
})

describe('verificationCurve', () => {
  it('uses the loaded implementation', (t) => {
    const { curve } = getSecp256k1()
    const [digest, privateKey] = [toBytes32(20_270_105n), toBytes32(7n)]
    const recover = t.mock.method(curve, 'recover')
    assert.equal(verificationCurve.recover(digest, curve.sign(digest, privateKey)), curve.getAddress(privateKey))
    assert.equal(recover.mock.callCount(), 1)
  })
})
