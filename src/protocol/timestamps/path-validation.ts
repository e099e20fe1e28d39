import type { Err } from '../../lib/result.ts'
import { escapeUnprintable } from '../../lib/text.ts'
import { satisfiesPolicyConstraints } from './certificate-policies.ts'
import { type Certificate, isValidAt } from './certificate.ts'
import { type GeneralName, isNameAllowed } from './names.ts'

/**
 * The rules for a certification path (RFC 5280, section 6.1), apart from signatures and revocation. Like OpenSSL, we also apply
 * the trust anchor's own validity period and constraints, which RFC 5280 leaves optional.
 */

const TIME_STAMPING = '1.3.6.1.5.5.7.3.8'
const ANY_EXTENDED_KEY_USAGE = '2.5.29.37.0'

/**
 * Validates a path whose signatures have already been verified.
 *
 * @param path - from the trust anchor down to the signer's certificate, each issued by the one before it
 * @param timeMs - the time at which the certificates must have been valid
 */
export function validatePath(path: readonly Certificate[], timeMs: number): Err | undefined {
  for (const [index, certificate] of path.entries()) {
    // The errors of these checks are phrased to follow the name of the certificate.
    const invalid = validateCertificate(certificate, timeMs) ?? validateRole(certificate, index, path)
    if (invalid !== undefined) return { error: `${formatName(certificate)} ${invalid.error}` }
  }

  const pathBelowAnchor = path.slice(1)
  if (!satisfiesPolicyConstraints(pathBelowAnchor)) {
    return { error: 'the certificates violate their policy constraints' }
  }
  return undefined
}

/** Applies the rules that hold for every certificate in a path. */
function validateCertificate(certificate: Certificate, timeMs: number): Err | undefined {
  if (!isValidAt(certificate, timeMs)) return { error: 'had expired or was not yet valid at the time of the timestamp' }

  const [unknownExtension] = certificate.unknownCriticalExtensions
  if (unknownExtension !== undefined) return { error: `has an unsupported critical extension (${unknownExtension})` }
  return undefined
}

/** The last certificate in a path signs the timestamp, and each of the others issues the next certificate. */
function validateRole(certificate: Certificate, index: number, path: readonly Certificate[]): Err | undefined {
  const certificatesBelow = path.slice(index + 1)
  if (certificatesBelow.length === 0) return validateSigner(certificate)

  const isAnchor = index === 0
  return validateIssuer(certificate, certificatesBelow, isAnchor)
}

/** A timestamp authority's key must be reserved for timestamps (RFC 3161, section 2.3). */
function validateSigner({ extKeyUsage, keyUsage }: Certificate): Err | undefined {
  const isOnlyForTimestamps = extKeyUsage?.purposes.join() === TIME_STAMPING && extKeyUsage.critical
  if (!isOnlyForTimestamps) {
    return { error: 'is not reserved for timestamps (extendedKeyUsage must be critical and contain only timeStamping)' }
  }
  if (keyUsage === undefined) return undefined

  const isOnlyForSigning = keyUsage.every((usage) => usage === 'digitalSignature' || usage === 'nonRepudiation')
  if (keyUsage.length > 0 && isOnlyForSigning) return undefined
  return { error: 'is not reserved for signatures (keyUsage must contain only digitalSignature or nonRepudiation)' }
}

/** @param certificatesBelow - the rest of the path, ending with the signer's certificate */
function validateIssuer(
  issuer: Certificate,
  certificatesBelow: readonly Certificate[],
  isAnchor: boolean,
): Err | undefined {
  const { basicConstraints, keyUsage, extKeyUsage, nameConstraints } = issuer
  const isCa = basicConstraints?.cA ?? (isAnchor && isLegacyCa(issuer))
  if (!isCa) return { error: 'is not a certificate authority (basicConstraints)' }
  if (keyUsage?.includes('keyCertSign') === false) return { error: 'may not sign certificates (keyUsage)' }

  // This rule goes beyond RFC 5280 and OpenSSL. Without it, any CA that is restricted to websites could issue timestamps.
  const allowsTimestamps = extKeyUsage?.purposes.some((id) => id === TIME_STAMPING || id === ANY_EXTENDED_KEY_USAGE)
  if (allowsTimestamps === false) return { error: 'may not certify timestamp authorities (extendedKeyUsage)' }

  // A CA issues a certificate to itself when it changes its key. The next two constraints don't apply to such certificates.
  const intermediates = certificatesBelow.slice(0, -1).filter(({ isSelfIssued }) => !isSelfIssued)
  if (intermediates.length > (basicConstraints?.pathLenConstraint ?? Infinity)) {
    return { error: 'has more certificate authorities below it than it allows (pathLenConstraint)' }
  }

  if (nameConstraints === undefined) return undefined
  for (const certificate of [...intermediates, ...certificatesBelow.slice(-1)]) {
    const areNamesAllowed = listNames(certificate).every((name) => isNameAllowed(name, nameConstraints))
    if (!areNamesAllowed) return { error: `may not certify the names of ${formatName(certificate)} (nameConstraints)` }
  }
  return undefined
}

/** Old roots have no basicConstraints. OpenSSL accepts them if they are self-issued version 1 certificates, or have a keyUsage. */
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
