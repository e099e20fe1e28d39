import assert from 'node:assert/strict'
import { rm, writeFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { X509Certificate, createPrivateKey } from 'node:crypto'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { inspect } from 'node:util'
import { openRemoteSigner } from '../../../../src/core/keys/remote-signer.ts'
import { type SigningErrorCode, SigningError } from '../../../../src/core/keys/typed-data-signer.ts'
import type { DataToSign } from '../../../../src/protocol/eip712.ts'
import type { Clock } from '../../../../src/lib/clock.ts'
import { SecretValue } from '../../../../src/lib/secrets/secret-value.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { fromHex, toHex } from '../../../../src/protocol/hex.ts'
import { toPriceTypedData } from '../../../../src/protocol/typed-data.ts'
import { defer } from '../../../helpers/defer.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { createSelfSignedCertificate } from '../../../helpers/self-signed.ts'
import { alice, bob, digest, statement, testCurve } from '../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { type Web3signerMock, reply, startWeb3signerMock } from '../../../helpers/core/keys/web3signer-mock.ts'

const DATA: DataToSign = { digest: digest(statement()), typedData: () => toPriceTypedData(statement()) }
const EXPECTED = testCurve.sign(fromHex(DATA.digest), alice.privateKey.reveal())

/** Waits take no time, and timeouts never end unless the test runs them. */
class InstantClock implements Clock {
  nowMs = 0
  timeouts: (() => void)[] = []
  now = () => ({ wallMs: this.nowMs, monoMs: this.nowMs })
  after(_delayMs: number, task: () => void): () => void {
    this.timeouts.push(task)
    return () => {
      this.timeouts = this.timeouts.filter((other) => other !== task)
    }
  }
  async sleep(delayMs: number): Promise<void> {
    this.nowMs += delayMs
  }
}

interface Options {
  readonly url?: URL
  readonly address?: Address
  readonly certificateFile?: string
}

async function open(mock: Web3signerMock, { url = new URL(mock.url), address, certificateFile }: Options = {}) {
  const clock = new InstantClock()
  const logger = new RecordingLogger()
  const source = { kind: 'remote-signer', url: new SecretValue(url), address, certificateFile } as const
  const options = { curve: testCurve, retryForMs: 1_000 }
  const signer = await openRemoteSigner({ clock, random: () => 0, logger }, source, options)
  return { signer, clock, logger }
}

interface ExpectedError {
  readonly code: SigningErrorCode
  readonly message?: RegExp
}

const respondUnavailable = (response: ServerResponse): void => void response.writeHead(503).end()

describe('a remote signer', () => {
  it('finds the address of the only key and signs typed data with it', async (t) => {
    const mock = await startWeb3signerMock(t, [alice])
    const { signer } = await open(mock)
    assert.equal(signer.address, alice.address)
    assert.deepEqual(await signer.sign(DATA), EXPECTED)
    assert.deepEqual(
      mock.requests.map(({ method, params }) => [method, params]),
      [
        ['eth_accounts', []],
        ['eth_signTypedData', [alice.address, toPriceTypedData(statement())]],
      ],
    )
  })

  it('requires GP_REMOTESIGNERADDRESS if there are several keys, and does not list accounts when it is set', async (t) => {
    const mock = await startWeb3signerMock(t, [bob, alice])
    const message = new RegExp(`GP_REMOTESIGNERADDRESS .*${bob.address}, ${alice.address}`)
    await assert.rejects(open(mock), { code: 'no-remote-key', message })
    mock.requests.length = 0
    const { signer } = await open(mock, { address: alice.address })
    assert.equal(mock.requests.length, 0)
    assert.deepEqual(await signer.sign(DATA), EXPECTED)
  })

  it('rejects a signer without keys', async (t) => {
    await assert.rejects(open(await startWeb3signerMock(t, [])), { code: 'no-remote-key' })
  })

  const forms: Readonly<Record<string, (signature: Uint8Array) => Uint8Array>> = {
    'without a recovery value': (signature) => signature.subarray(0, 64),
    'with the recovery value 0 or 1': (signature) => withV(signature, (signature[64] ?? 0) - 27),
    'with s in the upper half of the order': withHighS,
    'with s in the upper half of the order, without a recovery value': (signature) =>
      withHighS(signature).subarray(0, 64),
  }
  for (const [form, change] of Object.entries(forms)) {
    it(`normalizes signatures ${form}`, async (t) => {
      const mock = await startWeb3signerMock(t, [alice])
      mock.change = change
      const { signer } = await open(mock)
      assert.equal(toHex(await signer.sign(DATA)), toHex(EXPECTED))
    })
  }

  const wrong: Readonly<
    Record<string, readonly [respond: (response: ServerResponse) => void, expected: ExpectedError]>
  > = {
    'a signature of another key': [
      (response) =>
        reply(response, { id: 1, result: toHex(testCurve.sign(fromHex(DATA.digest), bob.privateKey.reveal())) }),
      { code: 'wrong-signature', message: new RegExp(`${alice.address}.*${bob.address}.* GP_REMOTESIGNERADDRESS`) },
    ],
    'r and s beyond the order': [
      (response) => reply(response, { id: 1, result: `0x${'ff'.repeat(65)}` }),
      { code: 'wrong-signature' },
    ],
    'no signature': [(response) => reply(response, { id: 1, result: '0x1234' }), { code: 'unexpected-shape' }],
    'an error of JSON-RPC': [
      (response) => reply(response, { id: 1, error: { code: -32_000, message: 'No\nkey' } }),
      { code: 'error-answer', message: /^127\.0\.0\.1:\d+ .*"No.*key"$/ },
    ],
    'a host name that is not allowed': [
      (response) => void response.writeHead(403).end('{"message":"Host not authorized."}'),
      { code: 'http-status', message: / 403 "Host not authorized\.": .*--http-host-allowlist/ },
    ],
    'a web page': [(response) => void response.end('<html>'), { code: 'unexpected-shape' }],
    'no end': [
      (response) => void response.end(' '.repeat(200_000)),
      { code: 'unexpected-shape', message: /too large/ },
    ],
    'a redirect': [
      (response) => void response.writeHead(307, { Location: '/' }).end(),
      { code: 'http-status', message: / 307/ },
    ],
  }
  for (const [what, [respond, expected]] of Object.entries(wrong)) {
    it(`reports ${what} until there is a valid signature`, async (t) => {
      const mock = await startWeb3signerMock(t, [alice])
      const { signer, logger } = await open(mock)
      mock.responders.push(respond, respond)
      await assert.rejects(signer.sign(DATA), expected)
      const error: unknown = await signer.sign(DATA).catch((reason: unknown) => reason)
      assert.ok(error instanceof SigningError)
      assert.equal(signer.getFailureReason(), error.message.replace(/".*"/, "(see the node's log)"))
      assert.equal(logger.at('warn').length, 1)
      assert.deepEqual(await signer.sign(DATA), EXPECTED)
      assert.equal(signer.getFailureReason(), undefined)
      assert.equal(logger.at('info').length, 1)
    })
  }

  it('retries failed requests with growing delays for as long as the signature is useful', async (t) => {
    const mock = await startWeb3signerMock(t, [alice])
    const { signer, clock } = await open(mock)
    mock.responders.push(...Array.from({ length: 10 }, () => respondUnavailable))
    assert.deepEqual(await signer.sign(DATA, { retryForMs: 60_000 }), EXPECTED)
    assert.equal(clock.nowMs, 250 + 500 + 1_000 + 7 * 2_000)
    mock.isAway = true
    await assert.rejects(signer.sign(DATA, { retryForMs: 5_000 }), { code: 'unreachable' })
    assert.ok(clock.nowMs <= 15_750 + 5_000)
  })

  it('gives up on a request that takes too long', async (t) => {
    const mock = await startWeb3signerMock(t, [alice])
    const { signer, clock } = await open(mock)
    mock.responders.push(() => clock.timeouts.forEach((end) => end()))
    await assert.rejects(signer.sign(DATA), { code: 'timeout' })
    assert.deepEqual(await signer.sign(DATA), EXPECTED)
    assert.equal(clock.timeouts.length, 0)
  })

  it('sends a request once more if the server closes a reused connection', async (t) => {
    const mock = await startWeb3signerMock(t, [alice])
    const { signer } = await open(mock)
    mock.responders.push((response) => void response.destroy())
    assert.deepEqual(await signer.sign(DATA), EXPECTED)
    assert.equal(mock.requests.filter(({ method }) => method === 'eth_signTypedData').length, 2)
  })

  it('aborts requests when it is stopped', async (t) => {
    const mock = await startWeb3signerMock(t, [alice])
    const { signer, clock, logger } = await open(mock)
    mock.responders.push(() => signer.stop())
    await assert.rejects(signer.sign(DATA, { retryForMs: 60_000 }), { code: 'unreachable' })
    assert.equal(clock.nowMs, 0)
    assert.deepEqual(logger.at('warn'), [])
  })

  it('sends the user and password from the URL, and never reveals them', async (t) => {
    const mock = await startWeb3signerMock(t, [alice])
    const url = new URL(mock.url.replace('//', '//node:hunter%402@'))
    const { signer, logger } = await open(mock, { url })
    const errors: unknown[] = []
    for (const isAway of [false, true]) {
      mock.isAway = isAway
      mock.responders.push(respondUnavailable)
      await signer.sign(DATA).catch((error: unknown) => errors.push(error))
    }
    assert.equal(errors.length, 2)
    assert.ok(!/hunter/.test(inspect([errors, signer, logger.lines], { depth: 9, showHidden: true })))
    const expected = `Basic ${Buffer.from('node:hunter@2').toString('base64')}`
    assert.deepEqual(new Set(mock.requests.map(({ authorization }) => authorization)), new Set([expected]))
  })

  it('presents a TLS client certificate', async (t) => {
    const [server, client] = [createSelfSignedCertificate(), createSelfSignedCertificate()]
    const trusted = getCACertificates('default')
    const tls = { key: server.key, cert: server.certificate, ca: client.certificate, requestCert: true }
    const mock = await startWeb3signerMock(t, [alice], { ...tls, rejectUnauthorized: true })
    await assert.rejects(open(mock), { code: 'unreachable', message: /NODE_EXTRA_CA_CERTS/ })
    setDefaultCACertificates([...trusted, server.certificate])
    defer(t, () => setDefaultCACertificates(trusted))
    // The server may close the connection before its reason arrives.
    await assert.rejects(open(mock), { code: 'unreachable' })
    const certificateFile = join(await temporaryDirectory(t), 'client.pem')
    await writeFile(certificateFile, client.certificate + client.key)
    const { signer } = await open(mock, { certificateFile })
    assert.deepEqual(await signer.sign(DATA), EXPECTED)
  })

  it('uses a renewed client certificate without a restart, and keeps the old one while the file is unusable', async (t) => {
    const [server, first, renewed] = [
      createSelfSignedCertificate(),
      createSelfSignedCertificate(),
      createSelfSignedCertificate(),
    ]
    const trusted = getCACertificates('default')
    setDefaultCACertificates([...trusted, server.certificate])
    defer(t, () => setDefaultCACertificates(trusted))
    const tls = { key: server.key, cert: server.certificate, requestCert: true, rejectUnauthorized: false }
    const mock = await startWeb3signerMock(t, [alice], tls)
    const certificateFile = join(await temporaryDirectory(t), 'client.pem')
    await writeFile(certificateFile, first.certificate + first.key)
    const { signer, logger } = await open(mock, { certificateFile })
    const assertSignsWith = async ({ certificate }: typeof first) => {
      assert.deepEqual(await signer.sign(DATA), EXPECTED)
      assert.equal(mock.requests.at(-1)?.clientFingerprint, new X509Certificate(certificate).fingerprint256)
    }

    await writeFile(certificateFile, renewed.certificate)
    await assertSignsWith(first)
    await assertSignsWith(first)
    await rm(certificateFile)
    await assertSignsWith(first)
    assert.equal(logger.at('warn').length, 2, 'each problem is logged once')
    assert.match(logger.at('warn')[0] ?? '', /previous content is still used: .*no private key/)

    await writeFile(certificateFile, renewed.certificate + renewed.key)
    await assertSignsWith(renewed)
  })

  it("names Web3signer's list of clients if the server rejects the certificate", async (t) => {
    const server = createSelfSignedCertificate()
    const trusted = getCACertificates('default')
    setDefaultCACertificates([...trusted, server.certificate])
    defer(t, () => setDefaultCACertificates(trusted))
    // Node.js sends an alert, as Web3signer does, only to a client without a certificate.
    const tls = { key: server.key, cert: server.certificate, requestCert: true, rejectUnauthorized: true }
    await assert.rejects(open(await startWeb3signerMock(t, [alice], tls)), {
      code: 'unreachable',
      message: /--tls-known-clients-file/,
    })
  })

  it('explains what is wrong with the client certificate file', async (t) => {
    const [client, other] = [createSelfSignedCertificate(), createSelfSignedCertificate()]
    const encrypted = createPrivateKey(client.key).export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase: 'x',
    })
    const corrupt = client.key.replace(/\n\w{8}/, '\n')
    const mock = await startWeb3signerMock(t, [alice])
    const certificateFile = join(await temporaryDirectory(t), 'client.pem')
    for (const [pem, expected] of [
      ['', 'no certificate'],
      [client.key, 'no certificate'],
      [client.certificate, 'no private key'],
      [client.certificate + other.key, 'does not match the first certificate'],
      [other.certificate + client.certificate + client.key, 'does not match the first certificate'],
      [client.certificate + encrypted, 'private key is encrypted'],
      [client.certificate + corrupt, 'private key is corrupt'],
      [client.certificate.replace(/\n\w{8}/, '\n') + client.key, 'certificate is corrupt'],
    ] as const) {
      await writeFile(certificateFile, pem)
      const message = new RegExp(`client\\.pem \\(GP_REMOTESIGNERCERTFILE\\): .*${expected}`)
      await assert.rejects(open(mock, { certificateFile }), { name: 'KeyError', message })
    }
    await writeFile(certificateFile, client.key + client.certificate)
    await open(mock, { certificateFile })
  })
})

function withV(signature: Uint8Array, v: number): Uint8Array {
  return Uint8Array.from([...signature.subarray(0, 64), v])
}

const ORDER = 0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n

/** The other signature with the same r. */
function withHighS(signature: Uint8Array): Uint8Array {
  const s = ORDER - BigInt(toHex(signature.subarray(32, 64)))
  const high = fromHex(`0x${s.toString(16).padStart(64, '0')}`)
  return Uint8Array.from([...signature.subarray(0, 32), ...high, signature[64] === 27 ? 28 : 27])
}
