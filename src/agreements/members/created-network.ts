// Keeps the node that creates a network from adopting another one. A founder's key may have created a network with the
// same name before, for example as a trial, and the signatures on that network's versions are just as valid.

import type { Err } from '../../lib/result.ts'
import { type NetworkVersion, type VersionId, getVersionId } from '../../protocol/members/network-version.ts'
import { type VersionChain, validateChain } from '../../protocol/members/version-chain.ts'
import type { SavedNetwork } from './saved-network.ts'

/** The founder signs a new first version in every round until all members have signed. Only recent ones can prevail. */
const MAX_CREATED_VERSIONS = 64

/** Returns the value that {@link SavedNetwork.createdVersions} must have on disk before the node signs `version`. */
export function addCreatedVersion(saved: SavedNetwork, version: NetworkVersion): readonly VersionId[] | undefined {
  const isCreating = saved.draft !== undefined && saved.chain.length === 0
  if (!isCreating) return saved.createdVersions
  return [...(saved.createdVersions ?? []), getVersionId(version)].slice(-MAX_CREATED_VERSIONS)
}

/** On the node that has created its network, refuses a valid chain whose first version was created somewhere else. */
export function validateCreatedHere(saved: SavedNetwork, offered: VersionChain): Err | undefined {
  const { network, root, draft, chain, decisions, createdVersions = [] } = saved
  const [first] = offered
  if (draft === undefined || first === undefined) return undefined

  // Releases up to 1.12 don't save `createdVersions`.
  const localIds = [...createdVersions, chain[0]?.id, decisions.signed && getVersionId(decisions.signed)]
  if (localIds.includes(first.id)) return undefined
  // Anybody can make up an invalid chain, so it proves nothing about the key. The agreement refuses it.
  if (validateChain([first], root) !== undefined) return undefined

  const place = chain.length === 0 ? 'here' : 'with this key and a new data directory'
  return {
    error:
      `the key of this node has also created another network named ${network}, whose first version is ${first.id}. This node ` +
      'does not adopt it, but what the key signs is valid in both: create your network again, with a different name or key. ' +
      `To return to the other network instead, run gossip-price network invite on one of its nodes, and gossip-price join INVITATION ${place}`,
  }
}
