import type { Attestation, StatementId } from '../../protocol/statement.ts'

const DATABASE_NAME = 'gossip-price-peer'
const PRICES_STORE = 'prices'
const VALUES_STORE = 'values'

/** IndexedDB: prices by id, and single values by name. Where a browser has none, nothing is kept. */
export class PeerDatabase {
  readonly #database = openDatabase().catch(() => undefined)

  async getPrices(): Promise<readonly Attestation[]> {
    return (await this.#use<Attestation[]>(PRICES_STORE, 'readonly', (store) => store.getAll())) ?? []
  }

  /** All or none. */
  async updatePrices(changes: {
    readonly put?: readonly Attestation[]
    readonly remove?: readonly StatementId[]
  }): Promise<void> {
    await this.#use(PRICES_STORE, 'readwrite', (store) => {
      for (const price of changes.put ?? []) store.put(price)
      for (const id of changes.remove ?? []) store.delete(id)
    })
  }

  getValue<T>(name: string): Promise<T | undefined> {
    return this.#use<T>(VALUES_STORE, 'readonly', (store) => store.get(name))
  }

  async setValue(name: string, value: unknown): Promise<void> {
    await this.#use(VALUES_STORE, 'readwrite', (store) => store.put(value, name))
  }

  async clear(): Promise<void> {
    for (const name of [PRICES_STORE, VALUES_STORE]) await this.#use(name, 'readwrite', (store) => store.clear())
  }

  /** Runs a transaction. @returns the result of the request that `use` returns */
  async #use<T>(
    name: string,
    mode: IDBTransactionMode,
    use: (store: IDBObjectStore) => IDBRequest<T> | void,
  ): Promise<T | undefined> {
    const transaction = (await this.#database)?.transaction(name, mode)
    if (transaction === undefined) return undefined
    const request = use(transaction.objectStore(name))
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
