import type { Components } from '../../lib/components.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import { throttleWarnings } from '../../lib/throttle-warnings.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { MAX_STATUS_AHEAD_MS, isListedAt } from './status-receiver.ts'

/** The peer id that a signer has reported as its own in a status. */
export interface PeerClaim {
  readonly signer: Address
  readonly peerId: string
  /** The timestamp of the status, on the signer's clock. */
  readonly sentAt: number
}

/** Stores the last claim of each signer on disk. */
export interface SavedPeerClaims {
  load(): readonly PeerClaim[]
  save(claim: PeerClaim): void
}

interface SignerPeersComponents extends Pick<Components, 'clock' | 'logger'> {
  readonly settings: SettingsByRound
  /** Without this, the claims are forgotten when the process ends. */
  readonly savedClaims?: SavedPeerClaims | undefined
}

/**
 * Remembers the last peer id that each listed signer has claimed. Unlike a status, a claim never expires and survives restarts.
 * Statuses travel by gossip, so a peer that can suppress them could otherwise turn honest signers into strangers to each other.
 *
 * Nothing is remembered in an open network, where anybody can create any number of signers.
 */
export class SignerPeers {
  readonly #components: SignerPeersComponents
  readonly #claims = new Map<Address, PeerClaim>()
  /** Several signers can claim the same peer id, because nothing stops a signer from making a false claim. */
  readonly #claimantsByPeer = new Map<string, Set<Address>>()
  readonly #savedPeerIds = new Map<Address, string>()

  constructor(components: SignerPeersComponents) {
    this.#components = { ...components, logger: throttleWarnings(components) }
    this.#withSavedClaims((saved) => {
      for (const claim of saved.load()) {
        this.#set(claim)
        this.#savedPeerIds.set(claim.signer, claim.peerId)
      }
    })
  }

  /** Records the claim in a verified status of a listed signer, unless a newer claim is known. */
  record(claim: PeerClaim): void {
    if (this.#components.settings.signers.open || this.#isOutdated(claim)) return
    this.#set(claim)

    // Nearly every status repeats the same peer id, which needs no write.
    if (this.#savedPeerIds.get(claim.signer) === claim.peerId) return
    this.#withSavedClaims((saved) => {
      saved.save(claim)
      this.#savedPeerIds.set(claim.signer, claim.peerId)
    })
  }

  findPeer(signer: Address): string | undefined {
    return this.#claims.get(signer)?.peerId
  }

  /** Returns the listed signers whose last claim is this peer id. */
  getSigners(peerId: string): readonly Address[] {
    const { clock, settings } = this.#components
    const claimants = this.#claimantsByPeer.get(peerId)
    if (claimants === undefined || settings.signers.open) return []
    const { wallMs } = clock.now()
    return [...claimants].filter((signer) => isListedAt(settings, signer, wallMs))
  }

  /** Returns the peer ids of all listed signers that have ever made a claim. */
  getPeers(): readonly string[] {
    return [...this.#claimantsByPeer.keys()].filter((peerId) => this.getSigners(peerId).length > 0)
  }

  /** Anybody can replay a status from before the signer changed its peer id. */
  #isOutdated({ signer, sentAt }: PeerClaim): boolean {
    const known = this.#claims.get(signer)
    if (known === undefined) return false
    // A claim from the future was accepted while the local clock was wrong. It must not block newer claims until its time comes.
    const isFromFuture = known.sentAt > this.#components.clock.now().wallMs + MAX_STATUS_AHEAD_MS
    return sentAt < known.sentAt && !isFromFuture
  }

  #set(claim: PeerClaim): void {
    const { signer, peerId } = claim
    const previousPeerId = this.findPeer(signer)
    if (previousPeerId !== undefined && previousPeerId !== peerId) {
      const claimants = this.#claimantsByPeer.get(previousPeerId)
      claimants?.delete(signer)
      if (claimants?.size === 0) this.#claimantsByPeer.delete(previousPeerId)
    }
    this.#claims.set(signer, claim)
    getOrInsert(this.#claimantsByPeer, peerId, () => new Set()).add(signer)
  }

  /** Disk errors are only logged, because the next status repeats the claim. */
  #withSavedClaims(operation: (saved: SavedPeerClaims) => void): void {
    const { savedClaims, logger } = this.#components
    if (savedClaims === undefined) return
    try {
      operation(savedClaims)
    } catch (error) {
      logger.warn("failed to load or save the signers' peer ids; check the disk that holds GP_DATADIR", { error })
    }
  }
}
