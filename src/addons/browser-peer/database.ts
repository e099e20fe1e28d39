import type { Attestation, StatementId } from '../../protocol/statement.ts'

const DATABASE_NAME = 'gossip-price-peer'
const PRICES_STORE = 'prices'
const VALUES_STORE = 'values'

/**
 * The browser peer's IndexedDB database. It stores prices by id, and other values by name. If the browser has no IndexedDB,
 * reads return nothing and writes are ignored.
 */
export class PeerDatabase {
  readonly #database = openDatabase().catch(() => undefined)

  async getPrices(): Promise<readonly Attestation[]> {
    const prices = await this.#runTransaction<Attestation[]>(PRICES_STORE, 'readonly', (store) => store.getAll())
    return prices ?? []
  }

  /** Applies all changes in one transaction. */
  async updatePrices(changes: {
    readonly put?: readonly Attestation[]
    readonly remove?: readonly StatementId[]
  }): Promise<void> {
    await this.#runTransaction(PRICES_STORE, 'readwrite', (store) => {
      for (const price of changes.put ?? []) store.put(price)
      for (const id of changes.remove ?? []) store.delete(id)
    })
  }

  getValue<T>(name: string): Promise<T | undefined> {
    return this.#runTransaction<T>(VALUES_STORE, 'readonly', (store) => store.get(name))
  }

  async setValue(name: string, value: unknown): Promise<void> {
    await this.#runTransaction(VALUES_STORE, 'readwrite', (store) => store.put(value, name))
  }

  async clear(): Promise<void> {
    for (const storeName of [PRICES_STORE, VALUES_STORE]) {
      await this.#runTransaction(storeName, 'readwrite', (store) => store.clear())
    }
  }

  /**
   * Runs `operation` in a transaction, and waits for the transaction to complete.
   *
   * @returns the result of the request that `operation` returns, if any
   */
  async #runTransaction<T>(
    storeName: string,
    mode: IDBTransactionMode,
    operation: (store: IDBObjectStore) => IDBRequest<T> | void,
  ): Promise<T | undefined> {
    const database = await this.#database
    if (database === undefined) return undefined

    const transaction = database.transaction(storeName, mode)
    const request = operation(transaction.objectStore(storeName))
    return new Promise((resolve, reject) => {
      transaction.addEventListener('complete', () => resolve(request?.result))
      transaction.addEventListener('abort', () =>
        reject(transaction.error ?? new Error('the browser refused to store data for this page')),
      )
    })
  }
}

function openDatabase(): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(DATABASE_NAME, 1)
    request.addEventListener('upgradeneeded', () => {
      request.result.createObjectStore(PRICES_STORE, { keyPath: 'id' })
      request.result.createObjectStore(VALUES_STORE)
    })
    request.addEventListener('success', () => resolve(request.result))
    request.addEventListener('error', reject)
  })
}
