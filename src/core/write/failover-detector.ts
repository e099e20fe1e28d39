import type { Hex } from '../../protocol/hex.ts'
import type { TableContents } from '../consensus/price-rows.ts'

type ServerMarkers = Pick<TableContents, 'server' | 'removals' | 'insertions'>

/**
 * Notices when the database may have lost rows that it had confirmed. Rows are lost in a failover to a standby that was behind,
 * when a backup is restored, or when someone deletes them. Each such event changes the {@link ServerMarkers} in the responses.
 */
export class FailoverDetector {
  #previous: ServerMarkers | undefined

  /** The identity of the server that sent the latest response, as described in {@link TableContents}. */
  get server(): Hex | undefined {
    return this.#previous?.server
  }

  /**
   * Records the markers of a response.
   *
   * @returns whether rows may have been lost since the previous response. That is always true for the first one
   */
  update({ server, removals, insertions }: ServerMarkers): boolean {
    const previous = this.#previous
    this.#previous = { server, removals, insertions }
    if (previous === undefined) return true

    const isOtherServer = server !== previous.server
    const wereRowsRemoved = removals !== previous.removals
    const wasRolledBack = insertions < previous.insertions
    return isOtherServer || wereRowsRemoved || wasRolledBack
  }

  /** Forgets the previous response, so that the next one is treated like the first. */
  reset(): void {
    this.#previous = undefined
  }
}
