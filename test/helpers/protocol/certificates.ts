import { execFileSync, spawnSync } from 'node:child_process'
import { type KeyObject, X509Certificate, createHash, generateKeyPairSync } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { temporaryDirectory } from '../temporary-directory.ts'

/** Generates certificates and timestamps with `openssl`, including invalid ones, and reports what `openssl` thinks of them. */

/** Every generated timestamp has this time. By default, certificates are valid for the whole of that year. */
export const STAMP_TIME_MS = Date.UTC(2020, 5, 1)
const GEN_TIME = '20200601000000Z'

export const CA_EXTENSIONS = { basicConstraints: 'critical,CA:TRUE', keyUsage: 'critical,keyCertSign' }
export const SIGNER_EXTENSIONS = { keyUsage: 'critical,digitalSignature', extendedKeyUsage: 'critical,timeStamping' }

export interface CertificateOptions {
  /** For example `/O=Local Trust GmbH/CN=Root`. */
  readonly subject: string
  /** In the syntax of OpenSSL's x509v3_config. Undefined values are left out. */
  readonly extensions: Readonly<Record<string, string | undefined>>
  /** @default a self-signed certificate */
  readonly issuer?: TestCertificate | undefined
  /** @default a new P-256 key */
  readonly key?: KeyObject
  readonly notBefore?: string
  readonly notAfter?: string
  /** Additional arguments for `openssl ca`, which select the signature algorithm. */
  readonly signingOptions?: readonly string[]
}

export interface TestCertificate {
  readonly file: string
  readonly keyFile: string
  readonly key: KeyObject
  readonly der: Uint8Array
}

interface StampOptions {
  /** The certificates to include in the token, in addition to the signer's. */
  readonly chain?: readonly TestCertificate[]
  readonly imprintHash?: keyof typeof HASH_IDS
  /** Additional arguments for `openssl cms -sign`. */
  readonly signingOptions?: readonly string[]
}

const HASH_IDS = { sha1: '2b0e03021a', sha256: '608648016503040201', sha512: '608648016503040203' }

/** The section `local_trust` is a name for use in name constraints. */
const CONFIG = `
[ ca ]
default_ca = test_ca
[ test_ca ]
database = index.txt
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
policy = any_name
[ any_name ]
[ local_trust ]
O = Local Trust GmbH
[ extensions ]
`

export class TestPki {
  readonly #directory: string
  #count = 0

  constructor(directory: string) {
    this.#directory = directory
    this.#write('index.txt', '')
  }

  issue(options: CertificateOptions): TestCertificate {
    const { subject, issuer, notBefore = '20200101000000Z', notAfter = '20210101000000Z' } = options
    const key = options.key ?? generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
    const name = `certificate-${this.#count++}`
    const file = join(this.#directory, `${name}.pem`)
    const keyFile = this.#write(`${name}.key`, key.export({ type: 'pkcs8', format: 'pem' }))
    const extensions = Object.entries(options.extensions).flatMap(([id, value]) => (value ? `${id} = ${value}` : []))
    this.#write('openssl.cnf', CONFIG + extensions.join('\n'))

    this.#openssl(
      'ca -batch -notext -preserveDN -config openssl.cnf',
      [
        ['-in', this.#getRequestFile(keyFile, subject)],
        ['-startdate', notBefore, '-enddate', notAfter, '-out', file],
        issuer === undefined ? ['-selfsign', '-keyfile', keyFile] : ['-cert', issuer.file, '-keyfile', issuer.keyFile],
        extensions.length === 0 ? [] : ['-extensions', 'extensions'],
        options.signingOptions ?? [],
      ].flat(),
    )
    return { file, keyFile, key, der: new Uint8Array(new X509Certificate(readFileSync(file)).raw) }
  }

  /** Returns a TimeStampResp. This uses `openssl cms`, because `openssl ts` refuses unsuitable signers and RSA-PSS. */
  stamp(data: Uint8Array, signer: TestCertificate, options: StampOptions = {}): Uint8Array {
    const { chain = [], imprintHash = 'sha256', signingOptions = [] } = options
    const hashAlgorithm = encodeDer(0x30, encodeDer(0x06, Buffer.from(HASH_IDS[imprintHash], 'hex')))
    const messageImprint = encodeDer(
      0x30,
      hashAlgorithm,
      encodeDer(0x04, createHash(imprintHash).update(data).digest()),
    )
    const version = encodeDer(0x02, Buffer.of(1))
    const policy = encodeDer(0x06, Buffer.of(0x2a, 3, 4))
    const serialNumber = encodeDer(0x02, Buffer.of(7))
    const genTime = encodeDer(0x18, Buffer.from(GEN_TIME))
    this.#write('tst-info.der', encodeDer(0x30, version, policy, messageImprint, serialNumber, genTime))

    const token = this.#openssl(
      'cms -sign -cades -binary -nodetach -nosmimecap -econtent_type id-smime-ct-TSTInfo -in tst-info.der -outform DER',
      [
        ['-signer', signer.file, '-inkey', signer.keyFile],
        chain.length === 0 ? [] : ['-certfile', this.#writeBundle('chain.pem', chain)],
        signingOptions,
      ].flat(),
    )
    const granted = encodeDer(0x30, encodeDer(0x02, Buffer.of(0)))
    return encodeDer(0x30, granted, token)
  }

  /** Returns whether `openssl ts -verify` accepts a timestamp, with certificate policies enabled. */
  isAcceptedByOpenssl(response: Uint8Array, data: Uint8Array, anchors: readonly TestCertificate[]): boolean {
    const options = [
      ['-in', this.#write('response.tsr', response), '-data', this.#write('data', data)],
      ['-CAfile', this.#writeBundle('anchors.pem', anchors), '-partial_chain'],
      ['-attime', String(STAMP_TIME_MS / 1_000), '-policy_check', '-policy', 'anyPolicy'],
    ]
    return spawnSync('openssl', ['ts', '-verify', ...options.flat()]).status === 0
  }

  /** Returns a certificate signing request. It is reused for the same key and subject, which saves a process. */
  #getRequestFile(keyFile: string, subject: string): string {
    const name = createHash('sha256').update(readFileSync(keyFile)).update(subject).digest('hex')
    const file = join(this.#directory, `${name}.csr`)
    if (!existsSync(file)) {
      this.#openssl('req -new -utf8 -config openssl.cnf', ['-key', keyFile, '-subj', subject, '-out', file])
    }
    return file
  }

  #writeBundle(name: string, certificates: readonly TestCertificate[]): string {
    return this.#write(name, Buffer.concat(certificates.map(({ file }) => readFileSync(file))))
  }

  #write(name: string, content: string | Uint8Array): string {
    const file = join(this.#directory, name)
    writeFileSync(file, content)
    return file
  }

  #openssl(command: string, options: readonly string[]): Buffer {
    return execFileSync('openssl', [...command.split(' '), ...options], { cwd: this.#directory, stdio: 'pipe' })
  }
}

export async function createPki(t: TestContext): Promise<TestPki> {
  return new TestPki(await temporaryDirectory(t))
}

/** Encodes an ASN.1 element with up to 65,535 bytes of content. */
export function encodeDer(tag: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const content = Buffer.concat(parts)
  const { length } = content
  const lengthBytes = length < 0x100 ? [length] : [length >> 8, length & 0xff]
  const prefix = length < 0x80 ? [] : [0x80 + lengthBytes.length]
  return new Uint8Array(Buffer.concat([Buffer.of(tag, ...prefix, ...lengthBytes), content]))
}
