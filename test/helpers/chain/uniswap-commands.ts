import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { type Price, formatPrice } from '../../../src/protocol/price.ts'
import { createTestDatabase } from '../db/postgres.ts'
import { priceRow } from '../db/price-rows.ts'
import { openPriceTable } from '../db/price-tables.ts'
import { type CliResult, runCli } from '../cli/run-cli.ts'
import { INTERVAL_MS } from '../protocol/statements.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { KEY, Provider, UniswapChain } from './uniswap-chain.ts'

export const HOUR = 3_600_000
export const START = Date.UTC(2025, 2, 1)
/** Exact prices of small ticks are quick to compute. */
const TICK = 500
export const COMPUTED = 'computed, not signed'

/** A chain of three days with a swap every four hours, and a database with rows for the rounds at these hours. */
export async function prepare(t: TestContext, hours: readonly number[] = [], wrong: readonly number[] = []) {
  const chain = await UniswapChain.start(t, { timeMs: START - HOUR, tick: TICK })
  for (let hour = 0; hour <= 72; hour += 4) await chain.swap(START + hour * HOUR - 700_000, TICK + 1 + hour)
  await chain.mine(START + 73 * HOUR)
  const provider = await Provider.start(t, chain)
  const directory = await temporaryDirectory(t)
  const rows = hours.map((hour) => {
    const price = (chain.getPriceAt(START + hour * HOUR) + BigInt(wrong.includes(hour))) as Price
    return priceRow({ source: 'uniswap-v3', pair: 'ETH-USDC', price, observedAt: START + hour * HOUR + 51_000 })
  })
  const database = hours.length === 0 ? undefined : await createTestDatabase(t)
  if (database !== undefined) await openPriceTable(database).write(rows)
  const run = async (...args: readonly string[]): Promise<CliResult> => {
    const env = { GP_HTTPADDR: '', GP_DATABASEURL: database?.url ?? '' }
    const result = await runCli(args.includes('--rpc') ? args : [...args, '--rpc', provider.url], { directory, env })
    assert.doesNotMatch(result.stdout + result.stderr, new RegExp(KEY))
    return result
  }
  const getPriceAt = (hour: number, rounds = 0): string =>
    formatPrice(chain.getPriceAt(START + hour * HOUR + rounds * INTERVAL_MS))
  return { chain, provider, database, directory, rows, run, getPriceAt }
}

export function parseJsonFields({ stdout }: CliResult, ...names: readonly string[]): readonly (readonly unknown[])[] {
  const objects = stdout
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Readonly<Record<string, unknown>>)
  return objects.map((object) => names.map((name) => object[name]))
}
