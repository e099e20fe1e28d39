import { InvalidDataError } from '../../lib/errors.ts'
import {
  type SignedMessage,
  type SubjectPublicKeyInfo,
  readAlgorithmIdentifier,
  readSubjectPublicKeyInfo,
} from './algorithms.ts'
import {
  type Asn1Element,
  TAG,
  findExplicitField,
  findField,
  parseElement,
  readBitString,
  readBoolean,
  readChildren,
  readCount,
  readOctetString,
  readOid,
  readTime,
  requireElement,
} from './asn1.ts'
import {
  type DistinguishedName,
  type GeneralName,
  type NameConstraints,
  isSameName,
  readDistinguishedName,
  readGeneralName,
  readNameConstraints,
} from './names.ts'

/** The fields of an X.509 certificate that path validation needs, named as in RFC 5280, section 4. */
export interface Certificate extends Extensions {
  /** The whole certificate in DER. */
  readonly encoded: Uint8Array
  /** The `tbsCertificate`, and the issuer's signature over it. */
  readonly signed: SignedMessage
  /** 1, 2 or 3. Only version 3 has extensions. */
  readonly version: number
  readonly issuer: DistinguishedName
  readonly subject: DistinguishedName
  /** Whether issuer and subject are the same. That is true of a root, and of a CA's certificate for its own new key. */
  readonly isSelfIssued: boolean
  readonly notBeforeMs: number
  readonly notAfterMs: number
  readonly subjectPublicKeyInfo: SubjectPublicKeyInfo
}

/** A field is undefined if the certificate doesn't have that extension. */
interface Extensions {
  readonly basicConstraints: { readonly cA: boolean; readonly pathLenConstraint: number | undefined } | undefined
  readonly keyUsage: readonly KeyUsage[] | undefined
  readonly extKeyUsage: { readonly purposes: readonly string[]; readonly critical: boolean } | undefined
  readonly subjectAltName: readonly GeneralName[] | undefined
  readonly nameConstraints: NameConstraints | undefined
  readonly certificatePolicies: readonly string[] | undefined
  readonly policyMappings: readonly PolicyMapping[] | undefined
  readonly policyConstraints: PolicyConstraints | undefined
  readonly inhibitAnyPolicy: number | undefined
  /** The object identifiers of the critical extensions that this program doesn't know. */
  readonly unknownCriticalExtensions: readonly string[]
}

interface PolicyMapping {
  readonly issuerDomainPolicy: string
  readonly subjectDomainPolicy: string
}

interface PolicyConstraints {
  readonly requireExplicitPolicy: number | undefined
  readonly inhibitPolicyMapping: number | undefined
}

/** The flags of the extension `keyUsage`, in the order of their bits. */
const KEY_USAGES = [
  'digitalSignature',
  'nonRepudiation',
  'keyEncipherment',
  'dataEncipherment',
  'keyAgreement',
  'keyCertSign',
  'cRLSign',
  'encipherOnly',
  'decipherOnly',
] as const

type KeyUsage = (typeof KEY_USAGES)[number]

const EXTENSION_IDS = {
  keyUsage: '2.5.29.15',
  subjectAltName: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  nameConstraints: '2.5.29.30',
  // This extension is only needed for revocation, which we don't check. It is listed so that it is accepted if it is critical.
  cRLDistributionPoints: '2.5.29.31',
  certificatePolicies: '2.5.29.32',
  policyMappings: '2.5.29.33',
  policyConstraints: '2.5.29.36',
  extKeyUsage: '2.5.29.37',
  inhibitAnyPolicy: '2.5.29.54',
} as const

/**
 * Parses a certificate in DER, without verifying it.
 *
 * @throws {InvalidDataError} if it is malformed
 */
export function parseCertificate(encoded: Uint8Array): Certificate {
  const [tbsCertificate, signatureAlgorithm, signatureValue] = readChildren(parseElement(encoded))
  const fields = readChildren(tbsCertificate)
  const version = findExplicitField(fields, 0)
  const fieldsAfterVersion = version === undefined ? fields : fields.slice(1)
  const [_serialNumber, _signature, issuerName, validity, subjectName, subjectPublicKeyInfo, ...optionalFields] =
    fieldsAfterVersion
  const [notBefore, notAfter] = readChildren(validity)
  const issuer = readDistinguishedName(issuerName)
  const subject = readDistinguishedName(subjectName)
  return {
    encoded,
    signed: {
      message: requireElement(tbsCertificate).encoded,
      signature: readBitString(signatureValue),
      signatureAlgorithm: readAlgorithmIdentifier(signatureAlgorithm),
    },
    // Version 1 omits the field, and later versions store their number minus one.
    version: version === undefined ? 1 : readCount(version) + 1,
    issuer,
    subject,
    isSelfIssued: isSameName(issuer, subject),
    notBeforeMs: readTime(notBefore),
    notAfterMs: readTime(notAfter),
    subjectPublicKeyInfo: readSubjectPublicKeyInfo(subjectPublicKeyInfo),
    ...readExtensions(findExplicitField(optionalFields, 3)),
  }
}

export function isValidAt({ notBeforeMs, notAfterMs }: Certificate, timeMs: number): boolean {
  // The validity period includes the whole second of `notAfter`.
  return notBeforeMs <= timeMs && timeMs < notAfterMs + 1_000
}

function readExtensions(element: Asn1Element | undefined): Extensions {
  const extensions = new Map<string, { readonly critical: boolean; readonly extnValue: Uint8Array }>()
  const encodedExtensions = element === undefined ? [] : readChildren(element)
  for (const extension of encodedExtensions) {
    const [extnID, ...fields] = readChildren(extension)
    const id = readOid(extnID)
    if (extensions.has(id)) throw new InvalidDataError(`one of its certificates contains the extension ${id} twice`)
    // The flag `critical` is optional, and comes before the value.
    const critical = fields.length > 1 && readBoolean(fields[0])
    extensions.set(id, { critical, extnValue: readOctetString(fields.at(-1)) })
  }

  function read<Value>(id: string, readValue: (value: Asn1Element, critical: boolean) => Value): Value | undefined {
    const extension = extensions.get(id)
    return extension && readValue(parseElement(extension.extnValue), extension.critical)
  }

  const knownIds = new Set<string>(Object.values(EXTENSION_IDS))
  const unknownCritical = [...extensions].filter(([id, { critical }]) => critical && !knownIds.has(id))
  return {
    basicConstraints: read(EXTENSION_IDS.basicConstraints, readBasicConstraints),
    keyUsage: read(EXTENSION_IDS.keyUsage, readKeyUsage),
    extKeyUsage: read(EXTENSION_IDS.extKeyUsage, (value, critical) => ({
      purposes: readChildren(value).map(readOid),
      critical,
    })),
    subjectAltName: read(EXTENSION_IDS.subjectAltName, (value) => readChildren(value).map(readGeneralName)),
    nameConstraints: read(EXTENSION_IDS.nameConstraints, readNameConstraints),
    certificatePolicies: read(EXTENSION_IDS.certificatePolicies, (value) => readChildren(value).map(readPolicyId)),
    policyMappings: read(EXTENSION_IDS.policyMappings, (value) => readChildren(value).map(readPolicyMapping)),
    policyConstraints: read(EXTENSION_IDS.policyConstraints, readPolicyConstraints),
    inhibitAnyPolicy: read(EXTENSION_IDS.inhibitAnyPolicy, readCount),
    unknownCriticalExtensions: unknownCritical.map(([id]) => id),
  }
}

function readBasicConstraints(value: Asn1Element): Extensions['basicConstraints'] {
  const fields = readChildren(value)
  // DER omits `cA` when it is false, but some issuers write it anyway.
  const cA = fields.find(({ tag }) => tag === TAG.boolean)
  const pathLenConstraint = fields.find(({ tag }) => tag === TAG.integer)
  return { cA: cA !== undefined && readBoolean(cA), pathLenConstraint: readOptionalCount(pathLenConstraint) }
}

function readKeyUsage(value: Asn1Element): readonly KeyUsage[] {
  const bits = readBitString(value)
  return KEY_USAGES.filter((_usage, index) => isBitSet(bits, index))
}

/** In an ASN.1 bit string, bit 0 is the highest bit of the first byte. */
function isBitSet(bits: Uint8Array, index: number): boolean {
  const byte = bits[index >> 3] ?? 0
  const mask = 0x80 >> (index & 7)
  return (byte & mask) !== 0
}

function readPolicyId(policyInformation: Asn1Element): string {
  const [policyIdentifier] = readChildren(policyInformation)
  return readOid(policyIdentifier)
}

function readPolicyMapping(mapping: Asn1Element): PolicyMapping {
  const [issuerDomainPolicy, subjectDomainPolicy] = readChildren(mapping)
  return { issuerDomainPolicy: readOid(issuerDomainPolicy), subjectDomainPolicy: readOid(subjectDomainPolicy) }
}

function readPolicyConstraints(value: Asn1Element): PolicyConstraints {
  const fields = readChildren(value)
  return {
    requireExplicitPolicy: readOptionalCount(findField(fields, 0)),
    inhibitPolicyMapping: readOptionalCount(findField(fields, 1)),
  }
}

function readOptionalCount(element: Asn1Element | undefined): number | undefined {
  return element && readCount(element)
}
