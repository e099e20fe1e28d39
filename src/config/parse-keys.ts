import { X509Certificate } from 'node:crypto'
import { deriveAddress } from '../keys/keystore.ts'
import { isErr } from '../lib/result.ts'
import { SecretValue } from '../lib/secret-value.ts'
import { type Address, parseAddress } from '../protocol/address.ts'
import { fromHex, toHex } from '../protocol/hex.ts'
import { type Invitation, parseInvitation } from '../protocol/members/invitation.ts'
import { type SignerSet, createSignerSet, findOverlappingEntries, parseSignerEntry } from '../protocol/signer-set.ts'
import { type ParseProblem, EXPECTED_NO_EMPTY_ITEM, type Parser, rejectValue, allowFromFile } from './parse.ts'

/** A secp256k1 private key in hexadecimal, with or without 0x. */
export const parsePrivateKey: Parser<SecretValue<Uint8Array>> = (text) => {
  const key = parseHexKey(text)
  if (key === undefined) return rejectValue('0x and 64 hexadecimal digits')
  return deriveAddress(key) === undefined
    ? rejectValue('a private key above 0 and below the group order of secp256k1')
    : { value: new SecretValue(key) }
}

export const parseSignerAddress: Parser<Address> = (text) => {
  const value = parseAddress(text)
  return value === undefined ? rejectValue('an address: 0x and 40 hexadecimal digits') : { value }
}

/** The key of a private network: 32 bytes, in hexadecimal or in a file, which may be a libp2p swarm.key. */
export const parseNetworkKey: Parser<SecretValue<Uint8Array>> = allowFromFile((content) => {
  const key = parseHexKey(extractSwarmKey(content) ?? content.trim())
  return key === undefined
    ? rejectValue('64 hexadecimal digits, or @FILE with such digits or a libp2p swarm.key in it')
    : { value: new SecretValue(key) }
})

/** The key in a swarm.key, which has a line for its kind, one for its encoding, and one for the key. */
function extractSwarmKey(text: string): string | undefined {
  const [kind, encoding, key = '', ...others] = text.split(/\s+/).filter((line) => line !== '')
  if (kind !== '/key/swarm/psk/1.0.0/' || others.length > 0) return undefined
  if (encoding === '/base64/' && /^[\w+/]{43}=$/.test(key)) return toHex(Buffer.from(key, 'base64'))
  return encoding === '/base16/' ? key : undefined
}

/** An invitation to a network, or a file with one. It may contain the key of a private network. */
export const parseInvitationValue: Parser<SecretValue<Invitation>> = allowFromFile((content) => {
  const invitation = parseInvitation(content)
  return isErr(invitation)
    ? rejectValue(`an invitation, as gossip-price network invite prints it (${invitation.error})`)
    : { value: new SecretValue(invitation) }
})

function parseHexKey(text: string): Uint8Array | undefined {
  const digits = /^(?:0x)?([0-9a-fA-F]{64})$/.exec(text)?.[1]
  return digits === undefined ? undefined : fromHex(`0x${digits.toLowerCase()}`)
}

/**
 * Signers, separated by commas, semicolons or spaces, or `@FILE` with them and with comments from # to the end of a line.
 * The file may come from a spreadsheet, with quotes, empty cells and a heading.
 */
export const parseSigners: Parser<SignerSet> = allowFromFile((content, file) => {
  const items = file === undefined ? splitList(content) : splitFile(content, file)
  const parsed = items.map(({ item, label }) => ({
    label,
    entry: item === '' ? { expected: EXPECTED_NO_EMPTY_ITEM } : parseSignerEntry(item),
  }))
  const entries = parsed.flatMap(({ entry }) => ('address' in entry ? entry : []))
  const repeated = findOverlappingEntries(entries)
  const faults = parsed.flatMap(({ label, entry }): ParseProblem | readonly ParseProblem[] => {
    if ('expected' in entry) return { item: label, expected: `${entry.expected}${mayBeFile(label) ? OR_FILE : ''}` }
    return repeated.has(entry) ? { item: label, expected: 'every address once, or in rounds that do not overlap' } : []
  })
  if (faults.length > 0) return { faults }
  // An empty file must not open a network that was meant to be closed.
  return entries.length === 0
    ? rejectValue('at least one address, or an empty GP_SIGNERS for an open network')
    : { value: createSignerSet(entries) }
})

const OR_FILE = ', or @ and the name of a file with addresses'

function mayBeFile(item: string): boolean {
  return /^[^@]/.test(item) && !/^0x/i.test(item)
}

/** An item, and how a problem names it. */
interface Item {
  readonly item: string
  readonly label: string
}

function splitList(text: string): readonly Item[] {
  const items = text
    .replace(/["']/g, ' ')
    .trim()
    .split(/\s*[,;]\s*|\s+/)
  return items.map((item) => ({ item, label: item }))
}

const HEADING = /^\D*(?:addres|adres|signer|account|wallet)\D*$/i

/** Items are named by their lines, so that the content of the file is not shown. */
function splitFile(content: string, file: string): readonly Item[] {
  const lines = content.split('\n').map((line) => line.split(/[\s,;"']+/).filter((item) => item !== ''))
  const first = lines.findIndex((items) => items.length > 0)
  return lines.flatMap((items, index) => {
    if (index === first && HEADING.test(items.join(' '))) return []
    return items.map((item) => ({ item, label: `${file} line ${index + 1}` }))
  })
}

/** The certificates in a PEM file, in base64. */
export const parseCertificates: Parser<readonly string[]> = (text, files) => {
  const parsed = parsePem(text.replace(/^@?/, '@'), files)
  return 'value' in parsed ? parsed : rejectValue(PEM)
}

const PEM = 'an existing file with certificates in PEM; openssl x509 -in FILE.crt -out FILE.pem converts others'

const parsePem = allowFromFile((content) => {
  const blocks = content.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [content]
  try {
    return { value: blocks.map((block) => new X509Certificate(block).raw.toString('base64')) }
  } catch {
    return rejectValue(PEM)
  }
})
