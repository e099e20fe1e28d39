import type { PoolView } from '../../core/consensus/statement-pool.ts'
import type { Clock } from '../../lib/clock.ts'
import type { NodeDirectory } from '../../p2p/notices/node-directory.ts'
import type { SignerPeers } from '../../p2p/notices/signer-peers.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { getRoundAt } from '../../protocol/statement.ts'

interface EarlyQuorumOptions {
  readonly clock: Clock
  readonly settings: SettingsByRound
  readonly localSigner: Address
  readonly pool: Pick<PoolView, 'getIds' | 'get'>
  readonly directory: Pick<NodeDirectory, 'getNodes'>
  readonly signerPeers: Pick<SignerPeers, 'getSigners'>
  readonly connectedPeers: () => readonly string[]
}

/**
 * Returns a function that tells whether a node that has just started has found enough signers for a quorum. A status can take
 * ten seconds to arrive, so this also recognizes a signer by a new signature, or by the peer id that it had before.
 */
export function createEarlyQuorumCheck(options: EarlyQuorumOptions): () => boolean {
  const { clock, settings, localSigner } = options
  const startedAtMs = clock.now().wallMs
  return () => {
    if (settings.signers.open) return true
    const round = getRoundAt(clock.now().wallMs, settings.intervalMs)
    // If this node's key isn't listed, all nodes may have been given new keys, while their peer ids have stayed the same.
    const trustsEarlierClaims = settings.signers.allows(localSigner, round)
    const found = new Set([
      localSigner,
      ...listConnectedKeys(options, trustsEarlierClaims),
      ...listSignersSince(options, startedAtMs),
    ])
    const foundSigners = settings.signers.getSignersAt(round).filter((signer) => found.has(signer))
    return foundSigners.length >= settings.at(round).minimumSigners
  }
}

function listConnectedKeys(
  { directory, signerPeers, connectedPeers }: EarlyQuorumOptions,
  trustsEarlierClaims: boolean,
): readonly Address[] {
  const nodesByPeer = Map.groupBy(directory.getNodes(), ({ status }) => status.peerId)
  return connectedPeers().flatMap((peerId) => {
    const nodes = nodesByPeer.get(peerId)
    if (nodes !== undefined) return nodes.map(({ signer }) => signer)
    return trustsEarlierClaims ? signerPeers.getSigners(peerId) : []
  })
}

/** Signatures of older prices show nothing, because any peer can pass them on. */
function listSignersSince({ pool, clock }: EarlyQuorumOptions, sinceMs: number): readonly Address[] {
  return [...pool.getIds()].flatMap((id) => {
    const state = pool.get(id)
    if (state === undefined || state.statement.observedAt < sinceMs) return []
    return Array.from(state.snapshot(clock.now()).signatures.keys())
  })
}
