/**
 * Decides which network the browser peer trusts, and remembers that decision across visits. The network is identified by its
 * fingerprint (`pin`). That is the hash of a network version (a signed list of members), or of a static network's settings.
 */

import { fetchJson } from '../../api/web/site/api-client.ts'
import type { Network } from '../../api/web/site/api-types.ts'
import type { Pin } from '../../api/web/site/pin.ts'
import { isErr } from '../../lib/result.ts'
import type { Hex } from '../../protocol/hex.ts'
import { getVersionId } from '../../protocol/members/network-version.ts'
import type { PeerDatabase } from './database.ts'
import { type PinnedNetwork, TrustedNetwork, UnconfirmedPinError } from './trusted-network.ts'

/** The name under which the pinned network is stored in the database. */
const STORAGE_KEY = 'trust'

/**
 * Returns the network to trust. The fingerprint in the page's URL comes first, then the network from an earlier visit, and
 * finally whatever the page's node reports.
 *
 * @throws {UnconfirmedPinError} if the fingerprint in the URL is malformed, or if the node's network doesn't match it
 */
export async function resolvePinnedNetwork(database: PeerDatabase, linkFingerprint: Pin): Promise<PinnedNetwork> {
  if (isErr(linkFingerprint)) throw new UnconfirmedPinError('malformed', linkFingerprint.error)
  const stored = await database.getValue<PinnedNetwork>(STORAGE_KEY)

  if (stored !== undefined) {
    if (linkFingerprint === null) return stored
    const versionIds: readonly Hex[] = stored.versions.map(({ version }) => getVersionId(version))
    const isSameNetwork = linkFingerprint === stored.pin || versionIds.includes(linkFingerprint)
    if (isSameNetwork) {
      // Keep the fingerprint of the newer version, because it identifies all earlier versions too, and so rules out more forks.
      const isLinkNewer = versionIds.indexOf(linkFingerprint) > versionIds.indexOf(stored.pin)
      if (stored.from === 'link' && !isLinkNewer) return stored

      const pin = isLinkNewer ? linkFingerprint : stored.pin
      const confirmed: PinnedNetwork = { ...stored, pin, from: 'link', sinceMs: Date.now() }
      await savePinnedNetwork(database, confirmed)
      return confirmed
    }
  }

  // The browser hasn't seen this network before. Store only the versions that match the fingerprint, and drop all old prices.
  const fetched = await fetchPinnedNetwork(linkFingerprint)
  const { versions } = new TrustedNetwork(fetched)
  await database.clear()
  await savePinnedNetwork(database, { ...fetched, versions })
  return fetched
}

export function savePinnedNetwork(database: PeerDatabase, network: PinnedNetwork): Promise<void> {
  return database.setValue(STORAGE_KEY, network)
}

/** Fetches the network's description from the node that serves the page. The node's fingerprint is used if the link has none. */
export async function fetchPinnedNetwork(linkFingerprint: Hex | null): Promise<PinnedNetwork> {
  const [network, versions] = await Promise.all([
    fetchJson<Network>('/v1/network'),
    fetchJson<PinnedNetwork['versions']>('/v1/network/versions'),
  ])
  const pin = linkFingerprint ?? (network.pin as Hex | null | undefined)
  if (pin === null || pin === undefined) {
    throw new Error("This node does not know the network's signers. Open /peer on a signing node instead.")
  }
  return { pin, from: linkFingerprint === null ? 'node' : 'link', sinceMs: Date.now(), network, versions }
}
