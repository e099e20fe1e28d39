import { InvalidDataError } from '../../lib/errors.ts'
import {
  type AlgorithmIdentifier,
  type SignedMessage,
  SHA_1,
  getHashName,
  readAlgorithmIdentifier,
} from './algorithms.ts'
import {
  type Asn1Element,
  TAG,
  findExplicitField,
  findField,
  parseElement,
  readChildren,
  readCount,
  readOctetString,
  readOid,
  readTime,
  requireElement,
} from './asn1.ts'

/**
 * Parses the response of a timestamp server, without verifying it. The names are those of RFC 3161 (TimeStampResp and TSTInfo),
 * RFC 5652 (SignedData and SignerInfo) and RFC 5035 (the signing certificate).
 */

export interface TimestampToken {
  readonly tstInfo: TstInfo
  /** The encoded `tstInfo`, whose hash is the signer's `messageDigest`. */
  readonly eContent: Uint8Array
  /** The X.509 certificates in the token, in DER. */
  readonly certificates: readonly Uint8Array[]
  readonly signerInfo: SignerInfo
}

interface TstInfo {
  readonly messageImprint: { readonly hashAlgorithm: AlgorithmIdentifier; readonly hashedMessage: Uint8Array }
  readonly genTimeMs: number
  readonly nonce: Uint8Array | undefined
}

/** The signed message is the encoding of the `signedAttrs`, which include `messageDigest` and `signingCertificate`. */
export interface SignerInfo extends Required<SignedMessage> {
  readonly messageDigest: Uint8Array
  readonly signingCertificate: EssCertId
}

/** Identifies the signer's certificate, so that nobody can substitute another certificate for the same key. */
export interface EssCertId {
  /** Web Crypto's name for the hash algorithm. */
  readonly hashName: string
  readonly certHash: Uint8Array
}

const ID_SIGNED_DATA = '1.2.840.113549.1.7.2'
const ID_CONTENT_TYPE = '1.2.840.113549.1.9.3'
const ID_MESSAGE_DIGEST = '1.2.840.113549.1.9.4'
const ID_CT_TST_INFO = '1.2.840.113549.1.9.16.1.4'
const ID_AA_SIGNING_CERTIFICATE = '1.2.840.113549.1.9.16.2.12'
const ID_AA_SIGNING_CERTIFICATE_V2 = '1.2.840.113549.1.9.16.2.47'

/** The highest PKIStatus that means success. Any higher status means that the server rejected the request. */
const GRANTED_WITH_MODS = 1
const NOT_A_TIMESTAMP = 'it is not a timestamp'

/** @throws {InvalidDataError} if the response is malformed or contains no timestamp */
export function parseTimestampResponse(response: Uint8Array): TimestampToken {
  const [statusInfo, timeStampToken] = readChildren(parseElement(response))
  const [status] = readChildren(statusInfo)
  if (readCount(status) > GRANTED_WITH_MODS) throw new InvalidDataError('the server rejected the request')

  const [contentType, ...contentFields] = readChildren(timeStampToken)
  if (readOid(contentType) !== ID_SIGNED_DATA) throw new InvalidDataError(NOT_A_TIMESTAMP)
  const signedData = findExplicitField(contentFields, 0)
  const [_version, _digestAlgorithms, encapContentInfo, ...remainingFields] = readChildren(signedData)
  const [signerInfo] = readChildren(remainingFields.at(-1))

  const [eContentType, ...eContentFields] = readChildren(encapContentInfo)
  if (readOid(eContentType) !== ID_CT_TST_INFO) throw new InvalidDataError(NOT_A_TIMESTAMP)
  const eContent = readOctetString(findExplicitField(eContentFields, 0))
  return {
    tstInfo: parseTstInfo(eContent),
    eContent,
    certificates: readCertificateSet(findField(remainingFields, 0)),
    signerInfo: readSignerInfo(signerInfo),
  }
}

function parseTstInfo(eContent: Uint8Array): TstInfo {
  const fields = readChildren(parseElement(eContent))
  const [_version, _policy, messageImprint, _serialNumber, genTime, ...optionalFields] = fields
  const [hashAlgorithm, hashedMessage] = readChildren(messageImprint)
  return {
    messageImprint: {
      hashAlgorithm: readAlgorithmIdentifier(hashAlgorithm),
      hashedMessage: readOctetString(hashedMessage),
    },
    genTimeMs: readTime(genTime),
    nonce: optionalFields.find(({ tag }) => tag === TAG.integer)?.content,
  }
}

/** Returns only the X.509 certificates. Microsoft's tokens also contain attribute certificates, which don't certify a key. */
function readCertificateSet(certificates: Asn1Element | undefined): readonly Uint8Array[] {
  const choices = certificates === undefined ? [] : readChildren(certificates)
  return choices.filter(({ tag }) => tag === TAG.sequence).map(({ encoded }) => encoded)
}

function readSignerInfo(signerInfo: Asn1Element | undefined): SignerInfo {
  const [_version, _sid, digestAlgorithm, signedAttrs, signatureAlgorithm, signature] = readChildren(signerInfo)
  const attributes = new Map<string, Asn1Element | undefined>()
  for (const attribute of readChildren(signedAttrs)) {
    const [attrType, attrValues] = readChildren(attribute)
    attributes.set(readOid(attrType), readChildren(attrValues)[0])
  }
  // The caller has checked `eContentType`, but that field is not signed. This attribute is its signed copy.
  if (readOid(attributes.get(ID_CONTENT_TYPE)) !== ID_CT_TST_INFO) throw new InvalidDataError(NOT_A_TIMESTAMP)

  // The attributes are sent with the tag [0], but signed with the tag of a SET (RFC 5652, section 5.4).
  const message = Uint8Array.from(requireElement(signedAttrs).encoded)
  message[0] = TAG.set
  return {
    message,
    signature: readOctetString(signature),
    signatureAlgorithm: readAlgorithmIdentifier(signatureAlgorithm),
    digestAlgorithm: readAlgorithmIdentifier(digestAlgorithm),
    messageDigest: readOctetString(attributes.get(ID_MESSAGE_DIGEST)),
    signingCertificate: readSigningCertificate(attributes),
  }
}

/**
 * Reads the hash that identifies the signer's certificate. SHA-1 is acceptable here, and many authorities still use it. The hash
 * only selects a certificate, which then needs a valid path of its own.
 */
function readSigningCertificate(attributes: ReadonlyMap<string, Asn1Element | undefined>): EssCertId {
  const signingCertificateV2 = attributes.get(ID_AA_SIGNING_CERTIFICATE_V2)
  const signingCertificate = signingCertificateV2 ?? attributes.get(ID_AA_SIGNING_CERTIFICATE)
  if (signingCertificate === undefined) throw new InvalidDataError("it doesn't identify its authority's certificate")

  const [certs] = readChildren(signingCertificate)
  const [essCertId] = readChildren(certs)
  const fields = readChildren(essCertId)
  const certHash = readOctetString(fields.find(({ tag }) => tag === TAG.octetString))

  // Version 1 always uses SHA-1. Version 2 uses SHA-256 unless its first field specifies another algorithm.
  if (signingCertificateV2 === undefined) return { hashName: 'SHA-1', certHash }
  if (fields[0]?.tag !== TAG.sequence) return { hashName: 'SHA-256', certHash }
  const hashAlgorithm = readAlgorithmIdentifier(fields[0])
  return { hashName: hashAlgorithm.algorithm === SHA_1 ? 'SHA-1' : getHashName(hashAlgorithm), certHash }
}
