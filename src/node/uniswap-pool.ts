import { ChainClient } from '../chain/chain-client.ts'
import { lightFetch } from '../chain/light-fetch.ts'
import { OtherChainError, PoolReader } from '../chain/pool-reader.ts'
import type { Config } from '../config/config.ts'
import { ConfigError } from '../config/problem.ts'
import type { Clock } from '../lib/clock.ts'
import type { Logger } from '../lib/logger.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'

/**
 * Reads the pool of `uniswap-v3` through the server of GP_RPC, which is asked once to find mistakes.
 *
 * @param logger - of a node, which reloads `GP_RPC=@FILE` while it runs
 * @returns `fault`: why it does not answer now
 * @throws {ConfigError} when it is of another chain
 */
export async function openUniswapPool(
  rpc: Config['rpc'],
  clock: Clock,
  logger?: Logger,
): Promise<{ readonly pool?: PoolReader; readonly fault?: string }> {
  if (rpc === undefined) return {}
  const pool = new PoolReader(new ChainClient(rpc, clock, { name: 'the server of GP_RPC', send: lightFetch, logger }))
  try {
    await pool.getNewestBlock()
    return { pool }
  } catch (error) {
    if (!(error instanceof OtherChainError)) return { pool, fault: (error as Error).message }
    throw new ConfigError([{ variable: 'GP_RPC', place: error.message, expected: 'another URL in GP_RPC' }])
  }
}

/**
 * Checks the variables of a node whose network may have chosen its source by a version.
 *
 * @throws {ConfigError} when it lacks GP_RPC, unless it takes part in the founding, where others wait for its signature
 */
export function assertRpcConfigured(logger: Logger, { constants, rpc, priceUrl, join }: Config): void {
  if (constants.source !== UNISWAP.source) return
  if (rpc !== undefined && priceUrl !== undefined) logger.warn('GP_PRICEURL has no effect, since GP_RPC is set')
  if (rpc !== undefined || priceUrl !== undefined || 'founder' in (join?.reveal().pin ?? {})) return
  const expected = `the URL of an Ethereum server, since the source of the network is ${UNISWAP.source}`
  throw new ConfigError([{ variable: 'GP_RPC', expected }])
}
