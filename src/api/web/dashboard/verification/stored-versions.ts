/**
 * Remembers the network versions (signed lists of members) that this browser has verified against the fingerprint in the page's
 * URL. If a node later reports conflicting versions, the remembered ones win.
 */

const STORAGE_KEY = 'gossip-price-versions'

interface StoredVersions {
  readonly pin: string
  readonly versions: readonly unknown[]
}

/** Returns the stored versions if they belong to this fingerprint. The worker verifies them again before it uses them. */
export function loadStoredVersions(pin: string): readonly unknown[] {
  try {
    const stored = JSON.parse(localStorage.getItem(STORAGE_KEY) ?? 'null') as StoredVersions | null
    return stored?.pin === pin ? stored.versions : []
  } catch {
    // Storage is disabled, or its content is not valid JSON.
    return []
  }
}

export function storeVersions(stored: StoredVersions): void {
  try {
    localStorage.setItem(STORAGE_KEY, JSON.stringify(stored))
  } catch {
    // Storage is disabled or full. The next visit will verify the node's versions from scratch.
  }
}
