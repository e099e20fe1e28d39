import { createSerialQueue } from '../../lib/async.ts'
import type { SavedNetwork } from './saved-network.ts'

/** Writes network.json, and resolves once it is on disk. */
export type SaveNetwork = (network: SavedNetwork) => Promise<void>

/** The ways to change network.json. Each writes the whole file, and rejects if that fails. They differ in what a failure leaves behind. */
export interface NetworkWriter {
  /**
   * Changes {@link NetworkStore.saved} only once the fields are on disk. This is the usual order. After a failure, callers can still
   * see that the fields are unsaved, and try again.
   */
  saveThenApply(fields: Partial<SavedNetwork>): Promise<void>
  /**
   * Changes {@link NetworkStore.saved} first, for something that has already happened and won't be reported again. After a failure,
   * the next write includes the addresses.
   */
  applyThenSave(fields: Pick<SavedNetwork, 'addresses'>): Promise<void>
  /**
   * Saves what a node must remember if it crashes right after signing.
   *
   * - `decisions` go only to the disk, because they don't take effect unless the key signs. Until the caller has applied them with
   *   {@link saveThenApply}, any other write would erase them.
   * - `createdVersions` apply first. An id too many does no harm, but without its id, a founder would refuse its own version.
   */
  saveBeforeSigning(fields: Pick<SavedNetwork, 'decisions' | 'createdVersions'>): Promise<void>
}

/** Owns network.json while a node runs. */
export class NetworkStore {
  readonly #enqueue = createSerialQueue()
  readonly #writer: NetworkWriter
  #saved: SavedNetwork

  constructor(save: SaveNetwork, saved: SavedNetwork) {
    this.#saved = saved
    this.#writer = {
      saveThenApply: async (fields) => {
        const updated = { ...this.#saved, ...fields }
        await save(updated)
        this.#saved = updated
      },
      applyThenSave: (fields) => {
        this.#saved = { ...this.#saved, ...fields }
        return save(this.#saved)
      },
      saveBeforeSigning: ({ decisions, ...applied }) => {
        this.#saved = { ...this.#saved, ...applied }
        return save({ ...this.#saved, decisions })
      },
    }
  }

  /** What the next write starts from. {@link NetworkWriter} says when this differs from the file. */
  get saved(): SavedNetwork {
    return this.#saved
  }

  /**
   * Runs one operation at a time, so that nothing can change between saving a decision and signing it. This is the only way to
   * get the writer. An operation must await its writes, and must not keep the writer.
   */
  runExclusively<T>(operation: (writer: NetworkWriter) => Promise<T>): Promise<T> {
    return this.#enqueue(() => operation(this.#writer))
  }
}
