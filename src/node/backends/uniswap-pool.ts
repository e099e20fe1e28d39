import type { Config } from '../../config/config.ts'
import { ConfigError } from '../../config/problem.ts'
import { ChainClient, ChainError } from '../../core/sources/chain/chain-client.ts'
import { PoolReader } from '../../core/sources/chain/pool-reader.ts'
import type { Clock } from '../../lib/clock.ts'
import { getErrorMessage } from '../../lib/errors.ts'
import { lightFetch } from '../../lib/http/light-fetch.ts'
import type { Logger } from '../../lib/logger.ts'
import { UNISWAP } from '../../protocol/uniswap-v3.ts'

interface OpenedPool {
  /** Undefined if GP_RPC is not set. */
  readonly pool?: PoolReader
  /** Why the test request failed. The pool is returned anyway, because the endpoint may recover. */
  readonly connectionProblem?: string
}

/**
 * Creates the reader for the source `uniswap-v3`, and sends one test request to GP_RPC to catch mistakes early.
 *
 * @param logger - pass this in a running node, which then reloads `GP_RPC=@FILE` when the file changes
 * @throws {ConfigError} if the RPC endpoint serves a different chain
 */
export async function openUniswapPool(rpc: Config['rpc'], clock: Clock, logger?: Logger): Promise<OpenedPool> {
  if (rpc === undefined) return {}
  const client = new ChainClient(rpc, clock, { name: 'the GP_RPC endpoint', send: lightFetch, logger })
  const pool = new PoolReader(client)
  try {
    await pool.getNewestBlock()
    return { pool }
  } catch (error) {
    const isWrongChain = error instanceof ChainError && error.code === 'wrong-chain'
    if (!isWrongChain) return { pool, connectionProblem: getErrorMessage(error) }
    throw new ConfigError([{ variable: 'GP_RPC', place: error.message, expected: 'another URL in GP_RPC' }])
  }
}

/**
 * Checks that a node can fetch prices from Uniswap, if that is its network's source. This can't be checked when the variables
 * are parsed, because a signed network version may determine the source.
 *
 * @throws {ConfigError} if GP_RPC is needed and missing
 */
export function assertRpcConfigured(logger: Logger, { settings, rpc, priceUrl, join }: Config): void {
  if (settings.source !== UNISWAP.source) return
  if (rpc !== undefined && priceUrl !== undefined) logger.warn('GP_PRICEURL has no effect, since GP_RPC is set')
  if (rpc !== undefined || priceUrl !== undefined) return

  // While a network is being created, its invitations identify the founder instead of a version. A node that joins with such
  // an invitation must keep running even without prices, because the other members are waiting for its signature.
  const invitation = join?.reveal()
  const isFirstMember = invitation?.pin.kind === 'founder'
  if (isFirstMember) return

  const expected = `the URL of an Ethereum RPC endpoint, since the network's source is ${UNISWAP.source}`
  throw new ConfigError([{ variable: 'GP_RPC', expected }])
}
