import assert from 'node:assert/strict'
import type { KeyObject } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { encodeUtf8 } from '../../../../src/lib/text.ts'
import { verifyTimestampResponse } from '../../../../src/protocol/timestamps/timestamp.ts'
import {
  CA_EXTENSIONS,
  type CertificateOptions,
  SIGNER_EXTENSIONS,
  STAMP_TIME_MS,
  type TestCertificate,
  TestPki,
} from '../../../helpers/protocol/certificates.ts'
import { WITHOUT_OPENSSL } from '../../../helpers/protocol/timestamp-authority.ts'

const { subtle } = globalThis.crypto
const DATA = encodeUtf8('the record of a day')

/** How a certificate differs from a normal one. Every key other than the first three is an extension. */
interface Changes {
  readonly subject?: string
  readonly notBefore?: string
  readonly notAfter?: string
  readonly [extension: string]: string | undefined
}

interface ChainCase {
  readonly root?: Changes
  /** The intermediate CAs, from the top down. @default one normal CA */
  readonly cas?: readonly Changes[]
  readonly signer?: Changes
  /** The position of the trust anchor in the chain. @default 0, the root */
  readonly anchor?: number
  /** @default the chain is valid */
  readonly error?: RegExp
}

const formatSubject = (commonName: string): string => `/O=Local Trust GmbH/CN=${commonName}`
const limitPath = (length: number): Changes => ({ basicConstraints: `critical,CA:TRUE,pathlen:${length}` })
const NOT_A_CA = { basicConstraints: 'critical,CA:FALSE' }
const EXPIRED = { notAfter: '20200531000000Z' }
const UNKNOWN_CRITICAL = { '1.2.3.4': 'critical,ASN1:NULL' }
const REQUIRES_POLICY = { policyConstraints: 'critical,requireExplicitPolicy:0', certificatePolicies: '1.2.3.1' }
const MAPS_POLICY = { certificatePolicies: '1.2.3.1', policyMappings: '1.2.3.1:1.2.3.2' }

const CASES: Record<string, ChainCase> = {
  'an ordinary chain': {},
  'an intermediate as the anchor': { anchor: 1 },
  "the signer's certificate as the anchor": { anchor: 2 },
  'an invalid certificate above the anchor': { root: { ...NOT_A_CA, ...EXPIRED }, anchor: 1 },

  // 30 03 01 01 00 is a sequence with the boolean FALSE. OpenSSL's CA:FALSE writes an empty sequence instead.
  'an explicit CA:FALSE': { cas: [{ basicConstraints: 'critical,DER:3003010100' }], error: /basicConstraints/ },
  'an implicit CA:FALSE': { cas: [NOT_A_CA], error: /"CA 1" is not a certificate authority/ },
  'an anchor with CA:FALSE': { root: NOT_A_CA, error: /basicConstraints/ },
  'an intermediate without basicConstraints': { cas: [{ basicConstraints: undefined }], error: /basicConstraints/ },
  'a root with keyUsage but no basicConstraints': { root: { basicConstraints: undefined } },
  'non-critical basicConstraints': { cas: [{ basicConstraints: 'CA:TRUE' }] },

  'an intermediate without keyCertSign': { cas: [{ keyUsage: 'critical,cRLSign' }], error: /keyUsage/ },
  'an anchor without keyCertSign': { root: { keyUsage: 'digitalSignature' }, error: /keyUsage/ },
  'an intermediate without keyUsage': { cas: [{ keyUsage: undefined }] },

  'a pathlen that is just met': { root: limitPath(2), cas: [limitPath(1), limitPath(0)] },
  "a violation of an intermediate's pathlen": { cas: [limitPath(0), {}], error: /pathLenConstraint/ },
  "a violation of the anchor's pathlen": { root: limitPath(0), error: /pathLenConstraint/ },
  'a pathlen that a lower CA tries to raise': { cas: [limitPath(1), limitPath(5), {}], error: /pathLenConstraint/ },
  'a self-issued certificate below pathlen 0': { cas: [limitPath(0), { subject: formatSubject('CA 1') }] },
  'another CA below that self-issued certificate': {
    cas: [limitPath(0), { subject: formatSubject('CA 1') }, {}],
    error: /pathLenConstraint/,
  },

  'an expired intermediate': { cas: [EXPIRED], error: /"CA 1" had expired/ },
  'an expired anchor': { root: EXPIRED, error: /"Root" had expired/ },
  'an expired signer': { signer: EXPIRED, error: /expired/ },
  'an intermediate that was not yet valid': { cas: [{ notBefore: '20200602000000Z' }], error: /not yet valid/ },
  'a signer that was not yet valid': { signer: { notBefore: '20200602000000Z' }, error: /not yet valid/ },
  'a root that is valid after 2049': { root: { notAfter: '20600101000000Z' } },

  'an unknown extension that is not critical': { cas: [{ '1.2.3.4': 'ASN1:NULL' }] },
  'an unknown critical extension in the anchor': { root: UNKNOWN_CRITICAL, error: /critical extension \(1\.2\.3\.4\)/ },
  'an unknown critical extension in an intermediate': { cas: [UNKNOWN_CRITICAL], error: /critical extension/ },
  'an unknown critical extension in the signer': { signer: UNKNOWN_CRITICAL, error: /critical extension/ },

  'a signer without extendedKeyUsage': { signer: { extendedKeyUsage: undefined }, error: /extendedKeyUsage/ },
  'a signer for websites': { signer: { extendedKeyUsage: 'critical,serverAuth' }, error: /extendedKeyUsage/ },
  'a signer with two purposes': {
    signer: { extendedKeyUsage: 'critical,timeStamping,codeSigning' },
    error: /extendedKeyUsage/,
  },
  'a non-critical extendedKeyUsage': { signer: { extendedKeyUsage: 'timeStamping' }, error: /extendedKeyUsage/ },
  'a signer for encryption': { signer: { keyUsage: 'digitalSignature,keyEncipherment' }, error: /keyUsage/ },
  'a signer with only nonRepudiation': { signer: { keyUsage: 'nonRepudiation' } },
  'a signer without keyUsage': { signer: { keyUsage: undefined } },
  'a CA for timestamps and more': { cas: [{ extendedKeyUsage: 'codeSigning,timeStamping' }] },
  'a CA for any purpose': { cas: [{ extendedKeyUsage: 'anyExtendedKeyUsage' }] },

  'a permitted subject': { root: { nameConstraints: 'critical,permitted;dirName:local_trust' } },
  'a subject that is not permitted': {
    cas: [{ nameConstraints: 'critical,permitted;dirName:local_trust' }],
    signer: { subject: '/O=Another Company/CN=Stamps' },
    error: /nameConstraints/,
  },
  'an intermediate whose subject is not permitted': {
    root: { nameConstraints: 'permitted;dirName:local_trust' },
    cas: [{ subject: '/O=Another Company/CN=CA' }],
    error: /nameConstraints/,
  },
  'an excluded subject in a different spelling': {
    cas: [{ nameConstraints: 'excluded;dirName:local_trust' }],
    signer: { subject: '/O=LOCAL  trust gmbh/CN=Stamps' },
    error: /nameConstraints/,
  },
  'a self-issued certificate with an excluded subject': {
    cas: [{ nameConstraints: 'excluded;dirName:local_trust' }, { subject: formatSubject('CA 1') }],
    signer: { subject: '/O=Another Company/CN=Stamps' },
  },
  'an excluded email address in the subject': {
    cas: [{ nameConstraints: 'excluded;email:example.com' }],
    signer: { subject: '/CN=Stamps/emailAddress=tsa@example.com' },
    error: /nameConstraints/,
  },

  'critical certificatePolicies': { cas: [{ certificatePolicies: 'critical,1.2.3.1' }] },
  'a required policy': { cas: [REQUIRES_POLICY], signer: { certificatePolicies: '1.2.3.1' } },
  'a required policy that is missing': { cas: [REQUIRES_POLICY], error: /policy constraints/ },
  'a different policy': { cas: [REQUIRES_POLICY], signer: { certificatePolicies: '1.2.3.2' }, error: /policy/ },
  'a policy that is required only further down': { cas: [{ policyConstraints: 'requireExplicitPolicy:2' }] },
  'a policy that is required just in time': {
    cas: [{ policyConstraints: 'requireExplicitPolicy:1' }],
    error: /policy/,
  },
  'a mapped policy': { cas: [REQUIRES_POLICY, MAPS_POLICY], signer: { certificatePolicies: '1.2.3.2' } },
  'an inhibited policy mapping': {
    cas: [{ ...REQUIRES_POLICY, policyConstraints: 'requireExplicitPolicy:0,inhibitPolicyMapping:0' }, MAPS_POLICY],
    signer: { certificatePolicies: '1.2.3.2' },
    error: /policy/,
  },
  anyPolicy: { cas: [REQUIRES_POLICY], signer: { certificatePolicies: 'anyPolicy' } },
  'an inhibited anyPolicy': {
    cas: [{ ...REQUIRES_POLICY, inhibitAnyPolicy: '0' }],
    signer: { certificatePolicies: 'anyPolicy' },
    error: /policy/,
  },
}

/** Each row has a constraint, a name that it covers, and a name that it doesn't cover. */
const SUBTREES = [
  ['DNS:example.com', 'DNS:tsa.EXAMPLE.com', 'DNS:badexample.com'],
  ['email:.example.com', 'email:tsa@mail.example.com', 'email:tsa@example.com'],
  ['email:tsa@example.com', 'email:tsa@example.com', 'email:other@example.com'],
  ['URI:example.com', 'URI:http://example.com:80/tsa', 'URI:http://tsa.example.com/'],
  ['IP:192.0.2.0/255.255.255.0', 'IP:192.0.2.7', 'IP:198.51.100.7'],
] as const

for (const [subtree, inside, outside] of SUBTREES) {
  for (const [kind, allowed, forbidden] of [
    ['permitted', inside, outside],
    ['excluded', outside, inside],
  ]) {
    const cas = [{ nameConstraints: `critical,${kind};${subtree}` }]
    CASES[`${allowed} where ${subtree} is ${kind}`] = { cas, signer: { subjectAltName: allowed } }
    CASES[`${forbidden} where ${subtree} is ${kind}`] = {
      cas,
      signer: { subjectAltName: forbidden },
      error: /nameConstraints/,
    }
  }
}

const directory = mkdtempSync(join(tmpdir(), 'gossip-price-'))
after(() => rmSync(directory, { recursive: true }))
const pki = new TestPki(directory)
const certificates = new Map<string, TestCertificate>()
const keys = new Map<string, KeyObject>()

/**
 * Issues the certificate for a role in a chain. Running `openssl` takes most of the time, so all chains use the same key for a
 * role, and share the certificates that they have in common.
 */
function issueOnce(role: string, options: CertificateOptions): TestCertificate {
  const id = JSON.stringify({ ...options, role, issuer: options.issuer?.file })
  const key = keys.get(role)
  const certificate = certificates.get(id) ?? pki.issue({ ...options, ...(key && { key }) })
  certificates.set(id, certificate)
  keys.set(role, certificate.key)
  return certificate
}

/** Generates a chain and a timestamp that includes it. */
function createChain({ root = {}, cas = [{}], signer = {}, anchor = 0 }: ChainCase) {
  const chain: TestCertificate[] = []
  const append = (commonName: string, defaults: CertificateOptions['extensions'], changes: Changes) => {
    const { subject = formatSubject(commonName), notBefore, notAfter, ...extensions } = changes
    const validity = { ...(notBefore && { notBefore }), ...(notAfter && { notAfter }) }
    const certificate = issueOnce(commonName, {
      subject,
      extensions: { ...defaults, ...extensions },
      issuer: chain.at(-1),
      ...validity,
    })
    chain.push(certificate)
    return certificate
  }
  append('Root', CA_EXTENSIONS, root)
  for (const [index, changes] of cas.entries()) append(`CA ${index + 1}`, CA_EXTENSIONS, changes)
  const response = pki.stamp(DATA, append('Stamps', SIGNER_EXTENSIONS, signer), { chain: chain.slice(0, -1) })
  const anchors = chain.slice(anchor, anchor + 1)
  return {
    verify: () => verify(response, anchors),
    isAcceptedByOpenssl: pki.isAcceptedByOpenssl(response, DATA, anchors),
  }
}

function verify(response: Uint8Array, anchors: readonly TestCertificate[]) {
  return verifyTimestampResponse(response, DATA, { subtle, roots: anchors.map(({ der }) => der) })
}

describe('certificate path validation', { skip: WITHOUT_OPENSSL }, () => {
  for (const [name, chainCase] of Object.entries(CASES)) {
    const { error } = chainCase
    it(`${error === undefined ? 'accepts' : 'rejects'} ${name}, as openssl does`, async () => {
      const chain = createChain(chainCase)
      assert.equal(chain.isAcceptedByOpenssl, error === undefined, "openssl's verdict")
      if (error === undefined) assert.equal((await chain.verify()).timeMs, STAMP_TIME_MS)
      else await assert.rejects(chain.verify(), error)
    })
  }

  it('rejects a CA that is restricted to websites, although openssl accepts it', async () => {
    const chain = createChain({ cas: [{ extendedKeyUsage: 'serverAuth' }] })
    assert.equal(chain.isAcceptedByOpenssl, true)
    await assert.rejects(chain.verify(), { code: 'invalid-chain' })
  })

  it('agrees with openssl on a root without any extensions', async () => {
    // OpenSSL 3.0 generates a version 1 certificate here, which is valid. Later releases generate version 3, which is not.
    const chain = createChain({ root: { basicConstraints: undefined, keyUsage: undefined } })
    const [result] = await Promise.allSettled([chain.verify()])
    assert.equal(result.status === 'fulfilled', chain.isAcceptedByOpenssl)
  })

  it('finds the valid path among expired and cross-signed certificates of the same CA', async () => {
    const root = pki.issue({ subject: '/CN=Root', extensions: CA_EXTENSIONS })
    const otherRoot = pki.issue({ subject: '/CN=Other root', extensions: CA_EXTENSIONS })
    const ca = { subject: '/CN=CA', extensions: CA_EXTENSIONS }
    const expired = pki.issue({ ...ca, issuer: root, ...EXPIRED })
    const crossSigned = pki.issue({ ...ca, issuer: otherRoot, key: expired.key })
    const renewed = pki.issue({ ...ca, issuer: root, key: expired.key })
    const signer = pki.issue({ subject: '/CN=Stamps', extensions: SIGNER_EXTENSIONS, issuer: renewed })

    const response = pki.stamp(DATA, signer, { chain: [expired, crossSigned, renewed] })
    for (const anchors of [[root], [otherRoot], [expired, renewed]]) {
      assert.equal((await verify(response, anchors)).authority, 'Stamps')
    }
    await assert.rejects(verify(pki.stamp(DATA, signer, { chain: [expired, crossSigned] }), [root]), /expired/)
    await assert.rejects(verify(pki.stamp(DATA, signer), [root]), { code: 'unknown-authority' })
  })

  it('limits its work when many certificates all sign each other', async (t) => {
    const ca = { subject: '/CN=Loop', extensions: CA_EXTENSIONS }
    const first = pki.issue(ca)
    const copies = Array.from({ length: 12 }, () => pki.issue({ ...ca, key: first.key }))
    const signer = pki.issue({ subject: '/CN=Stamps', extensions: SIGNER_EXTENSIONS, issuer: first })
    const { mock } = t.mock.method(subtle, 'verify')
    await assert.rejects(verify(pki.stamp(DATA, signer, { chain: copies }), []), { code: 'unknown-authority' })
    assert.ok(mock.callCount() <= 101)
  })
})
