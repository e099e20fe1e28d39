import type { Client } from 'pg'
import { getOrInsert } from '../../lib/memoize.ts'
import { disableLoadBalancing } from './load-balancing.ts'

/** The start time tells a server apart even from its physical copies, which have the same system identifier. */
const READ_SERVER_ID = `SELECT concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), current_database()) AS id`

const trackersByUrl = new Map<string, ServerTracker>()

/**
 * Tracks which server a connection string leads to. That can change without breaking any open connection, for example when a DNS
 * record or a proxy is switched while the old server keeps running. Only a new connection reveals it.
 */
export class ServerTracker {
  /** The id of the server that the newest connection reached. A restarted server has a new id. */
  #currentServer: string | undefined
  readonly #listeners = new Set<() => void>()

  /** Returns the tracker that all pools of this process share for a connection string, so that they change servers together. */
  static for(url: string): ServerTracker {
    return getOrInsert(trackersByUrl, url, () => new ServerTracker())
  }

  /** Returns the id of the server that a new connection has reached, and calls the listeners if it is a different one. */
  async identify(client: Client): Promise<string | undefined> {
    const { rows } = await client.query<{ id: string }>(disableLoadBalancing(READ_SERVER_ID))
    const server = rows[0]?.id
    const hasChanged = this.#currentServer !== undefined && this.#currentServer !== server
    this.#currentServer = server
    if (hasChanged) {
      for (const listener of this.#listeners) listener()
    }
    return server
  }

  /** Whether a query has succeeded, which proves that the host, user and database are real names and not parts of a secret. */
  get hasResponded(): boolean {
    return this.#currentServer !== undefined
  }

  isCurrent(server: string | undefined): boolean {
    return server === this.#currentServer
  }

  /** Calls `listener` whenever the server changes, until the signal aborts. */
  onChange(listener: () => void, signal: AbortSignal): void {
    this.#listeners.add(listener)
    signal.addEventListener('abort', () => this.#listeners.delete(listener))
  }
}
