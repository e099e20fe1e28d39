import { SyncError } from './sync-error.ts'

/** The messages of one protocol that a node holds for one peer at a time. It is enough for the longest message, and some short ones. */
export const MAX_BUFFERED_BYTES_PER_PEER: number = 36 * 1024 * 1024

/** Counts the bytes of one request and its response against their peer's limit. */
export interface Reservation {
  /** @throws {SyncError} if the peer's limit is exceeded */
  readonly add: (bytes: number) => void
  readonly release: () => void
}

/** Limits the memory for a peer's requests and responses. The limit per message isn't enough, because a peer can have dozens of streams. */
export class BufferedBytes {
  readonly #getAccount: (peerId: string) => string
  readonly #byAccount = new Map<string, number>()

  /** @param getAccount - returns whose limit a peer currently uses, so that a signer can't get more room with a new peer id */
  constructor(getAccount: (peerId: string) => string) {
    this.#getAccount = getAccount
  }

  reserve(peerId: string): Reservation {
    // A peer's account can change while its message arrives.
    const reservedByAccount = new Map<string, number>()
    return {
      add: (bytes) => {
        const account = this.#getAccount(peerId)
        addToTotal(reservedByAccount, account, bytes)
        if (addToTotal(this.#byAccount, account, bytes) <= MAX_BUFFERED_BYTES_PER_PEER) return
        throw new SyncError('too-long', 'the messages to and from the peer are too long together')
      },
      release: () => {
        for (const [account, bytes] of reservedByAccount) addToTotal(this.#byAccount, account, -bytes)
        reservedByAccount.clear()
      },
    }
  }
}

/** @returns the account's new total */
function addToTotal(totals: Map<string, number>, account: string, bytes: number): number {
  const total = (totals.get(account) ?? 0) + bytes
  if (total === 0) totals.delete(account)
  else totals.set(account, total)
  return total
}
