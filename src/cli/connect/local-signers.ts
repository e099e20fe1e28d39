// Whom `verify` and `merge` trust if the user has passed neither `--signers` nor `--pin`.

import { createControlClient } from '../../agreements/members/control-socket.ts'
import { describeDatabase, isSameDatabase } from '../../db/connection/database-target.ts'
import type { PinnedNetwork } from '../../db/merge/merge-trust.ts'
import type { Result } from '../../lib/result.ts'
import { toSignerEntries } from '../../protocol/members/network-version.ts'
import { type TrustedSigners, TRUST_ANYONE } from '../../protocol/trust/trust.ts'
import type { DatabaseFlags } from '../options/flags.ts'
import type { TrustFlags } from '../options/trust-flags.ts'
import { findRunningNodes, getSearchDirectories } from './local-nodes.ts'

export interface LocalSigners {
  readonly dataDir: string
  readonly network: string
  readonly trusted: TrustedSigners | PinnedNetwork
  /** Undefined in an open network, in which anybody may sign. */
  readonly members?: { readonly signers: number; readonly quorum: number; readonly intervalMs: number }
}

/** Asks a node on this machine for its signers. It must write to the database at `url`, and belong to `--network` if that is set. */
export async function findLocalSigners(flags: DatabaseFlags & TrustFlags, url: string): Promise<Result<LocalSigners>> {
  const database = describeDatabase(url)
  const { nodes, permissionError } = await findRunningNodes(getSearchDirectories(flags))
  const candidates = nodes
    .filter(({ databaseUrl }) => databaseUrl !== undefined && isSameDatabase(describeDatabase(databaseUrl), database))
    .filter(({ network }) => network === (flags.network ?? network))
  // If several networks share the database, the role tells their nodes apart.
  const node = candidates.find(({ databaseUrl = '' }) => describeDatabase(databaseUrl) === database) ?? candidates[0]
  if (node === undefined) {
    const problem = `the signers are unknown, because no node of ${flags.network ?? 'any network'} on this machine writes to ${database}`
    return { error: permissionError?.message ?? `${problem}: select one with --data-dir, or pass --signers or --pin` }
  }
  const { directory: dataDir, network } = node
  if (node.isOpen) return { dataDir, network, trusted: { ...TRUST_ANYONE, network } }

  const membership = await createControlClient(dataDir).getMembership()
  const { state, version, current, interval: intervalMs } = membership
  if (state === 'founding' || current === undefined || intervalMs === undefined) {
    return { error: "the node doesn't know its network's members yet: wait until it does, or pass --pin" }
  }
  // A statically configured network has no signed versions.
  const trusted =
    version === undefined
      ? { network, signers: toSignerEntries(membership), minimumSigners: current.minimum, intervalMs }
      : { pin: version.id }
  return {
    dataDir,
    network,
    trusted,
    members: { signers: current.members.length, quorum: current.minimum, intervalMs },
  }
}
