import { createHash } from 'node:crypto'
import { appendFile, mkdir, readFile, rm } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { Option } from 'commander'
import { ChainClient, ChainError } from '../../chain/chain-client.ts'
import { type ComputedPrice, PoolReader } from '../../chain/pool-reader.ts'
import { UNISWAP } from '../../protocol/uniswap-v3.ts'
import { parseOption } from '../../config/config.ts'
import { VARIABLES } from '../../config/variables.ts'
import { systemClock } from '../../lib/clock.ts'
import { getErrorCode } from '../../lib/errors.ts'
import type { SecretValue } from '../../lib/secret-value.ts'
import { formatUtcTime } from '../../lib/text.ts'
import type { Price } from '../../protocol/price.ts'
import { CommandError } from '../errors.ts'
import { createProgressBar } from '../output/progress-bar.ts'
import { readSettings } from '../runtime.ts'
import { printNote } from '../output/terminal.ts'

export interface RpcFlags {
  readonly rpc?: SecretValue<string>
}

/** Every server has the price of a round so long after its start, even if blocks are missed. */
export const CHAIN_SETTLE_TIME_MS = 90_000

export function createRpcOption(purpose: string): Option {
  return new Option(
    '--rpc <url>',
    `${purpose}, using this Ethereum RPC endpoint (a URL, or @FILE with the URL)`,
  ).argParser((text) => parseOption('--rpc', text, VARIABLES.rpc))
}

/**
 * Returns the round length for computed prices. If neither `--interval` nor a network determines it, prints which one is assumed.
 *
 * @param intervalSeconds - the value of `--interval`
 * @param networkIntervalMs - undefined if no network has prices of the pair
 * @throws {CommandError} if the two differ
 */
export function chooseIntervalMs(intervalSeconds: number | undefined, networkIntervalMs: number | undefined): number {
  const requestedMs = intervalSeconds === undefined ? undefined : 1_000 * intervalSeconds
  if (networkIntervalMs !== undefined) {
    if (requestedMs === undefined || requestedMs === networkIntervalMs) return networkIntervalMs
    throw new CommandError(
      `--interval is ${intervalSeconds}, but the network's rounds last ${networkIntervalMs / 1_000} seconds. Leave out --interval.`,
    )
  }
  if (requestedMs !== undefined) return requestedMs
  const { intervalMs } = readSettings('intervalMs')
  printNote(`Assuming rounds of ${intervalMs / 1_000} seconds. To use another length, pass --interval SECONDS.`)
  return intervalMs
}

/**
 * Computes prices of the source `uniswap-v3`, the newest first, and shows the progress. What it has is in a file until it has all,
 * so that the same command continues there.
 *
 * @param starts - of the rounds, milliseconds since the Unix epoch; those that are not confirmed yet are left out
 * @returns `prices` by the start of their round; `fault`: why it has not got to the end, and how far
 */
export async function computeChainPrices(
  rpc: SecretValue<string>,
  starts: Iterable<number>,
): Promise<{ readonly prices: ReadonlyMap<number, ComputedPrice>; readonly fault?: string }> {
  const wanted = [...new Set(starts)].toSorted((a, b) => b - a)
  if (wanted.length === 0) return { prices: new Map() }
  // The prefix keeps the progress of release 0.5 from being resumed. That release saved wrong prices from some pruned servers.
  const name = createHash('sha256')
    .update(`checked ${rpc.reveal()} ${wanted.at(-1)}`)
    .digest('hex')
  const file = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'gossip-price', name)
  const prices = await readProgress(file)
  const bar = createProgressBar(process.stderr, { lines: true })
  const pool = new PoolReader(new ChainClient(rpc, systemClock, { name: 'the server of --rpc' }))
  let unsaved: string | undefined
  try {
    const newest = await pool.getNewestBlock()
    const isConfirmed = (startMs: number): boolean => startMs + UNISWAP.confirmationMs <= newest.timeMs
    if (wanted.some((startMs) => !isConfirmed(startMs) && startMs + CHAIN_SETTLE_TIME_MS <= systemClock.now().wallMs)) {
      throw new ChainError(`the server of --rpc is behind: its newest block is of ${formatUtcTime(newest.timeMs)}`)
    }
    const left = wanted.filter((startMs) => isConfirmed(startMs) && !prices.has(startMs))
    let done = 0
    for await (const some of pool.computePrices(left, newest)) {
      for (const each of some) prices.set(each.startMs, each)
      unsaved ??= await saveProgress(file, some)
      done += some.length
      bar.update(done / left.length, () => `${done.toLocaleString('en')} prices computed from the chain`)
    }
  } catch (error) {
    if (!(error instanceof ChainError)) throw error
    const oldest = wanted.findLast((startMs) => prices.has(startMs))
    const count = `${wanted.filter((startMs) => prices.has(startMs)).length} of ${wanted.length} prices were computed`
    const next = unsaved === undefined ? 'The same command continues there' : `They cannot be saved (${unsaved})`
    const reach = oldest === undefined ? 'No price was computed' : `${count}, back to ${formatUtcTime(oldest)}. ${next}`
    return { prices, fault: `${error.message}. ${reach}` }
  } finally {
    bar.clear()
  }
  if (unsaved === undefined) await rm(file, { force: true })
  return { prices }
}

/** A line that was cut off is computed again, and so is everything without a file that can be read. */
async function readProgress(file: string): Promise<Map<number, ComputedPrice>> {
  const lines = (await readFile(file, 'utf8').catch(() => '')).matchAll(/^(\d+) (\d+) (\d*);$/gm)
  return new Map(
    Array.from(lines, ([, start, block, digits]) => {
      const price = digits ? (BigInt(digits) as Price) : undefined
      return [Number(start), { startMs: Number(start), block: Number(block), price }]
    }),
  )
}

/** @returns the code of the error, if there is one: the work goes on without the file */
async function saveProgress(file: string, prices: readonly ComputedPrice[]): Promise<string | undefined> {
  try {
    await mkdir(dirname(file), { recursive: true, mode: 0o700 })
    await appendFile(file, prices.map(({ startMs, block, price }) => `\n${startMs} ${block} ${price ?? ''};`).join(''))
    return undefined
  } catch (error) {
    return getErrorCode(error)
  }
}
