import type { Attestation, StatementId } from '../../protocol/statement.ts'

const NAME = 'gossip-price-peer'
const PRICES = 'prices'
const VALUES = 'values'

/** IndexedDB: prices by id, and single values by name. Where a browser has none, nothing is kept. */
export class PeerDatabase {
  readonly #database = openDatabase().catch(() => undefined)

  async prices(): Promise<readonly Attestation[]> {
    return (await this.#use<Attestation[]>(PRICES, 'readonly', (store) => store.getAll())) ?? []
  }

  /** All or none. */
  async changePrices(changes: {
    readonly put?: readonly Attestation[]
    readonly remove?: readonly StatementId[]
  }): Promise<void> {
    await this.#use(PRICES, 'readwrite', (store) => {
      for (const price of changes.put ?? []) store.put(price)
      for (const id of changes.remove ?? []) store.delete(id)
    })
  }

  value<T>(name: string): Promise<T | undefined> {
    return this.#use<T>(VALUES, 'readonly', (store) => store.get(name))
  }

  async setValue(name: string, value: unknown): Promise<void> {
    await this.#use(VALUES, 'readwrite', (store) => store.put(value, name))
  }

  async clear(): Promise<void> {
    for (const name of [PRICES, VALUES]) await this.#use(name, 'readwrite', (store) => store.clear())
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
    const request = indexedDB.open(NAME, 1)
    request.addEventListener('upgradeneeded', () => {
      request.result.createObjectStore(PRICES, { keyPath: 'id' })
      request.result.createObjectStore(VALUES)
    })
    request.addEventListener('success', () => resolve(request.result))
    request.addEventListener('error', reject)
  })
}
