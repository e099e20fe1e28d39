import type { ConnectionEncrypter, MessageStream, SecuredConnection } from '@libp2p/interface'
import type { Clock } from '../lib/clock.ts'
import type { Components } from '../lib/components.ts'
import type { Logger } from '../lib/logger.ts'
import { ScheduledTask } from '../lib/scheduled-task.ts'
import { throttleWarnings } from '../lib/throttle-warnings.ts'
import { type BucketOptions, TokenBucket } from '../lib/token-bucket.ts'
import { MeteredConnection } from './metered-connection.ts'

const KIB = 1024
const MIB = 1024 * KIB

/** The bytes that a node reads from all unknown peers together. */
export const UNKNOWN_PEERS_BYTE_RATE: BucketOptions = { capacity: MIB, refillPerSecond: 64 * KIB }
/** A bootstrap node without a signer list knows nobody, so its budget must also cover the signers whose traffic it relays. */
export const BYTE_RATE_WITHOUT_SIGNER_LIST: BucketOptions = { capacity: 8 * MIB, refillPerSecond: MIB }

/** These bytes of a connection are free, because its peer is not identified yet. A handshake takes about 300, or 1,200 with an RSA key. */
export const HANDSHAKE_BYTES: number = 2 * KIB
/** The most that is read from one connection before the next one is chosen. */
const BYTES_PER_TURN = 2 * KIB
/** Even the smallest packet costs a system call. */
const MIN_BYTES_PER_TURN = 64
/** While the budget is used up, reading continues at this interval. */
const REFILL_INTERVAL_MS = 100
/** What a connection has sent counts half as much after this time. Otherwise, an old connection would lose against every new one. */
const USAGE_HALF_LIFE_MS = 60_000

interface BudgetOptions {
  readonly rate: BucketOptions
  /** Called for every chunk, because a peer becomes known when its signer's status arrives. */
  readonly isUnknownPeer: (peerId: string) => boolean
}

interface Reader {
  readonly connection: MeteredConnection
  /** Undefined during the handshake. */
  peerId: string | undefined
  handshakeBytesLeft: number
  /** The bytes that the connection had recently been charged for at the given time. */
  usage: { readonly bytes: number; readonly atMs: number }
}

/**
 * Limits how many bytes a node reads from all unknown peers together. It counts them before they are decrypted, so it covers every
 * protocol, and there is only one budget, so new connections and new peer ids don't add to it. Known peers never wait.
 *
 * When the budget is used up, the connection that has recently sent the least is read first. So a flood delays its sender, and not a
 * new signer that has yet to send its first status.
 */
export class UnknownPeerBudget {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #isUnknownPeer: BudgetOptions['isUnknownPeer']
  readonly #bucket: TokenBucket
  /** The connections of unknown peers that have a backlog. */
  readonly #waiting = new Set<Reader>()
  readonly #readTask: ScheduledTask
  #isReading = false

  constructor(components: Pick<Components, 'clock' | 'logger'>, { rate, isUnknownPeer }: BudgetOptions) {
    this.#clock = components.clock
    this.#logger = throttleWarnings(components)
    this.#isUnknownPeer = isUnknownPeer
    this.#bucket = new TokenBucket(rate, this.#nowMs())
    this.#readTask = new ScheduledTask(components, () => this.#readWaiting())
  }

  /** Applies the budget to every connection that an encrypter secures, whether it is direct or relayed. */
  wrapEncrypter<Extension>(encrypter: ConnectionEncrypter<Extension>): ConnectionEncrypter<Extension> {
    return {
      protocol: encrypter.protocol,
      secureInbound: (connection, options) =>
        this.#secure(connection, (metered) => encrypter.secureInbound(metered, options)),
      secureOutbound: (connection, options) =>
        this.#secure(connection, (metered) => encrypter.secureOutbound(metered, options)),
    }
  }

  async #secure<Extension>(
    connection: MessageStream,
    handshake: (metered: MessageStream) => Promise<SecuredConnection<Extension>>,
  ): Promise<SecuredConnection<Extension>> {
    const reader: Reader = {
      connection: new MeteredConnection(connection, () => this.#read(reader)),
      peerId: undefined,
      handshakeBytesLeft: HANDSHAKE_BYTES,
      usage: { bytes: 0, atMs: this.#nowMs() },
    }
    connection.addEventListener('close', () => {
      this.#waiting.delete(reader)
      if (this.#waiting.size === 0) this.#readTask.cancel()
    })

    const secured = await handshake(reader.connection)
    reader.peerId = secured.remotePeer.toString()
    // Let the connection gater decide first, so that a refused peer can't use the budget.
    if (reader.connection.hasBacklog) this.#clock.after(0, () => this.#read(reader))
    return secured
  }

  #read(reader: Reader): void {
    const { connection, peerId } = reader
    if (peerId === undefined) {
      while (connection.hasBacklog && reader.handshakeBytesLeft > 0) {
        reader.handshakeBytesLeft -= connection.release(reader.handshakeBytesLeft)
      }
    } else if (this.#isUnknownPeer(peerId)) {
      this.#waiting.add(reader)
      this.#readWaiting()
    } else {
      while (connection.hasBacklog) connection.release(Infinity)
    }
  }

  #readWaiting(): void {
    // Reading from a relay delivers data to the connections that it carries, which leads back here.
    if (this.#isReading) return
    this.#isReading = true
    try {
      this.#readPeersThatBecameKnown()
      this.#readWithinBudget()
    } finally {
      this.#isReading = false
    }
  }

  #readPeersThatBecameKnown(): void {
    for (const reader of this.#waiting) {
      if (reader.peerId === undefined || this.#isUnknownPeer(reader.peerId)) continue
      this.#waiting.delete(reader)
      this.#read(reader)
    }
  }

  #readWithinBudget(): void {
    // The time stands still in this loop, so that the loop ends even if reading is slower than the refill.
    const nowMs = this.#nowMs()
    for (let reader = this.#findNext(nowMs); reader !== undefined; reader = this.#findNext(nowMs)) {
      if (this.#bucket.available(nowMs) <= 0) {
        this.#waitForRefill(reader)
        return
      }
      const cost = Math.max(MIN_BYTES_PER_TURN, reader.connection.release(BYTES_PER_TURN))
      this.#bucket.charge(cost, nowMs)
      reader.usage = { bytes: getUsageBytes(reader, nowMs) + cost, atMs: nowMs }
    }
  }

  /** Returns the waiting connection that has recently sent the least, and removes those that no longer have a backlog. */
  #findNext(nowMs: number): Reader | undefined {
    let next: Reader | undefined
    for (const reader of this.#waiting) {
      if (!reader.connection.hasBacklog) this.#waiting.delete(reader)
      else if (next === undefined || getUsageBytes(reader, nowMs) < getUsageBytes(next, nowMs)) next = reader
    }
    return next
  }

  #waitForRefill({ peerId }: Reader): void {
    this.#readTask.runWithin(REFILL_INTERVAL_MS)
    this.#logger.warn(
      'peers that are not signers send more than their shared limit allows, so this node reads from them more slowly; ' +
        'if this continues, restrict who can connect to this node',
      { peer: peerId, waitingConnections: this.#waiting.size },
    )
  }

  #nowMs(): number {
    return this.#clock.now().monoMs
  }
}

function getUsageBytes({ usage }: Reader, nowMs: number): number {
  return usage.bytes * 0.5 ** ((nowMs - usage.atMs) / USAGE_HALF_LIFE_MS)
}
