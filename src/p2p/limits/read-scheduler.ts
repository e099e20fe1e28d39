import type { MultiaddrConnection } from '@libp2p/interface'
import type { Clock } from '../../lib/clock.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import { MeteredConnection } from '../connection/metered-connection.ts'
import type { UnknownPeerBudget } from './unknown-peer-budget.ts'

const KIB = 1024

/** Only this much of a connection is read before its peer is admitted. A handshake takes about 400 bytes, or 1,300 with an RSA key. */
export const HANDSHAKE_BYTES: number = 2 * KIB
/** After this much from known peers, the event loop runs. A socket alone would deliver 2 MiB without a break. */
export const BYTES_BETWEEN_BREAKS: number = 64 * KIB
/** The most that is read from one known peer's connection while others are waiting. */
const BYTES_PER_TURN = 16 * KIB
/** Even the smallest chunk has to pass through all layers. */
const MIN_BYTES_PER_TURN = 64

interface Reader {
  readonly connection: MeteredConnection
  /** Undefined until the peer is admitted. */
  peerId: string | undefined
  handshakeBytesLeft: number
}

/**
 * Decides when the bytes of each connection are read, whether it is direct or relayed. libp2p itself processes them as fast as they
 * arrive. They wait before they are decrypted, so this covers every protocol.
 *
 * Unknown peers wait for their budget. Known peers have no budget, but take turns, so that none of them can hold up the event loop.
 */
export class ReadScheduler {
  readonly #budget: UnknownPeerBudget
  /** The connections of known peers that have a backlog, in the order of their next turns. */
  readonly #waiting = new Set<MeteredConnection>()
  readonly #endOfBreak: ScheduledTask
  #bytesUntilBreak = BYTES_BETWEEN_BREAKS
  #isReading = false

  constructor({ clock }: { readonly clock: Clock }, budget: UnknownPeerBudget) {
    this.#budget = budget
    this.#endOfBreak = new ScheduledTask({ clock }, () => {
      this.#bytesUntilBreak = BYTES_BETWEEN_BREAKS
      this.#readKnownPeers()
    })
  }

  /**
   * Takes over a transport's new connection.
   *
   * @param upgrade - runs the handshakes, and resolves if the peer is admitted
   */
  async add<T>(raw: MultiaddrConnection, upgrade: (connection: MeteredConnection) => Promise<T>): Promise<T> {
    const connection = new MeteredConnection(raw, () => this.#read(reader))
    const reader: Reader = { connection, peerId: undefined, handshakeBytesLeft: HANDSHAKE_BYTES }
    try {
      const upgraded = await upgrade(connection)
      reader.peerId = connection.peerId
      if (connection.hasBacklog) this.#read(reader)
      return upgraded
    } catch (error) {
      connection.abort(error as Error)
      throw error
    }
  }

  #read(reader: Reader): void {
    const { connection, peerId } = reader
    if (peerId === undefined) {
      while (connection.hasBacklog && reader.handshakeBytesLeft > 0) {
        reader.handshakeBytesLeft -= connection.release(reader.handshakeBytesLeft)
      }
    } else if (this.#budget.appliesTo(peerId)) {
      this.#budget.enqueue(connection, { peerId, onKnown: () => this.#read(reader) })
    } else {
      this.#waiting.add(connection)
      this.#readKnownPeers()
    }
  }

  #readKnownPeers(): void {
    // Reading from a relay delivers data to the connections that it carries, which leads back here.
    if (this.#isReading) return
    this.#isReading = true
    try {
      // The loop also visits the connections that are added while it runs.
      for (const connection of this.#waiting) {
        if (this.#bytesUntilBreak <= 0) return this.#endOfBreak.runWithin(0)
        this.#waiting.delete(connection)
        if (!connection.hasBacklog) continue
        this.#bytesUntilBreak -= Math.max(MIN_BYTES_PER_TURN, connection.release(BYTES_PER_TURN))
        if (connection.hasBacklog) this.#waiting.add(connection)
      }
    } finally {
      this.#isReading = false
    }
  }
}
