import { parseIsoTime, printable } from '../../lib/text.ts'
import { type Hex, equalBytes, fromHex, toHex } from '../hex.ts'

/**
 * Time-stamps of RFC 3161: an authority outside the network signs a hash with the time. Without a library, since few fields are
 * needed, and with `crypto.subtle`, which browsers have, too.
 *
 * @see https://www.rfc-editor.org/rfc/rfc3161
 */
export interface TimeStamp {
  /** Milliseconds since the Unix epoch. */
  readonly timeMs: number
  /** The organisation in the certificate, as "DigiCert, Inc." */
  readonly authority: string
}

export interface StampTrust {
  /** Verifies signatures: `crypto.subtle`, which pages with http:// lack. */
  readonly subtle: SubtleCrypto | undefined
  /** The certificates of the authorities that count, in DER. */
  readonly roots: readonly Uint8Array[]
}

/** A stamp is intact, but its certificates lead to none of the roots. */
export class UnknownAuthorityError extends RangeError {}

/** An element in DER. */
interface Element {
  readonly tag: number
  /** With tag and length. */
  readonly raw: Uint8Array
  readonly value: Uint8Array
}

interface SignedBytes {
  readonly bytes: Uint8Array
  readonly hash: string
  readonly signature: Uint8Array
}

interface Certificate {
  readonly raw: Uint8Array
  readonly subject: string
  readonly organisation: string
  readonly issuer: string
  /** What the issuer has signed. */
  readonly signed: SignedBytes
  readonly validMs: readonly number[]
  /** The public key, with its algorithm. */
  readonly key: Element
  /** What its owner may do, by object identifier. */
  readonly extensions: ReadonlyMap<string, Element | undefined>
}

/** Names for `crypto.subtle` by object identifier: of hashes, and of signatures with RSA and ECDSA. */
const HASHES: ReadonlyMap<string, string> = new Map(
  ['SHA-256', 'SHA-384', 'SHA-512'].flatMap((name, index) => [
    [`0x60864801650304020${index + 1}`, name],
    [`0x2a864886f70d01010${'bcd'[index]}`, name],
    [`0x2a8648ce3d04030${index + 2}`, name],
  ]),
)
const CURVES: ReadonlyMap<string, readonly [name: string, bytes: number]> = new Map([
  ['0x2a8648ce3d030107', ['P-256', 32]],
  ['0x2b81040022', ['P-384', 48]],
  ['0x2b81040023', ['P-521', 66]],
])
const STAMP_INFO = '0x2a864886f70d0109100104'
const MESSAGE_DIGEST = '0x2a864886f70d010904'
const ORGANISATION = '0x55040a'
const BASIC_CONSTRAINTS = '0x551d13'
const USAGES = '0x551d25'
const TIME_STAMPING = '0x2b06010505070308'
/** Each certificate of an answer can take several signatures to verify. */
const CERTIFICATES_LIMIT = 16

/**
 * What a server gets: only a hash.
 *
 * @param hash - the SHA-256 of the data
 * @param nonce - 8 random bytes, which its answer repeats; the first one from 0x01 to 0x7f
 */
export function timeStampRequest(hash: Hex, nonce: Hex): Uint8Array {
  return fromHex(`0x30430201013031300d060960864801650304020105000420${hash.slice(2)}0208${nonce.slice(2)}0101ff`)
}

/**
 * Verifies what a server has answered. Certificates count if they were valid at the time of the stamp, also when they have
 * expired since.
 *
 * @param answer - nothing of it is trusted
 * @param nonce - that of the request, when it has just been sent
 * @throws {RangeError} when it is no stamp of this data by one of these authorities
 */
export async function readTimeStamp(
  answer: Uint8Array,
  data: Uint8Array,
  { subtle, roots, nonce }: StampTrust & { readonly nonce?: Hex },
): Promise<TimeStamp> {
  if (subtle === undefined) throw new RangeError('browsers can verify it only in pages with https://, and in files')
  const [status, token] = inside(elements(answer)[0])
  if (token === undefined || (inside(status)[0]?.value[0] ?? 2) > 1) throw new RangeError('the server has refused it')
  const [, , content, ...others] = inside(inside(inside(token)[1])[0])
  const [type, info] = inside(content)
  if (hex(type) !== STAMP_INFO) throw new RangeError('it is no time-stamp')
  const infoBytes = inside(info)[0]?.value ?? new Uint8Array()
  const [, , imprint, , time, ...options] = inside(elements(infoBytes)[0])
  const [algorithm, hash] = inside(imprint)
  if (hex(hash) !== toHex(await digest(subtle, hashOf(algorithm), data))) {
    throw new RangeError('it is a time-stamp of something else')
  }
  if (nonce !== undefined && hex(options.find(({ tag }) => tag === 0x02)) !== nonce) {
    throw new RangeError('it answers another request')
  }

  const [, , signedHash, attributes, , signature] = inside(inside(others.at(-1))[0])
  const values = new Map(inside(attributes).map((each) => [hex(inside(each)[0]), inside(inside(each)[1])[0]]))
  const signed: SignedBytes = {
    // It is signed as a SET, and sent with another tag.
    bytes: Uint8Array.of(0x31, ...(attributes?.raw.subarray(1) ?? [])),
    hash: hashOf(signedHash),
    signature: signature?.value ?? new Uint8Array(),
  }
  const isWhole = hex(values.get(MESSAGE_DIGEST)) === toHex(await digest(subtle, signed.hash, infoBytes))
  const sent = inside(others.find(({ tag }) => tag === 0xa0)).slice(0, CERTIFICATES_LIMIT)
  if (sent.length === 0) throw new RangeError('it lacks the certificate of its authority')
  const certificates = [...sent.map(({ raw }) => raw), ...roots].map(readCertificate)
  const possible = isWhole ? certificates.filter(({ extensions }) => usagesIn(extensions) === TIME_STAMPING) : []
  const timeMs = readTime(time)
  for (const signer of possible) {
    if (!(await isSignedWith(subtle, signer.key, signed))) continue
    if (!wasValid(signer, timeMs)) throw new RangeError('its certificate had expired, or was not valid yet')
    const valid = certificates.filter((each) => wasValid(each, timeMs))
    if (await leadsToRoot(signer, valid, { subtle, roots })) return { timeMs, authority: signer.organisation }
    throw new UnknownAuthorityError(`${printable(signer.organisation)} is no authority that is known here`)
  }
  throw new RangeError('its signature is not valid')
}

/** Whether these certificates lead from one to a root. */
async function leadsToRoot(
  signer: Certificate,
  certificates: readonly Certificate[],
  { subtle, roots }: StampTrust & { readonly subtle: SubtleCrypto },
): Promise<boolean> {
  const chain = new Set([signer])
  // It grows meanwhile, and has each once.
  for (const { raw, issuer, signed } of chain) {
    if (roots.some((root) => equalBytes(root, raw))) return true
    for (const other of certificates) {
      const isIssuer = other.subject === issuer && isAuthority(other) && !chain.has(other)
      if (isIssuer && (await isSignedWith(subtle, other.key, signed))) chain.add(other)
    }
  }
  return false
}

function wasValid({ validMs: [fromMs = Infinity, toMs = 0] }: Certificate, timeMs: number): boolean {
  return fromMs <= timeMs && timeMs <= toMs
}

/** Whether it may appoint those who stamp the time: many authorities may do so only for websites. */
function isAuthority({ extensions }: Certificate): boolean {
  const [constraints] = inside(extensions.get(BASIC_CONSTRAINTS))
  return inside(constraints)[0]?.tag === 0x01 && (usagesIn(extensions) || TIME_STAMPING).includes(TIME_STAMPING)
}

function usagesIn(extensions: Certificate['extensions']): string {
  return inside(inside(extensions.get(USAGES))[0])
    .map(hex)
    .join()
}

function readCertificate(raw: Uint8Array): Certificate {
  const [content, algorithm, signature] = inside(elements(raw)[0])
  const [, , , issuer, validity, subject, key, ...others] = inside(content)
  if (content === undefined || key === undefined) throw new RangeError('a certificate is malformed')
  const extensions = inside(inside(others.find(({ tag }) => tag === 0xa3))[0]).map(inside)
  const names = inside(subject).flatMap((each) => inside(each).map(inside))
  return {
    raw,
    subject: hex(subject),
    organisation: new TextDecoder().decode(names.find(([name]) => hex(name) === ORGANISATION)?.[1]?.value),
    issuer: hex(issuer),
    signed: {
      bytes: content.raw,
      hash: HASHES.get(hex(inside(algorithm)[0])) ?? '',
      // After the count of unused bits.
      signature: signature?.value.subarray(1) ?? new Uint8Array(),
    },
    validMs: inside(validity).map(readTime),
    key,
    extensions: new Map(extensions.map((each) => [hex(each[0]), each.at(-1)])),
  }
}

async function isSignedWith(
  subtle: SubtleCrypto,
  key: Element,
  { bytes, hash, signature }: SignedBytes,
): Promise<boolean> {
  const [namedCurve, size = 0] = CURVES.get(hex(inside(inside(key)[0])[1])) ?? []
  const algorithm = namedCurve === undefined ? { name: 'RSASSA-PKCS1-v1_5', hash } : { name: 'ECDSA', namedCurve, hash }
  try {
    const imported = await subtle.importKey('spki', key.raw as BufferSource, algorithm, false, ['verify'])
    // Of ECDSA, `crypto.subtle` takes the two numbers alone.
    const numbers = size === 0 ? [] : inside(elements(signature)[0])
    const plain = numbers.flatMap(({ value }) => [...new Uint8Array(size), ...value].slice(-size))
    const signed = size === 0 ? signature : Uint8Array.from(plain)
    return await subtle.verify(algorithm, imported, signed as BufferSource, bytes as BufferSource)
  } catch {
    // The key or its algorithm is none that is supported.
    return false
  }
}

async function digest(subtle: SubtleCrypto, name: string, data: Uint8Array): Promise<Uint8Array> {
  return new Uint8Array(await subtle.digest(name, data as BufferSource))
}

function hashOf(algorithm: Element | undefined): string {
  const name = HASHES.get(hex(inside(algorithm)[0]))
  if (name === undefined) throw new RangeError('it has an unknown hash')
  return name
}

/** A time in UTC, as 20261222000703Z or 20261222000703.25Z; in certificates, the year can have two digits. */
function readTime(time: Element | undefined): number {
  const text = String.fromCharCode(...(time?.value.subarray(0, 32) ?? []))
  const [, year = '', month, day, hour, minute, second, fraction = ''] =
    /^(\d\d|\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(?:\.(\d+))?Z$/.exec(text) ?? []
  const century = year.length === 4 ? '' : year < '50' ? '20' : '19'
  const ms = fraction.padEnd(3, '0').slice(0, 3)
  const timeMs = parseIsoTime(`${century}${year}-${month}-${day}T${hour}:${minute}:${second}.${ms}Z`)
  if (timeMs === undefined) throw new RangeError('its time is malformed')
  return timeMs
}

/** The elements in another one; none in one that is missing. */
function inside(parent: Element | undefined): readonly Element[] {
  return parent === undefined ? [] : elements(parent.value)
}

function elements(bytes: Uint8Array): readonly Element[] {
  const found: Element[] = []
  for (let start = 0; start < bytes.length;) {
    const [tag = 0, short = 0] = bytes.subarray(start)
    const from = start + 2 + (short < 128 ? 0 : short - 128)
    const length = short < 128 ? short : bytes.subarray(start + 2, from).reduce((sum, byte) => 256 * sum + byte, 0)
    const end = from + length
    if (short === 128 || short > 132 || end > bytes.length) throw new RangeError('it is damaged')
    found.push({ tag, raw: bytes.subarray(start, end), value: bytes.subarray(from, end) })
    start = end
  }
  return found
}

function hex(each: Element | undefined): string {
  return toHex(each?.value ?? new Uint8Array())
}
