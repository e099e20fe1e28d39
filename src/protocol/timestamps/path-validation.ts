import { escapeUnprintable } from '../../lib/text.ts'
import { type Certificate, isValidAt } from './certificate.ts'
import { satisfiesPolicyConstraints } from './certificate-policies.ts'
import { type GeneralName, isNameAllowed } from './names.ts'

/**
 * The rules for a certification path (RFC 5280, section 6.1), apart from signatures and revocation. Like OpenSSL, we also apply
 * the trust anchor's own validity period and constraints, which RFC 5280 leaves optional.
 */

const TIME_STAMPING = '1.3.6.1.5.5.7.3.8'
const ANY_EXTENDED_KEY_USAGE = '2.5.29.37.0'

/**
 * Returns why a path is invalid, or undefined if it is valid.
 *
 * @param path - from the trust anchor down to the signer's certificate, each issued by the one before it
 * @param timeMs - the time at which the certificates must have been valid
 */
export function findPathProblem(path: readonly Certificate[], timeMs: number): string | undefined {
  for (const [index, certificate] of path.entries()) {
    const issued = path.slice(index + 1)
    const problem =
      findGeneralProblem(certificate, timeMs) ??
      (issued.length === 0 ? findSignerProblem(certificate) : findIssuerProblem(certificate, issued, index === 0))
    if (problem !== undefined) return `${formatName(certificate)} ${problem}`
  }
  return satisfiesPolicyConstraints(path.slice(1)) ? undefined : 'the certificates violate their policy constraints'
}

function findGeneralProblem(certificate: Certificate, timeMs: number): string | undefined {
  if (!isValidAt(certificate, timeMs)) return 'had expired or was not yet valid at the time of the timestamp'
  const [unknownExtension] = certificate.unknownCriticalExtensions
  return unknownExtension && `has an unsupported critical extension (${unknownExtension})`
}

/** A timestamp authority's key must be reserved for timestamps (RFC 3161, section 2.3). */
function findSignerProblem({ extKeyUsage, keyUsage }: Certificate): string | undefined {
  if (extKeyUsage?.purposes.join() !== TIME_STAMPING || !extKeyUsage.critical) {
    return 'is not reserved for timestamps (extendedKeyUsage must be critical and contain only timeStamping)'
  }
  if (keyUsage === undefined) return undefined
  const isOnlyForSigning = keyUsage.every((usage) => usage === 'digitalSignature' || usage === 'nonRepudiation')
  if (keyUsage.length > 0 && isOnlyForSigning) return undefined
  return 'is not reserved for signatures (keyUsage must contain only digitalSignature or nonRepudiation)'
}

/** @param issued - the certificates below this one, ending with the signer's */
function findIssuerProblem(issuer: Certificate, issued: readonly Certificate[], isAnchor: boolean): string | undefined {
  const { basicConstraints, keyUsage, extKeyUsage, nameConstraints } = issuer
  const isCa = basicConstraints?.cA ?? (isAnchor && isLegacyCa(issuer))
  if (!isCa) return 'is not a certificate authority (basicConstraints)'
  if (keyUsage?.includes('keyCertSign') === false) return 'may not sign certificates (keyUsage)'

  // This rule goes beyond RFC 5280 and OpenSSL. Without it, any CA that is restricted to websites could issue timestamps.
  const allowsTimestamps = extKeyUsage?.purposes.some((id) => id === TIME_STAMPING || id === ANY_EXTENDED_KEY_USAGE)
  if (allowsTimestamps === false) return 'may not certify timestamp authorities (extendedKeyUsage)'

  // A CA issues a certificate to itself when it changes its key. Neither of the following constraints applies to those.
  const intermediates = issued.slice(0, -1).filter(({ isSelfIssued }) => !isSelfIssued)
  if (intermediates.length > (basicConstraints?.pathLenConstraint ?? Infinity)) {
    return 'has more certificate authorities below it than it allows (pathLenConstraint)'
  }
  if (nameConstraints === undefined) return undefined
  const violator = [...intermediates, ...issued.slice(-1)].find(
    (certificate) => !listNames(certificate).every((name) => isNameAllowed(name, nameConstraints)),
  )
  return violator && `may not certify the names of ${formatName(violator)} (nameConstraints)`
}

/** Old roots have no basicConstraints. OpenSSL accepts them in these two cases. */
function isLegacyCa({ version, isSelfIssued, keyUsage }: Certificate): boolean {
  return (version === 1 && isSelfIssued) || keyUsage !== undefined
}

function listNames({ subject, subjectAltName = [] }: Certificate): readonly GeneralName[] {
  const names = [...subjectAltName]
  if (subject.rdnSequence.length > 0) names.push({ form: 'directoryName', name: subject })
  for (const text of subject.emailAddresses) names.push({ form: 'rfc822Name', text })
  return names
}

function formatName({ subject }: Certificate): string {
  return `"${escapeUnprintable(subject.commonName ?? subject.organizationName ?? '')}"`
}
