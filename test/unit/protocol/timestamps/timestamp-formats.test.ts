import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'
import { type TestContext, describe, it } from 'node:test'
import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { encodeUtf8 } from '../../../../src/lib/text.ts'
import { type Asn1Element, parseElement, readChildren } from '../../../../src/protocol/timestamps/asn1.ts'
import { isUnsupportedAlgorithmError } from '../../../../src/protocol/timestamps/timestamp-error.ts'
import { verifyTimestampResponse } from '../../../../src/protocol/timestamps/timestamp.ts'
import { isCorruptTimestamp } from '../../../../src/protocol/timestamps/verify-timestamps.ts'
import {
  CA_EXTENSIONS,
  type CertificateOptions,
  SIGNER_EXTENSIONS,
  STAMP_TIME_MS,
  createPki,
  encodeDer,
} from '../../../helpers/protocol/certificates.ts'
import { WITHOUT_OPENSSL } from '../../../helpers/protocol/timestamp-authority.ts'
import { skipUnless } from '../../../helpers/required-tools.ts'

const DATA = encodeUtf8('the record of a day')
const EXPECTED = { timeMs: STAMP_TIME_MS, authority: 'Local Trust GmbH' }
const RSA = { key: generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey }
const SIGNER = { subject: '/O=Local Trust GmbH/CN=Stamps', extensions: SIGNER_EXTENSIONS }
const PSS = ['-keyopt', 'rsa_padding_mode:pss']

const NEEDS_SHA1 = { skip: skipUnless(canSignWithSha1(), "this system's OpenSSL refuses to sign with SHA-1") }

/** The default policy of Fedora and RHEL forbids it. */
function canSignWithSha1(): boolean {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'gossip-price-sha1-'))
  const keyFile = join(directory.path, 'key.pem')
  writeFileSync(keyFile, RSA.key.export({ type: 'pkcs8', format: 'pem' }))
  return spawnSync('openssl', ['dgst', '-sha1', '-sign', keyFile], { input: DATA }).status === 0
}

async function createAuthority(
  t: TestContext,
  signerOptions: Partial<CertificateOptions> = {},
  rootOptions: Partial<CertificateOptions> = {},
) {
  const pki = await createPki(t)
  const root = pki.issue({ subject: '/CN=Root', extensions: CA_EXTENSIONS, ...rootOptions })
  const signer = pki.issue({ ...SIGNER, issuer: root, ...signerOptions })
  const stamp = (options?: Parameters<typeof pki.stamp>[2]) => pki.stamp(DATA, signer, options)
  const verify = (response: Uint8Array) =>
    verifyTimestampResponse(response, DATA, { subtle: crypto.subtle, roots: [root.der] })
  return { pki, root, signer, stamp, verify }
}

/** Replaces the content of a response's `certificates` field, which the signature doesn't cover. */
function replaceCertificates(response: Uint8Array, certificates: readonly Uint8Array[]): Uint8Array {
  function replace(element: Asn1Element, [position, ...path]: readonly number[]): Uint8Array {
    if (position === undefined) return encodeDer(element.tag, ...certificates)
    const children = readChildren(element).map((child, index) =>
      index === position ? replace(child, path) : child.encoded,
    )
    return encodeDer(element.tag, ...children)
  }
  // The positions of timeStampToken, its content, the SignedData and its certificates.
  return replace(parseElement(response), [1, 1, 0, 3])
}

async function assertUnsupported(result: Promise<unknown>, algorithm: string): Promise<void> {
  await assert.rejects(result, (error) => {
    assert.ok(isUnsupportedAlgorithmError(error), String(error))
    assert.equal(error.message, `it uses an unsupported algorithm: ${algorithm}`)
    assert.equal(isCorruptTimestamp(error), false)
    return true
  })
}

describe('the supported timestamp formats', { skip: WITHOUT_OPENSSL }, () => {
  it('include RSA-PSS signatures with each hash and any salt length', async (t) => {
    const { stamp, verify } = await createAuthority(t, RSA)
    for (const hash of ['sha256', 'sha384', 'sha512']) {
      for (const saltLength of ['digest', '20', 'max']) {
        const response = stamp({ signingOptions: ['-md', hash, ...PSS, '-keyopt', `rsa_pss_saltlen:${saltLength}`] })
        assert.deepEqual(await verify(response), EXPECTED)
        const forged = response.with(response.length - 1, (response.at(-1) ?? 0) ^ 1)
        await assert.rejects(verify(forged), /its signature is not valid/)
      }
    }
  })

  it('include certificates that are signed with RSA-PSS, and keys that are restricted to it', async (t) => {
    const { privateKey: key } = generateKeyPairSync('rsa-pss', { modulusLength: 2048 })
    const { stamp, verify } = await createAuthority(
      t,
      { key, signingOptions: ['-sigopt', 'rsa_padding_mode:pss'] },
      RSA,
    )
    assert.deepEqual(await verify(stamp({ signingOptions: PSS })), EXPECTED)
  })

  it('include attribute certificates, which are skipped', async (t) => {
    const { stamp, verify, signer } = await createAuthority(t)
    const attributeCertificates = [0xa1, 0xa2].map((tag) =>
      encodeDer(tag, encodeDer(0x30, encodeDer(0x02, Buffer.of(1)))),
    )
    assert.deepEqual(await verify(replaceCertificates(stamp(), [...attributeCertificates, signer.der])), EXPECTED)
  })

  it('include BER with indefinite lengths', async (t) => {
    const { stamp, verify } = await createAuthority(t)
    const response = stamp({ signingOptions: ['-stream'] })
    assert.ok(Buffer.from(response).includes(Buffer.of(0x24, 0x80)), 'it has a chunked octet string')
    assert.deepEqual(await verify(response), EXPECTED)
    await assert.rejects(verify(Buffer.from('3080'.repeat(50_000), 'hex')), /it is corrupt/)
  })

  it('include a root that has signed itself with SHA-1, because that signature is not used', NEEDS_SHA1, async (t) => {
    const { stamp, verify, root } = await createAuthority(t, {}, { signingOptions: ['-md', 'sha1'] })
    assert.deepEqual(await verify(stamp({ chain: [root], imprintHash: 'sha512' })), EXPECTED)
  })

  it("exclude another certificate for the signer's key", async (t) => {
    const { pki, root, signer, stamp, verify } = await createAuthority(t)
    const substitute = pki.issue({ ...SIGNER, subject: '/O=Another Company', issuer: root, key: signer.key })
    await assert.rejects(verify(replaceCertificates(stamp(), [substitute.der])), /doesn't include its authority's/)
  })
})

describe('an unsupported algorithm', { skip: WITHOUT_OPENSSL }, () => {
  it('is identified when the timestamp uses it', NEEDS_SHA1, async (t) => {
    const { stamp, verify } = await createAuthority(t, RSA)
    await assertUnsupported(verify(stamp({ imprintHash: 'sha1' })), 'SHA-1')
    await assertUnsupported(verify(stamp({ signingOptions: ['-md', 'sha1'] })), 'SHA-1')
    await assertUnsupported(verify(stamp({ signingOptions: ['-md', 'sha512-256'] })), 'OID 2.16.840.1.101.3.4.2.6')
    const mixedHashes = [...PSS, '-keyopt', 'rsa_mgf1_md:sha512']
    await assertUnsupported(verify(stamp({ signingOptions: mixedHashes })), 'RSA-PSS with SHA-256 and a SHA-512 mask')
  })

  it('is identified when a certificate uses it', NEEDS_SHA1, async (t) => {
    const cases = [
      ['RSA with SHA-1', { signingOptions: ['-md', 'sha1'] }, RSA],
      ['Ed25519', {}, { key: generateKeyPairSync('ed25519').privateKey }],
      ['brainpoolP256r1', { key: generateKeyPairSync('ec', { namedCurve: 'brainpoolP256r1' }).privateKey }, {}],
    ] as const
    for (const [algorithm, signerOptions, rootOptions] of cases) {
      const { stamp, verify } = await createAuthority(t, signerOptions, rootOptions)
      await assertUnsupported(verify(stamp()), algorithm)
    }
  })
})
