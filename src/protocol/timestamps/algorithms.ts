import { toBase64 } from '../hex.ts'
import {
  type Asn1Element,
  TAG,
  findExplicitField,
  parseElement,
  readBitString,
  readChildren,
  readCount,
  readMagnitude,
  readOid,
} from './asn1.ts'
import { UnverifiedTimestampError, isUnsupportedAlgorithmError } from './timestamp-error.ts'

/** Maps the algorithm identifiers of timestamps and certificates to Web Crypto, which both Node.js and browsers provide. */

export interface AlgorithmIdentifier {
  /** An object identifier in dotted notation. */
  readonly algorithm: string
  readonly parameters: Asn1Element | undefined
}

export interface SubjectPublicKeyInfo {
  readonly algorithm: AlgorithmIdentifier
  readonly subjectPublicKey: Uint8Array
}

export interface SignedMessage {
  readonly message: Uint8Array
  readonly signature: Uint8Array
  readonly signatureAlgorithm: AlgorithmIdentifier
  /** A timestamp's envelope (CMS, RFC 5652) specifies the hash separately. In a certificate, the signature algorithm implies it. */
  readonly digestAlgorithm?: AlgorithmIdentifier
}

const RSA_ENCRYPTION = '1.2.840.113549.1.1.1'
const MGF1 = '1.2.840.113549.1.1.8'
const RSASSA_PSS = '1.2.840.113549.1.1.10'
const EC_PUBLIC_KEY = '1.2.840.10045.2.1'
export const SHA_1 = '1.3.14.3.2.26'

const HASHES: Readonly<Record<string, string>> = {
  '2.16.840.1.101.3.4.2.1': 'SHA-256',
  '2.16.840.1.101.3.4.2.2': 'SHA-384',
  '2.16.840.1.101.3.4.2.3': 'SHA-512',
}

type SignatureScheme = 'RSASSA-PKCS1-v1_5' | 'ECDSA'

/** RSA-PSS is handled separately, because its hash is specified by its parameters and not by its identifier. */
const SIGNATURE_ALGORITHMS: Readonly<Record<string, { readonly scheme: SignatureScheme; readonly hash?: string }>> = {
  [RSA_ENCRYPTION]: { scheme: 'RSASSA-PKCS1-v1_5' },
  '1.2.840.113549.1.1.11': { scheme: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' },
  '1.2.840.113549.1.1.12': { scheme: 'RSASSA-PKCS1-v1_5', hash: 'SHA-384' },
  '1.2.840.113549.1.1.13': { scheme: 'RSASSA-PKCS1-v1_5', hash: 'SHA-512' },
  [EC_PUBLIC_KEY]: { scheme: 'ECDSA' },
  '1.2.840.10045.4.3.2': { scheme: 'ECDSA', hash: 'SHA-256' },
  '1.2.840.10045.4.3.3': { scheme: 'ECDSA', hash: 'SHA-384' },
  '1.2.840.10045.4.3.4': { scheme: 'ECDSA', hash: 'SHA-512' },
}

const CURVES: Readonly<Record<string, { readonly namedCurve: string; readonly scalarBytes: number }>> = {
  '1.2.840.10045.3.1.7': { namedCurve: 'P-256', scalarBytes: 32 },
  '1.3.132.0.34': { namedCurve: 'P-384', scalarBytes: 48 },
  '1.3.132.0.35': { namedCurve: 'P-521', scalarBytes: 66 },
}

/** The names of some unsupported algorithms, for error messages. Any other one is reported by its object identifier. */
const UNSUPPORTED_NAMES: Readonly<Record<string, string>> = {
  [SHA_1]: 'SHA-1',
  '1.2.840.113549.2.5': 'MD5',
  '2.16.840.1.101.3.4.2.4': 'SHA-224',
  '2.16.840.1.101.3.4.2.8': 'SHA3-256',
  '2.16.840.1.101.3.4.2.9': 'SHA3-384',
  '2.16.840.1.101.3.4.2.10': 'SHA3-512',
  '1.2.840.113549.1.1.4': 'RSA with MD5',
  '1.2.840.113549.1.1.5': 'RSA with SHA-1',
  '1.2.840.10045.4.1': 'ECDSA with SHA-1',
  '1.3.101.112': 'Ed25519',
  '1.3.101.113': 'Ed448',
  '1.3.132.0.10': 'secp256k1',
  '1.3.36.3.3.2.8.1.1.7': 'brainpoolP256r1',
  '1.3.36.3.3.2.8.1.1.11': 'brainpoolP384r1',
  '1.3.36.3.3.2.8.1.1.13': 'brainpoolP512r1',
}

export function readAlgorithmIdentifier(element: Asn1Element | undefined): AlgorithmIdentifier {
  const [algorithm, parameters] = readChildren(element)
  return { algorithm: readOid(algorithm), parameters }
}

/**
 * Returns Web Crypto's name for a hash algorithm.
 *
 * @throws {UnverifiedTimestampError} if the algorithm is not supported
 */
export function getHashName({ algorithm }: AlgorithmIdentifier): string {
  return HASHES[algorithm] ?? rejectAlgorithm(algorithm)
}

export async function computeDigest(subtle: SubtleCrypto, hashName: string, data: Uint8Array): Promise<Uint8Array> {
  return new Uint8Array(await subtle.digest(hashName, data as BufferSource))
}

/**
 * Returns whether a message was signed with the given key.
 *
 * @throws {UnverifiedTimestampError} if that can't be determined, because the algorithm is not supported
 */
export async function verifySignature(
  subtle: SubtleCrypto,
  key: SubjectPublicKeyInfo,
  signed: SignedMessage,
): Promise<boolean> {
  try {
    return await verifyWithAlgorithm(subtle, key, signed)
  } catch (error) {
    if (isUnsupportedAlgorithmError(error)) throw error
    // The key, the parameters or the signature is malformed. Web Crypto's error types for this differ between platforms.
    return false
  }
}

async function verifyWithAlgorithm(
  subtle: SubtleCrypto,
  key: SubjectPublicKeyInfo,
  signed: SignedMessage,
): Promise<boolean> {
  const { algorithm, parameters } = signed.signatureAlgorithm
  const keyType = key.algorithm.algorithm
  if (algorithm === RSASSA_PSS) {
    const pss = { name: 'RSA-PSS', ...readPssParameters(parameters) }
    const isRsaKey = keyType === RSA_ENCRYPTION || keyType === RSASSA_PSS
    return isRsaKey && verifyRsa(subtle, key, signed, pss)
  }

  const { scheme, hash: impliedHash } = SIGNATURE_ALGORITHMS[algorithm] ?? rejectAlgorithm(algorithm)
  const hash = signed.digestAlgorithm === undefined ? impliedHash : getHashName(signed.digestAlgorithm)
  if (hash === undefined) return false
  if (scheme === 'ECDSA') return keyType === EC_PUBLIC_KEY && verifyEcdsa(subtle, key, signed, hash)
  return keyType === RSA_ENCRYPTION && verifyRsa(subtle, key, signed, { name: scheme, hash })
}

const DEFAULT_PSS_SALT_BYTES = 20

/** Reads RSASSA-PSS-params (RFC 4055, section 3.1). Both hashes default to SHA-1, which we don't support. */
function readPssParameters(parameters: Asn1Element | undefined): {
  readonly hash: string
  readonly saltLength: number
} {
  const fields = readChildren(parameters)
  const hashAlgorithm = findExplicitField(fields, 0) ?? rejectAlgorithm(SHA_1)
  const maskGenAlgorithm = readAlgorithmIdentifier(findExplicitField(fields, 1) ?? rejectAlgorithm(SHA_1))
  const saltLength = findExplicitField(fields, 2)

  const hash = getHashName(readAlgorithmIdentifier(hashAlgorithm))
  if (maskGenAlgorithm.algorithm !== MGF1) rejectAlgorithm(maskGenAlgorithm.algorithm)
  const maskHash = getHashName(readAlgorithmIdentifier(maskGenAlgorithm.parameters))
  // Web Crypto always uses the same hash for the message and the mask.
  if (maskHash !== hash) throw createUnsupportedError(`RSA-PSS with ${hash} and a ${maskHash} mask`)
  return { hash, saltLength: saltLength === undefined ? DEFAULT_PSS_SALT_BYTES : readCount(saltLength) }
}

async function verifyRsa(
  subtle: SubtleCrypto,
  { subjectPublicKey }: SubjectPublicKeyInfo,
  { message, signature }: SignedMessage,
  algorithm: RsaHashedImportParams,
): Promise<boolean> {
  // Web Crypto can't import the SubjectPublicKeyInfo of a key that is restricted to RSA-PSS, but it accepts any key as a JWK.
  const [modulus, publicExponent] = readChildren(parseElement(subjectPublicKey))
  const jwk = { kty: 'RSA', n: toBase64Url(readMagnitude(modulus)), e: toBase64Url(readMagnitude(publicExponent)) }
  const key = await subtle.importKey('jwk', jwk, algorithm, false, ['verify'])
  return subtle.verify(algorithm, key, signature as BufferSource, message as BufferSource)
}

async function verifyEcdsa(
  subtle: SubtleCrypto,
  { algorithm: { parameters }, subjectPublicKey }: SubjectPublicKeyInfo,
  { message, signature }: SignedMessage,
  hash: string,
): Promise<boolean> {
  if (parameters?.tag === TAG.sequence) throw createUnsupportedError('ECDSA with explicit curve parameters')
  const curveId = readOid(parameters)
  const { namedCurve, scalarBytes } = CURVES[curveId] ?? rejectAlgorithm(curveId)

  // Web Crypto expects r and s as two numbers of fixed size, not as an ASN.1 sequence.
  const [r, s] = readChildren(parseElement(signature))
  const rawSignature = Uint8Array.of(...readScalar(r, scalarBytes), ...readScalar(s, scalarBytes))
  const algorithm = { name: 'ECDSA', namedCurve, hash }
  const key = await subtle.importKey('raw', subjectPublicKey as BufferSource, algorithm, false, ['verify'])
  return subtle.verify(algorithm, key, rawSignature, message as BufferSource)
}

/**
 * Reads an integer, and pads it with leading zeros to `size` bytes.
 *
 * @throws {RangeError} if the integer doesn't fit
 */
function readScalar(element: Asn1Element | undefined, size: number): Uint8Array {
  const magnitude = readMagnitude(element)
  const scalar = new Uint8Array(size)
  scalar.set(magnitude, size - magnitude.length)
  return scalar
}

export function readSubjectPublicKeyInfo(element: Asn1Element | undefined): SubjectPublicKeyInfo {
  const [algorithm, subjectPublicKey] = readChildren(element)
  return { algorithm: readAlgorithmIdentifier(algorithm), subjectPublicKey: readBitString(subjectPublicKey) }
}

function toBase64Url(bytes: Uint8Array): string {
  return toBase64(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')
}

function rejectAlgorithm(oid: string): never {
  throw createUnsupportedError(UNSUPPORTED_NAMES[oid] ?? `OID ${oid}`)
}

function createUnsupportedError(algorithm: string): UnverifiedTimestampError {
  return new UnverifiedTimestampError('unsupported-algorithm', `it uses an unsupported algorithm: ${algorithm}`)
}
