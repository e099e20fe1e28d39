import { createHash } from 'node:crypto'
import { appendFile, mkdir, readFile, rm } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { getErrorCode } from '../../../lib/errors.ts'
import type { SecretValue } from '../../../lib/secrets/secret-value.ts'
import type { Price } from '../../../protocol/price.ts'
import type { ComputedPrice } from './pool-reader.ts'

/** One line of the file. The price is empty if the pool had no price. The semicolon shows that the line was written completely. */
const CACHE_LINE = /^(?<startMs>\d+) (?<block>\d+) (?<price>\d*);$/gm

/**
 * A file in the user's cache directory with the prices that a command has computed from the chain so far. Computing many prices
 * is slow, so a command that was interrupted resumes from this file when it is run again.
 */
export class ComputedPriceCache {
  readonly #path: string
  #writeErrorCode: string | undefined

  /** The file's name is a hash of the RPC URL and the start of the oldest round, so a repeated command finds the same file. */
  constructor(rpcUrl: SecretValue<string>, oldestStartMs: number) {
    // The prefix "checked" keeps us from reusing files from release 0.5, which saved wrong prices from some pruned RPC endpoints.
    const name = createHash('sha256').update(`checked ${rpcUrl.reveal()} ${oldestStartMs}`).digest('hex')
    const cacheHome = process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache')
    this.#path = join(cacheHome, 'gossip-price', name)
  }

  /** The system error code, such as `EACCES`, if a write has failed. */
  get writeErrorCode(): string | undefined {
    return this.#writeErrorCode
  }

  /** Returns the saved prices, keyed by the start of their round. An unreadable file counts as empty. */
  async read(): Promise<Map<number, ComputedPrice>> {
    const content = await readFile(this.#path, 'utf8').catch(() => '')
    const prices = new Map<number, ComputedPrice>()
    for (const { groups = {} } of content.matchAll(CACHE_LINE)) {
      const startMs = Number(groups['startMs'])
      const price = groups['price'] ? (BigInt(groups['price']) as Price) : undefined
      prices.set(startMs, { startMs, block: Number(groups['block']), price })
    }
    return prices
  }

  /** Saves prices. This never throws: after the first failure, the command simply continues without a cache. */
  async append(prices: readonly ComputedPrice[]): Promise<void> {
    if (this.#writeErrorCode !== undefined) return
    // The newline comes first, so that a new line is never joined to one that an interrupted write left incomplete.
    const lines = prices.map(({ startMs, block, price }) => `\n${startMs} ${block} ${price ?? ''};`)
    try {
      await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 })
      await appendFile(this.#path, lines.join(''))
    } catch (error) {
      this.#writeErrorCode = getErrorCode(error)
    }
  }

  /** Deletes the file. Call it once all prices have been computed. */
  async remove(): Promise<void> {
    if (this.#writeErrorCode === undefined) await rm(this.#path, { force: true })
  }
}
