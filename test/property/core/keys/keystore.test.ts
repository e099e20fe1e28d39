import assert from 'node:assert/strict'
import { createCipheriv, scryptSync } from 'node:crypto'
import { describe, it } from 'node:test'
import { privFromLegacyKeystore, privToLegacyKeystore } from 'micro-eth-signer/keystore.js'
import { KeyError } from '../../../../src/core/keys/key-error.ts'
import { type PrivateKey, decryptKeystore } from '../../../../src/core/keys/keystore.ts'
import { SecretValue } from '../../../../src/lib/secrets/secret-value.ts'
import { keccak256 } from '../../../../src/protocol/keccak.ts'
import { nobleSecp256k1 } from '../../../../src/protocol/noble-secp256k1.ts'
import { getCpuTimeMs } from '../../../helpers/cpu-time.ts'
import * as fc from '../../../helpers/fast-check.ts'

/** Much weaker than a secure setting, so that a hundred keystores are fast. */
const WEAK_PARAMETERS = { n: 2, r: 1, p: 1 }
/** Maximum time for a rejection without key derivation, in milliseconds; the slowest derivation takes ten seconds. */
const TIME_LIMIT_MS = 1_000

const key = fc
  .uint8Array({ minLength: 32, maxLength: 32 })
  .filter((bytes) => nobleSecp256k1.getAddress(bytes) !== undefined)
const password = fc.string({ unit: 'grapheme', minLength: 1, maxLength: 60 })

function open(keystore: unknown, secret: string): Promise<PrivateKey> {
  const text = typeof keystore === 'string' ? keystore : JSON.stringify(keystore)
  return decryptKeystore(text, new SecretValue(secret), 'key.json')
}

/** The error of a failed attempt, which must have the expected class and contain no secrets. */
async function expectKeyError(keystore: unknown, secret: string): Promise<KeyError> {
  const error: unknown = await open(keystore, secret).then(
    () => undefined,
    (reason: unknown) => reason,
  )
  assert.ok(error instanceof KeyError, String(error))
  return error
}

/** Hexadecimal bytes with the lowest bit of one byte flipped. */
function flipBit(hex: string, at: number): string {
  const bytes = Buffer.from(hex, 'hex')
  const position = at % bytes.length
  bytes.writeUInt8(bytes.readUInt8(position) ^ 1, position)
  return bytes.toString('hex')
}

describe('keystores', () => {
  it('return the stored key with the correct password, for any password', async () => {
    await fc.assert(
      fc.property(key, password, async (bytes, secret) => {
        const opened = await open(await privToLegacyKeystore(bytes.slice(), secret, WEAK_PARAMETERS), secret)
        assert.deepEqual(Buffer.from(opened.privateKey.reveal()), Buffer.from(bytes))
        assert.equal(opened.address, nobleSecp256k1.getAddress(bytes))
      }),
      { numRuns: 25 },
    )
  })

  it('reject a wrong password, without a password in the error', async () => {
    await fc.assert(
      fc.property(key, password, fc.stringMatching(/^[A-Z]{20}$/), async (bytes, secret, other) => {
        const error = await expectKeyError(await privToLegacyKeystore(bytes.slice(), secret, WEAK_PARAMETERS), other)
        assert.equal(error.code, 'wrong-password')
        assert.ok(!error.message.includes(other))
      }),
      { numRuns: 25 },
    )
  })

  it('reject a modified ciphertext, salt or checksum', async () => {
    const sealed = await privToLegacyKeystore(new Uint8Array(32).fill(7), 'right', WEAK_PARAMETERS)
    const { crypto } = sealed
    await fc.assert(
      fc.property(fc.constantFrom('ciphertext', 'mac', 'salt'), fc.nat({ max: 31 }), async (part, at) => {
        const kdfparams = { ...crypto.kdfparams, salt: flipBit(crypto.kdfparams.salt, at) }
        const modified = part === 'salt' ? { ...crypto, kdfparams } : { ...crypto, [part]: flipBit(crypto[part], at) }
        assert.equal((await expectKeyError({ ...sealed, crypto: modified }, 'right')).code, 'wrong-password')
      }),
      { numRuns: 25 },
    )
    assert.ok(await privFromLegacyKeystore(sealed, 'right'))
  })

  it('reject any other JSON with the expected error class', async () => {
    const crypto = fc.record(
      {
        kdf: fc.oneof(fc.constantFrom('scrypt', 'pbkdf2'), fc.jsonValue()),
        kdfparams: fc.jsonValue(),
        cipher: fc.oneof(fc.constant('aes-128-ctr'), fc.jsonValue()),
        cipherparams: fc.jsonValue(),
        ciphertext: fc.jsonValue(),
        mac: fc.jsonValue(),
      },
      { requiredKeys: [] },
    )
    const nearlyValid = fc.record({
      version: fc.constant(3),
      crypto: fc.oneof(crypto, fc.jsonValue()),
      address: fc.jsonValue(),
    })
    await fc.assert(
      fc.property(fc.oneof(nearlyValid, fc.jsonValue(), fc.string()), async (keystore) => {
        const { code } = await expectKeyError(keystore, 'right')
        assert.ok(code === 'not-a-keystore' || code === 'damaged', code)
      }),
      { numRuns: 200 },
    )
  })

  it('open with cost parameters that are within our limits, but above those of micro-eth-signer', async () => {
    const bytes = Buffer.alloc(32, 7)
    const [salt, iv] = [Buffer.alloc(32, 1), Buffer.alloc(16, 2)]
    const [n, r, p] = [2, 64, 64]
    const derived = scryptSync('right', salt, 32, { N: n, r, p })
    const ciphertext = createCipheriv('aes-128-ctr', derived.subarray(0, 16), iv).update(bytes)
    const crypto = {
      cipher: 'aes-128-ctr',
      cipherparams: { iv: iv.toString('hex') },
      ciphertext: ciphertext.toString('hex'),
      kdf: 'scrypt',
      kdfparams: { n, r, p, dklen: 32, salt: salt.toString('hex') },
      mac: Buffer.from(keccak256(Buffer.concat([derived.subarray(16), ciphertext]))).toString('hex'),
    }
    const opened = await open({ version: 3, crypto }, 'right')
    assert.deepEqual(Buffer.from(opened.privateKey.reveal()), bytes)
  })

  it('reject excessive memory or time parameters before key derivation', async () => {
    const sealed = await privToLegacyKeystore(new Uint8Array(32).fill(7), 'right', WEAK_PARAMETERS)
    const { crypto } = sealed
    const large = fc.integer({ min: 21, max: 52 }).map((exponent) => 2 ** exponent)
    const excessive = fc.oneof(
      large.map((n) => ({ n })),
      large.map((r) => ({ r })),
      large.map((p) => ({ p })),
      large.map((dklen) => ({ dklen })),
      fc.constant({ n: 2 ** 20, r: 8, p: 1 }),
      fc.constant({ n: 2 ** 18, r: 8, p: 8.5 }),
    )
    await fc.assert(
      fc.property(excessive, async (cost) => {
        const kdfparams = { ...crypto.kdfparams, ...cost }
        const startMs = getCpuTimeMs()
        const { code } = await expectKeyError({ ...sealed, crypto: { ...crypto, kdfparams } }, 'right')
        assert.equal(code, 'damaged')
        assert.ok(getCpuTimeMs() - startMs < TIME_LIMIT_MS)
      }),
      { numRuns: 100 },
    )
  })
})
