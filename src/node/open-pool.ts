import { ChainClient } from '../chain/chain-client.ts'
import { OtherChainError, PoolReader } from '../chain/pool-reader.ts'
import { ConfigError } from '../config/problem.ts'
import type { Clock } from '../lib/clock.ts'
import type { SecretValue } from '../lib/secret-value.ts'

/**
 * Reads the pool of `uniswap-v3` through the server of GP_RPC, which is asked once to find mistakes.
 *
 * @returns `fault`: why it does not answer now
 * @throws {ConfigError} when it is of another chain
 */
export async function openPool(
  rpc: SecretValue<string> | undefined,
  clock: Clock,
): Promise<{ readonly pool?: PoolReader; readonly fault?: string }> {
  if (rpc === undefined) return {}
  const pool = new PoolReader(new ChainClient(rpc, clock, 'the server of GP_RPC'))
  try {
    await pool.newestBlock()
    return { pool }
  } catch (error) {
    if (!(error instanceof OtherChainError)) return { pool, fault: (error as Error).message }
    throw new ConfigError([{ variable: 'GP_RPC', place: error.message, expected: 'another URL in GP_RPC' }])
  }
}
