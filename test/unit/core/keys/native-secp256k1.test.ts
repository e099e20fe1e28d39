import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { arch, platform } from 'node:os'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import { getPublicKey, recoverPublicKey, sign } from '@noble/secp256k1'
import {
  type Libsecp256k1,
  type Secp256k1Fallback,
  createNativeSecp256k1,
  loadSecp256k1,
} from '../../../../src/core/keys/native-secp256k1.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import { nobleSecp256k1 } from '../../../../src/protocol/noble-secp256k1.ts'
import { toBytes32, joinSignature } from '../../../helpers/core/keys/secp256k1-numbers.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const run = promisify(execFile)

const LOADER = new URL('../../../../src/core/keys/native-secp256k1.ts', import.meta.url).href

interface Loaded {
  readonly implementation: string
  readonly fallback?: Secp256k1Fallback
}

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

describe('loadSecp256k1', () => {
  it('returns libsecp256k1 on platforms with a binary', { skip: !isBuiltForThis }, () => {
    const { curve, fallback } = loadSecp256k1()
    assert.equal(fallback, undefined)
    assert.equal(curve.implementation, 'libsecp256k1')
  })

  it('returns @noble/secp256k1, not the JavaScript fallback of the package, if the binary is missing', async (t) => {
    const program = `
      import { loadSecp256k1 } from ${JSON.stringify(LOADER)}
      const { curve, fallback } = loadSecp256k1()
      console.log(JSON.stringify({ implementation: curve.implementation, fallback }))`
    const { stdout } = await run(process.execPath, ['--input-type=module', '--eval', program], {
      env: { ...process.env, SECP256K1_PREBUILD: await temporaryDirectory(t) },
    })
    const { implementation, fallback } = JSON.parse(stdout) as Loaded
    assert.equal(implementation, '@noble/secp256k1')
    assert.equal(fallback?.code, 'not-loaded')
    assert.match(fallback.reason, /^No native build [^\n]+$/)
  })

  it('returns @noble/secp256k1 and the first line of the error if no binary can be loaded', () => {
    const reason = 'No native build was found for platform=plan9'
    const load = createThrower(`${reason}\n    loaded from: somewhere\n`)
    assert.deepEqual(loadSecp256k1({ load }), {
      curve: nobleSecp256k1,
      fallback: { code: 'not-loaded', reason },
    })
  })

  for (const thing of [undefined, null, 'text', {}, { ecdsaSign: 1, ecdsaRecover: 2, publicKeyCreate: 3 }]) {
    it(`returns @noble/secp256k1 if the loaded module is ${JSON.stringify(thing)}`, () => {
      const { curve, fallback } = loadSecp256k1({ load: () => thing })
      assert.equal(curve, nobleSecp256k1)
      assert.equal(fallback?.code, 'wrong-answers')
      assert.match(fallback.reason, /publicKeyCreate/)
    })
  }

  it('returns the loaded library if it passes the self-test', () => {
    const { curve, fallback } = loadSecp256k1({ load: () => mockLibrary })
    assert.equal(fallback, undefined)
    assert.equal(curve.implementation, 'libsecp256k1')
  })
})

describe('loadSecp256k1 returns @noble/secp256k1 if the library', () => {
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
    it(name, () => {
      const { curve, fallback } = loadSecp256k1({ load: () => ({ ...mockLibrary, ...overrides }) })
      assert.equal(curve, nobleSecp256k1)
      assert.equal(fallback?.code, 'wrong-answers')
      assert.match(fallback.reason, reason)
    })
  }
})

describe('createNativeSecp256k1', () => {
  const digest = toBytes32(1n)
  const key = toBytes32(2n)

  for (const recid of [2, 3]) {
    it(`rejects a signature with recovery id ${recid}, which v cannot represent`, () => {
      const library = { ...mockLibrary, ecdsaSign: () => ({ ...signDigest(digest, key), recid }) }
      assert.throws(() => createNativeSecp256k1(library).sign(digest, key), RangeError)
    })
  }

  it('throws an internal error of the library instead of reporting an unrecoverable signature', () => {
    const failing = createThrower('out of memory')
    const curve = createNativeSecp256k1({ ...mockLibrary, ecdsaRecover: failing, publicKeyCreate: failing })
    assert.throws(() => curve.recover(digest, joinSignature({ r: 1n, s: 1n, v: 27 })), /out of memory/)
    assert.throws(() => curve.getAddress(key), /out of memory/)
  })

  it('reduces the digest modulo the group order before it calls the library', () => {
    const seen: Uint8Array[] = []
    const ecdsaSign: Libsecp256k1['ecdsaSign'] = (signedDigest) => {
      seen.push(signedDigest)
      return signDigest(signedDigest, key)
    }
    const curve = createNativeSecp256k1({ ...mockLibrary, ecdsaSign })
    curve.sign(new Uint8Array(32).fill(0xff), key)
    curve.sign(digest, key)
    assert.deepEqual(seen, [fromHex('0x000000000000000000000000000000014551231950b75fc4402da1732fc9bebe'), digest])
  })
})
