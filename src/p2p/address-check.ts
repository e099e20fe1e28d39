import type { Connection } from '@libp2p/interface'
import { RetrySchedule } from '../lib/backoff.ts'
import { getDialableAddresses, stripPeerId } from './addresses.ts'
import { DIRECT_DIAL_BACKOFF, closeAfterOverlap, toDialTargets } from './dialer.ts'
import type { HostComponents } from './host-types.ts'
import { DIAL_TIMEOUT_MS } from './host.ts'

interface Replacement {
  readonly dials: RetrySchedule
  connection?: Connection
}

/**
 * Moves a connection to an address that the peer itself announces. Addresses from the DHT or an invitation are not signed, so one
 * may lead through a dishonest peer's TCP proxy. Such a connection looks direct, but the proxy can stall it just as a relay can.
 *
 * If no announced address works, as with a forwarded port that the peer doesn't know about, the connection stays.
 */
export class AddressCheck {
  readonly #components: HostComponents<'clock' | 'random' | 'logger'>
  readonly #trusted = new WeakSet<Connection>()
  readonly #replacements = new WeakMap<Connection, Replacement>()

  constructor(components: HostComponents<'clock' | 'random' | 'logger'>) {
    this.#components = components
  }

  /** Call this regularly for a direct connection. Only the side that dialed can tell which address it has used. */
  check(connection: Connection, signal: AbortSignal): void {
    const { host, random } = this.#components
    if (connection.direction !== 'outbound' || connection.status !== 'open' || this.#trusted.has(connection)) return
    const identified = host.services.connectedPeers.getIdentifyResult(connection.remotePeer.toString())
    if (identified === undefined) return

    const remote = stripPeerId(connection.remoteAddr.toString())
    const announced = identified.listenAddrs.map((address) => stripPeerId(address.toString()))
    if (announced.includes(remote)) {
      this.#trusted.add(connection)
      return
    }

    const replacement = this.#replacements.get(connection) ?? { dials: new RetrySchedule(random, DIRECT_DIAL_BACKOFF) }
    this.#replacements.set(connection, replacement)
    if (replacement.connection?.status === 'open') {
      closeAfterOverlap(this.#components, connection, replacement.connection)
      return
    }
    const addresses = getDialableAddresses({ direction: 'outbound', remote, announced })
    const otherAddresses = addresses.filter((address) => address !== remote)
    if (otherAddresses.length > 0) void this.#dialIfDue(connection, replacement, { addresses: otherAddresses, signal })
  }

  async #dialIfDue(
    { remotePeer }: Connection,
    replacement: Replacement,
    { addresses, signal }: { readonly addresses: readonly string[]; readonly signal: AbortSignal },
  ): Promise<void> {
    const { host, clock, logger } = this.#components
    const { monoMs } = clock.now()
    if (!replacement.dials.isDue(monoMs)) return
    // Record a failure in advance. If the dial succeeds, the old connection is closed and this schedule is discarded.
    replacement.dials.recordFailure(monoMs)

    const peer = remotePeer.toString()
    const options = { force: true, signal: AbortSignal.any([signal, AbortSignal.timeout(DIAL_TIMEOUT_MS)]) }
    try {
      replacement.connection = await host.dial(toDialTargets(addresses, peer), options)
      // A connection reports an IP address, which doesn't match an announced host name.
      this.#trusted.add(replacement.connection)
    } catch (error) {
      logger.debug('a signer is not reachable at the addresses that it announces', { peer, error })
    }
  }
}
