import versions from '../../../scripts/node-versions.json' with { type: 'json' }

/**
 * Returns a warning if a version of Node.js, such as `26.1.0`, has known security flaws. The npm scripts apply the same rule in
 * scripts/node-versions.js, which has to run on versions that can't load TypeScript.
 */
export function describeNodejsFlaws(version: string): string | undefined {
  const major = Number.parseInt(version, 10)
  const minimum = versions.patched.find((candidate) => Number.parseInt(candidate, 10) >= major)
  if (minimum === undefined || version.localeCompare(minimum, 'en', { numeric: true }) >= 0) return undefined
  return `Node.js ${version} has known security flaws: install ${minimum} or a later update. In a container, use a newer image, or rebuild it with --pull`
}
