import { InvalidDataError } from '../../lib/errors.ts'
import { memoize } from '../../lib/memoize.ts'
import { type Hex, equalBytes, fromHex, toHex } from '../hex.ts'
import { computeDigest, getHashName, verifySignature } from './algorithms.ts'
import { type Certificate, isValidAt, parseCertificate } from './certificate.ts'
import { getAuthorityName, verifyCertificatePath } from './path-building.ts'
import { type EssCertId, parseTimestampResponse } from './timestamp-response.ts'

/**
 * An RFC 3161 timestamp: an authority outside the network has signed a hash together with the current time.
 *
 * @see https://www.rfc-editor.org/rfc/rfc3161
 */
export interface Timestamp {
  /** Milliseconds since the Unix epoch. */
  readonly timeMs: number
  /** The organization in the signer's certificate, for example "DigiCert, Inc." */
  readonly authority: string
}

export interface TimestampTrust {
  /** `crypto.subtle`, which browsers don't provide to pages that are served over plain HTTP. */
  readonly subtle: SubtleCrypto | undefined
  /** The trust anchors, in DER. They don't have to be self-signed. */
  readonly roots: readonly Uint8Array[]
}

/** Limits the work that an untrusted token can cause. Real tokens contain up to five certificates. */
const MAX_CERTIFICATES = 16

/** Anchors are parsed only once, because one command or page may verify hundreds of timestamps. */
const parseAnchor = /* @__PURE__ */ memoize(parseCertificate)

/**
 * Encodes a TimeStampReq. The server learns only the hash.
 *
 * @param hash - the SHA-256 hash of the data
 * @param nonce - 8 random bytes that the response must repeat. The first byte must be 0x01 to 0x7f, to be a positive DER integer.
 */
export function encodeTimestampRequest(hash: Hex, nonce: Hex): Uint8Array {
  // Only the hash and the nonce vary, so the rest of the DER encoding is written out as hex.
  const version = '020101'
  const hashAlgorithm = '300d06096086480165030402010500'
  const messageImprint = `3031${hashAlgorithm}0420${hash.slice(2)}`
  const certReq = '0101ff'
  return fromHex(`0x3043${version}${messageImprint}0208${nonce.slice(2)}${certReq}`)
}

/**
 * Verifies the response of a timestamp server. The certificates must have been valid at the time of the timestamp, and may have
 * expired since. Revocation is not checked.
 *
 * @param response - an untrusted TimeStampResp
 * @param nonce - the nonce of the request, if this is the response to a request that we have just sent
 * @throws {InvalidDataError} unless it is a timestamp for this data from a trusted authority. See also `timestamp-error.ts`.
 */
export async function verifyTimestampResponse(
  response: Uint8Array,
  data: Uint8Array,
  { subtle, roots, nonce }: TimestampTrust & { readonly nonce?: Hex },
): Promise<Timestamp> {
  if (subtle === undefined) throw new InvalidDataError('browsers can verify it only over HTTPS and in local files')
  const { tstInfo, eContent, certificates, signerInfo } = parseTimestampResponse(response)

  const { hashAlgorithm, hashedMessage } = tstInfo.messageImprint
  const dataHash = await computeDigest(subtle, getHashName(hashAlgorithm), data)
  if (!equalBytes(hashedMessage, dataHash)) throw new InvalidDataError('it is a timestamp for different data')
  const responseNonce = tstInfo.nonce && toHex(tstInfo.nonce)
  if (nonce !== undefined && responseNonce !== nonce) {
    throw new InvalidDataError('it is the response to another request')
  }

  // The token must include the signer's certificate even if we trust it directly, because other people may not have it.
  const includedCertificates = certificates.slice(0, MAX_CERTIFICATES).map(parseCertificate)
  const signer = await findSigner(subtle, signerInfo.signingCertificate, includedCertificates)
  const contentHash = await computeDigest(subtle, getHashName(signerInfo.digestAlgorithm), eContent)
  const isSigned =
    equalBytes(signerInfo.messageDigest, contentHash) &&
    (await verifySignature(subtle, signer.subjectPublicKeyInfo, signerInfo))
  if (!isSigned) throw new InvalidDataError('its signature is not valid')

  const timeMs = tstInfo.genTimeMs
  // Path validation checks the dates too, but only if it finds a trust anchor. This check applies whichever anchors are trusted.
  if (!isValidAt(signer, timeMs)) throw new InvalidDataError('its certificate had expired or was not yet valid')
  const anchors = roots.map(parseAnchor)
  await verifyCertificatePath(signer, { subtle, anchors, intermediates: includedCertificates, timeMs })
  return { timeMs, authority: getAuthorityName(signer) }
}

async function findSigner(
  subtle: SubtleCrypto,
  { hashName, certHash }: EssCertId,
  certificates: readonly Certificate[],
): Promise<Certificate> {
  for (const certificate of certificates) {
    if (equalBytes(await computeDigest(subtle, hashName, certificate.encoded), certHash)) return certificate
  }
  throw new InvalidDataError("it doesn't include its authority's certificate")
}
