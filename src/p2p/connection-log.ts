import type { RetrySchedule } from '../lib/backoff.ts'
import type { Logger } from '../lib/logger.ts'

/** Nodes that start together fail to reach each other at first: only what lasts longer is worth a warning. */
const GRACE_MS = 3_000
/** A shorter connection counts as a failed dial: some peers close every connection at once. */
export const STABLE_CONNECTION_MS = 10_000
/** How long this node must be without peers before a warning. */
const ALONE_MS = 30_000

/** An address that is always dialled. */
export interface BootstrapTarget {
  readonly address: string
  readonly dials: RetrySchedule
  /** From the address, or of the peer that answered there last; empty while it is not known. */
  peerId: string
  /** Why the latest dial failed or the latest connection ended. */
  problem?: string
}

/**
 * Tells operators how this node is connected: one line when it joins the network, one warning for each bootstrap address
 * that cannot be reached and one line when it is back, and a warning when all peers are gone. Times are readings of the
 * monotonic clock.
 */
export class ConnectionLog {
  readonly #logger: Logger
  readonly #outages = new Map<string, { readonly sinceMs: number; isLogged: boolean }>()
  #isJoined = false
  #aloneSinceMs: number | undefined
  #ownAddress: { readonly address: string; readonly sinceMs: number } | undefined

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** To be called regularly. @param connectedSinceMs - by peer id */
  update(nowMs: number, connectedSinceMs: ReadonlyMap<string, number>, bootstraps: readonly BootstrapTarget[]): void {
    this.#updatePeers(nowMs, connectedSinceMs.size)
    for (const bootstrap of bootstraps) this.#updateBootstrap(nowMs, bootstrap, connectedSinceMs.get(bootstrap.peerId))
  }

  /** A bootstrap address has turned out to be this node. */
  recordSelfDial(nowMs: number, address: string): void {
    this.#outages.delete(address)
    this.#ownAddress ??= { address, sinceMs: nowMs }
    this.#logger.info(`the bootstrap address ${address} is this node itself; it is left out`)
  }

  #updatePeers(nowMs: number, peers: number): void {
    if (peers > 0) {
      if (!this.#isJoined) this.#logger.info('joined the network', { peers })
      this.#isJoined = true
      this.#aloneSinceMs = undefined
      this.#ownAddress = undefined
    } else if (this.#isJoined) {
      this.#aloneSinceMs ??= nowMs
      if (nowMs - this.#aloneSinceMs < ALONE_MS) return
      this.#isJoined = false
      this.#logger.warn(
        'connected to no peer any more; they are tried again. See that the network works and GP_BOOTSTRAPADDR is right',
      )
    } else this.#warnOfSharedKey(nowMs)
  }

  /** Another node with a copy of this node's peer key looks like this one, and neither connects to the other. */
  #warnOfSharedKey(nowMs: number): void {
    if (this.#ownAddress === undefined || nowMs - this.#ownAddress.sinceMs < ALONE_MS) return
    this.#logger.warn(
      `connected to no peer, and ${this.#ownAddress.address} answers with the peer id of this node. If another node runs ` +
        'there, both have the same peer-key: stop one, delete peer-key in its GP_DATADIR, and start it again',
    )
    this.#ownAddress = undefined
  }

  #updateBootstrap(
    nowMs: number,
    { address, problem, dials }: BootstrapTarget,
    connectedSinceMs: number | undefined,
  ): void {
    const outage = this.#outages.get(address)
    if (connectedSinceMs !== undefined) {
      if (outage === undefined || nowMs - connectedSinceMs < STABLE_CONNECTION_MS) return
      this.#outages.delete(address)
      if (outage.isLogged) this.#logger.info(`the bootstrap address ${address} is back`)
    } else if (problem !== undefined && !dials.isRunning) {
      if (outage === undefined) this.#outages.set(address, { sinceMs: nowMs, isLogged: false })
      else if (!outage.isLogged && nowMs - outage.sinceMs >= GRACE_MS) {
        outage.isLogged = true
        this.#logger.warn(
          `the bootstrap address ${address} cannot be reached: ${problem}. It is tried again at least every 12 s; ` +
            'if it has moved, set GP_BOOTSTRAPADDR',
        )
      }
    }
  }
}
