import { toHex } from '../hex.ts'
import {
  type Asn1Element,
  findField,
  getFieldNumber,
  parseElement,
  readChildren,
  readOid,
  readString,
  requireElement,
} from './asn1.ts'

/** The names in certificates, and the constraints that an issuer can put on them (RFC 5280, sections 4.2.1.10 and 7.1). */

export interface DistinguishedName {
  /** The relative distinguished names, each normalized so that it can be compared with `===`. */
  readonly rdnSequence: readonly string[]
  readonly organizationName: string | undefined
  readonly commonName: string | undefined
  readonly emailAddresses: readonly string[]
}

export type GeneralName =
  | { readonly form: 'directoryName'; readonly name: DistinguishedName }
  | { readonly form: 'rfc822Name' | 'dNSName' | 'uniformResourceIdentifier'; readonly text: string }
  | { readonly form: 'iPAddress'; readonly bytes: Uint8Array }
  /** A form that we can't compare, identified by its ASN.1 tag. */
  | { readonly form: number }

export interface NameConstraints {
  readonly permittedSubtrees: readonly GeneralName[]
  readonly excludedSubtrees: readonly GeneralName[]
}

const COMMON_NAME = '2.5.4.3'
const ORGANIZATION_NAME = '2.5.4.10'
const EMAIL_ADDRESS = '1.2.840.113549.1.9.1'

export function readDistinguishedName(element: Asn1Element | undefined): DistinguishedName {
  const rdns = readChildren(element).map((rdn) => readChildren(rdn).map(readAttribute))
  const getValues = (type: string): readonly string[] => {
    const attributes = rdns.flat().filter((attribute) => attribute.type === type)
    return attributes.flatMap(({ text }) => text ?? [])
  }
  return {
    rdnSequence: rdns.map((attributes) => JSON.stringify(attributes.map(({ normalized }) => normalized).toSorted())),
    organizationName: getValues(ORGANIZATION_NAME)[0],
    commonName: getValues(COMMON_NAME)[0],
    emailAddresses: getValues(EMAIL_ADDRESS),
  }
}

interface NameAttribute {
  readonly type: string
  readonly text: string | undefined
  readonly normalized: string
}

/** Names are compared regardless of their string type, their case and repeated spaces. */
function readAttribute(attributeTypeAndValue: Asn1Element): NameAttribute {
  const [typeElement, valueElement] = readChildren(attributeTypeAndValue)
  const type = readOid(typeElement)
  const value = requireElement(valueElement)
  const text = readString(value)
  if (text === undefined) return { type, text, normalized: `${type}#${toHex(value.encoded)}` }
  return { type, text, normalized: `${type}=${text.normalize('NFKC').toLowerCase().trim().replace(/\s+/g, ' ')}` }
}

export function isSameName(a: DistinguishedName, b: DistinguishedName): boolean {
  return a.rdnSequence.length === b.rdnSequence.length && startsWithName(a, b)
}

function startsWithName(name: DistinguishedName, prefix: DistinguishedName): boolean {
  return prefix.rdnSequence.every((rdn, index) => rdn === name.rdnSequence[index])
}

export function readGeneralName(element: Asn1Element): GeneralName {
  const { tag, content } = element
  const text = new TextDecoder().decode(content)
  // The numbers are the tags of the choices in the RFC's definition of GeneralName.
  switch (getFieldNumber(element) ?? -1) {
    case 1:
      return { form: 'rfc822Name', text }
    case 2:
      return { form: 'dNSName', text }
    case 4:
      return { form: 'directoryName', name: readDistinguishedName(parseElement(content)) }
    case 6:
      return { form: 'uniformResourceIdentifier', text }
    case 7:
      return { form: 'iPAddress', bytes: content }
    default:
      return { form: tag }
  }
}

export function readNameConstraints(element: Asn1Element): NameConstraints {
  const fields = readChildren(element)
  return { permittedSubtrees: readSubtrees(findField(fields, 0)), excludedSubtrees: readSubtrees(findField(fields, 1)) }
}

function readSubtrees(subtrees: Asn1Element | undefined): readonly GeneralName[] {
  if (subtrees === undefined) return []
  // RFC 5280 doesn't use the fields `minimum` and `maximum` that can follow a subtree's `base`.
  return readChildren(subtrees).map((subtree) => readGeneralName(parseElement(subtree.content)))
}

/**
 * Returns whether a name satisfies an issuer's constraints. A constraint applies only to names of the same form, such as DNS
 * names. If a constraint applies but can't be evaluated, the name is rejected.
 */
export function isNameAllowed(name: GeneralName, { permittedSubtrees, excludedSubtrees }: NameConstraints): boolean {
  const permitted = permittedSubtrees.filter(({ form }) => form === name.form)
  const excluded = excludedSubtrees.filter(({ form }) => form === name.form)
  const isPermitted = permitted.length === 0 || permitted.some((base) => isInSubtree(name, base) === true)
  return isPermitted && excluded.every((base) => isInSubtree(name, base) === false)
}

/** Compares two names of the same form. Returns undefined if the name is malformed or its form is unsupported. */
function isInSubtree(name: GeneralName, base: GeneralName): boolean | undefined {
  if ('name' in name && 'name' in base) return startsWithName(name.name, base.name)
  if ('bytes' in name && 'bytes' in base) return isInSubnet(name.bytes, base.bytes)
  if (!('text' in name && 'text' in base)) return undefined
  if (name.form === 'dNSName') return isInDomain(name.text, base.text)
  if (name.form === 'rfc822Name') return matchesMailbox(name.text, base.text)

  // The only remaining form is a URI, whose constraint applies to its host.
  const host = /^[^:/?#]+:\/\/(?:[^/?#]*@)?(?<host>[^:/?#@[]+)/.exec(name.text)?.groups?.['host']
  return host === undefined ? undefined : matchesHost(host, base.text)
}

/** A subnet is an address followed by a mask of the same length. */
function isInSubnet(address: Uint8Array, subnet: Uint8Array): boolean {
  if (subnet.length !== 2 * address.length) return false
  const mask = subnet.subarray(address.length)
  return address.every((byte, index) => ((byte ^ (subnet[index] ?? 0)) & (mask[index] ?? 0)) === 0)
}

/** A constraint on DNS names covers the domain itself and all its subdomains. */
function isInDomain(host: string, domain: string): boolean {
  return domain === '' || matchesHost(host, domain) || matchesHost(host, `.${domain}`)
}

/** A constraint on email addresses is either a complete address or a constraint on the host. */
function matchesMailbox(address: string, constraint: string): boolean | undefined {
  const hostStart = address.lastIndexOf('@') + 1
  if (hostStart === 0) return undefined
  const localPart = constraint.slice(0, constraint.lastIndexOf('@') + 1)
  const isSameLocalPart = localPart === '' || localPart === address.slice(0, hostStart)
  return isSameLocalPart && matchesHost(address.slice(hostStart), constraint.slice(localPart.length))
}

/** `example.com` matches only that host, and `.example.com` matches only its subdomains. */
function matchesHost(host: string, constraint: string): boolean {
  const expected = constraint.toLowerCase()
  return expected.startsWith('.') ? host.toLowerCase().endsWith(expected) : host.toLowerCase() === expected
}
