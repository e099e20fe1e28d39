import type { Components } from '../../lib/components.ts'
import { throttleWarnings } from '../../lib/throttle-warnings.ts'
import type { PeerExchange } from '../../p2p/sync/peer-exchange.ts'
import type { VersionFetcher } from '../../p2p/sync/peer-versions.ts'
import { type MembersMessage, NOTHING_PENDING } from './members-message.ts'
import type { NetworkAgreement } from './network-agreement.ts'

/**
 * After an exchange, this node counts as having that peer's versions for this long, or for one round if that is shorter. It saves a
 * request for a session that follows a new connection, and keeps broadcasts and sessions together within the peer's rate limit.
 */
const RECENT_EXCHANGE_MS = 10_000
/** A request times out well before this, so an older response means that the machine was suspended while it was under way. */
const MAX_RESPONSE_AGE_MS = 30_000

const UNREADABLE_VERSIONS_MESSAGE =
  'not syncing with a peer that sent invalid network versions. If this happens with all peers, update gossip-price and Node.js here'

interface VersionFetcherComponents extends Pick<Components, 'clock' | 'logger'> {
  readonly agreement: NetworkAgreement
  readonly exchange: PeerExchange<MembersMessage>
  /** Returns the message with which this node starts a full exchange. */
  readonly createMessage: () => MembersMessage
  readonly decodeResponse: (bytes: Uint8Array) => Promise<MembersMessage>
}

/**
 * Sync and finality depend on this request, so it has nothing to do with approvals and join requests. Other people make those, and
 * could use them to make an exchange between two honest nodes fail.
 */
export function createVersionFetcher(components: VersionFetcherComponents): VersionFetcher {
  const { agreement, exchange, createMessage, decodeResponse, logger } = components
  const throttledLogger = throttleWarnings(components)

  async function decodeOrWarn(bytes: Uint8Array, peerId: string): Promise<MembersMessage> {
    try {
      return await decodeResponse(bytes)
    } catch (error) {
      throttledLogger.warn(UNREADABLE_VERSIONS_MESSAGE, { peer: peerId, error })
      throw error
    }
  }

  /**
   * Other messages report an older version to request missing signatures. Some signatures never come, so that would download the
   * same versions before every sync. So would reporting only what is saved, while the disk is full.
   */
  function createRequest(): MembersMessage {
    return { ...createMessage(), ...NOTHING_PENDING, newest: agreement.chain.at(-1)?.id ?? null }
  }

  /** A response has only a limited number of versions. */
  async function fetchAll(peerId: string): Promise<void> {
    let knownCount: number
    do {
      knownCount = agreement.chain.length
      await exchange.query(peerId, createRequest(), (bytes) => decodeOrWarn(bytes, peerId))
    } while (agreement.chain.length > knownCount)
  }

  return async (peerId) => {
    const recentMs = Math.min(RECENT_EXCHANGE_MS, agreement.next.parent?.interval ?? 0)
    if (!exchange.getPeers().includes(peerId) || exchange.getExchangeAgeMs(peerId) < recentMs) return true
    try {
      await fetchAll(peerId)
      return exchange.getExchangeAgeMs(peerId) < MAX_RESPONSE_AGE_MS
    } catch (error) {
      logger.debug("failed to get a peer's network versions", { peer: peerId, error })
      return false
    }
  }
}
