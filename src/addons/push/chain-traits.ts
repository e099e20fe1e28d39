import { minBigInt } from './fees.ts'

/** The differences between EVM chains that matter for sending transactions. */
export interface ChainTraits {
  /** The default for `--max-fee`, in wei. */
  readonly maxFee: bigint
  /** The lowest tip that RPC endpoints accept, in wei per unit of gas. Some endpoints suggest a lower tip than they accept. */
  readonly minTip: bigint
  /** Whether the chain keeps producing blocks while it is idle. If it does, a long gap since the last block indicates a problem. */
  readonly hasRegularBlocks: boolean
}

const GWEI = 10n ** 9n
const ETHER = 10n ** 18n

/** By default, geth and the clients derived from it reject a transaction that offers a higher total fee than this, in wei. */
export const ENDPOINT_FEE_CAP = ETHER
/** A deployment needs much more gas than a price update, so its default fee limit is this multiple of an update's. */
const DEPLOYMENT_FEE_MULTIPLE = 10n

const DEFAULT_TRAITS: ChainTraits = { maxFee: ETHER / 100n, minTip: 0n, hasRegularBlocks: false }
const ROLLUP_TRAITS: ChainTraits = { maxFee: ETHER / 1_000n, minTip: 0n, hasRegularBlocks: true }
/** The fee limit is high because Polygon's currency is worth much less than ether. */
const POLYGON_TRAITS: ChainTraits = { maxFee: ETHER, minTip: 25n * GWEI, hasRegularBlocks: true }

const TRAITS_BY_CHAIN_ID = new Map<bigint, ChainTraits>([
  [1n, { ...DEFAULT_TRAITS, hasRegularBlocks: true }], // Ethereum
  [10n, ROLLUP_TRAITS], // OP Mainnet
  [137n, POLYGON_TRAITS], // Polygon
  [8_453n, ROLLUP_TRAITS], // Base
  [42_161n, ROLLUP_TRAITS], // Arbitrum One. It only produces blocks when there are transactions, but it is never idle.
  [80_002n, POLYGON_TRAITS], // Polygon's testnet
])

export function getChainTraits(chainId: bigint): ChainTraits {
  return TRAITS_BY_CHAIN_ID.get(chainId) ?? DEFAULT_TRAITS
}

/** Returns the default for `deploy --max-fee`, in wei. */
export function getDeploymentFeeLimit({ maxFee }: ChainTraits): bigint {
  return minBigInt(DEPLOYMENT_FEE_MULTIPLE * maxFee, ENDPOINT_FEE_CAP)
}
