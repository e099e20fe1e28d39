import { escapeUnprintable } from '../../lib/text.ts'
import { equalBytes } from '../hex.ts'
import { verifySignature } from './algorithms.ts'
import type { Certificate } from './certificate.ts'
import { isSameName } from './names.ts'
import { validatePath } from './path-validation.ts'
import { UnverifiedTimestampError, isUnsupportedAlgorithmError } from './timestamp-error.ts'

interface PathOptions {
  readonly subtle: SubtleCrypto
  /** The trusted certificates. An anchor can be a root, an intermediate CA or the signer's own certificate. */
  readonly anchors: readonly Certificate[]
  /** The untrusted certificates that came with the timestamp. */
  readonly intermediates: readonly Certificate[]
  /** The time at which the certificates must have been valid. */
  readonly timeMs: number
}

interface CandidatePath {
  /** From the topmost issuer found so far down to the signer's certificate. */
  readonly certificates: readonly [Certificate, ...Certificate[]]
  /** Set if one of the signatures in the path couldn't be checked, because its algorithm is not supported. */
  readonly algorithmError?: UnverifiedTimestampError | undefined
}

/** A few certificates that sign each other can form millions of paths, hence this limit. Real timestamps need under 10 checks. */
const MAX_SIGNATURE_CHECKS = 100

/**
 * Verifies that a valid certification path leads from a trust anchor to the signer of a timestamp. Cross-signed and renewed
 * certificates can form several paths, and one valid path is enough.
 *
 * @throws {UnverifiedTimestampError} if no path is valid. It is the error of the shortest path, or has the code
 *   `unknown-authority` if there is no path at all.
 */
export async function verifyCertificatePath(signer: Certificate, options: PathOptions): Promise<void> {
  let firstError: UnverifiedTimestampError | undefined
  for await (const path of findPaths(signer, options)) {
    const error = findPathError(path, options.timeMs)
    if (error === undefined) return
    firstError ??= error
  }
  if (firstError !== undefined) throw firstError

  const authority = escapeUnprintable(getAuthorityName(signer))
  throw new UnverifiedTimestampError('unknown-authority', `${authority} is not a trusted authority`)
}

function findPathError(path: CandidatePath, timeMs: number): UnverifiedTimestampError | undefined {
  if (path.algorithmError !== undefined) return path.algorithmError

  const invalid = validatePath(path.certificates, timeMs)
  if (invalid === undefined) return undefined
  return new UnverifiedTimestampError('invalid-chain', `its certificate chain is invalid: ${invalid.error}`)
}

export function getAuthorityName({ subject }: Certificate): string {
  return subject.organizationName ?? subject.commonName ?? 'an unnamed organization'
}

/** Yields the paths that start at a trust anchor, shortest first. */
async function* findPaths(signer: Certificate, options: PathOptions): AsyncGenerator<CandidatePath> {
  const { subtle, anchors, intermediates } = options
  const isAnchor = ({ encoded }: Certificate): boolean => anchors.some((anchor) => equalBytes(anchor.encoded, encoded))
  const possibleIssuers = [...anchors, ...intermediates.filter((certificate) => !isAnchor(certificate))]
  let remainingChecks = MAX_SIGNATURE_CHECKS

  // This is a breadth-first search: the loop also visits the paths that it appends to the queue.
  const queue: CandidatePath[] = [{ certificates: [signer] }]
  for (const path of queue) {
    const [top] = path.certificates
    if (isAnchor(top)) {
      yield path
      continue
    }
    for (const issuer of possibleIssuers) {
      if (remainingChecks === 0) break
      if (!isSameName(issuer.subject, top.issuer) || path.certificates.includes(issuer)) continue
      remainingChecks--
      const extended = await extendPath(subtle, path, issuer)
      if (extended !== undefined) queue.push(extended)
    }
  }
}

/** Puts an issuer on top of a path. Returns undefined if it didn't sign the topmost certificate. */
async function extendPath(
  subtle: SubtleCrypto,
  path: CandidatePath,
  issuer: Certificate,
): Promise<CandidatePath | undefined> {
  const [top] = path.certificates
  const extended: CandidatePath = { ...path, certificates: [issuer, ...path.certificates] }
  try {
    const isSignedByIssuer = await verifySignature(subtle, issuer.subjectPublicKeyInfo, top.signed)
    return isSignedByIssuer ? extended : undefined
  } catch (error) {
    // An unsupported algorithm is only reported if this path reaches an anchor and no other path is valid.
    if (isUnsupportedAlgorithmError(error)) return { ...extended, algorithmError: error }
    throw error
  }
}
