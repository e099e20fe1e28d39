import type { Certificate } from './certificate.ts'

const ANY_POLICY = '2.5.29.32.0'

/**
 * Processes certificate policies as in RFC 5280, section 6.1. We accept any policy, so a path can fail only if one of its own
 * certificates requires an explicit policy. For the same reason, it is enough to track the deepest level of the RFC's
 * `valid_policy_tree`.
 *
 * @param path - from the certificate that the trust anchor issued down to the signer's, without the anchor
 */
export function satisfiesPolicyConstraints(path: readonly Certificate[]): boolean {
  // These counters are named after the RFC's state variables. Each is the number of certificates that may still follow before
  // its restriction takes effect.
  let explicitPolicy = Infinity
  let policyMapping = Infinity
  let inhibitAnyPolicy = Infinity
  let expectedPolicies: ReadonlySet<string> = new Set([ANY_POLICY])

  for (const [index, certificate] of path.entries()) {
    const { policyConstraints, policyMappings = [], isSelfIssued } = certificate
    const isSigner = index === path.length - 1
    const allowsAnyPolicy = inhibitAnyPolicy > 0 || (isSelfIssued && !isSigner)
    const validPolicies = findValidPolicies(certificate, expectedPolicies, allowsAnyPolicy)
    if (isSigner) {
      // The signer's certificate would decrement the counter once more, so 1 already means that the restriction applies.
      const requiresPolicy = explicitPolicy <= 1 || policyConstraints?.requireExplicitPolicy === 0
      return validPolicies.length > 0 || !requiresPolicy
    }

    const mapsAnyPolicy = policyMappings.some((mapping) => Object.values(mapping).includes(ANY_POLICY))
    if (mapsAnyPolicy) return false
    expectedPolicies = new Set(validPolicies.flatMap((policy) => mapPolicy(policy, certificate, policyMapping > 0)))

    // A self-issued certificate doesn't decrement the counters.
    const step = isSelfIssued ? 0 : 1
    explicitPolicy = Math.min(explicitPolicy - step, policyConstraints?.requireExplicitPolicy ?? Infinity)
    policyMapping = Math.min(policyMapping - step, policyConstraints?.inhibitPolicyMapping ?? Infinity)
    inhibitAnyPolicy = Math.min(inhibitAnyPolicy - step, certificate.inhibitAnyPolicy ?? Infinity)
  }
  return true
}

/** Returns the policies that hold for the whole path down to this certificate (section 6.1.3, step d). */
function findValidPolicies(
  { certificatePolicies = [] }: Certificate,
  expectedPolicies: ReadonlySet<string>,
  allowsAnyPolicy: boolean,
): readonly string[] {
  const matching = certificatePolicies.filter(
    (policy) => policy !== ANY_POLICY && (expectedPolicies.has(policy) || expectedPolicies.has(ANY_POLICY)),
  )
  const inheritsAll = allowsAnyPolicy && certificatePolicies.includes(ANY_POLICY)
  return inheritsAll ? [...new Set([...matching, ...expectedPolicies])] : matching
}

/** Returns the policies that are equivalent to this one in the next certificate (section 6.1.4, step b). */
function mapPolicy(policy: string, { policyMappings = [] }: Certificate, allowsMapping: boolean): readonly string[] {
  const mappings = policyMappings.filter(({ issuerDomainPolicy }) => issuerDomainPolicy === policy)
  if (mappings.length === 0) return [policy]
  return allowsMapping ? mappings.map(({ subjectDomainPolicy }) => subjectDomainPolicy) : []
}
