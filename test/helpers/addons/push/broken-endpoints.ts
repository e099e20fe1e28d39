import type { Hex } from '../../../../src/protocol/hex.ts'
import type { ServerBehaviour } from '../../chain/rpc-server.ts'
import { createRpcError } from '../../chain/virtual-chain.ts'

type Behaviour = Partial<ServerBehaviour>

const GWEI = 10n ** 9n
const TWO_HOURS_IN_SECONDS = 7_200n

/** Changes the number that a method returns. */
export function forgeNumber(forgedMethod: string, change: (value: bigint) => bigint): Behaviour {
  return { forge: (method, result) => (method === forgedMethod ? changeQuantity(result, change) : result) }
}

/** Changes a numeric field of the object that a method returns. */
export function forgeField(forgedMethod: string, field: string, change: (value: bigint) => bigint): Behaviour {
  return {
    forge(method, result) {
      if (method !== forgedMethod || result === null) return result
      const fields = result as Readonly<Record<string, unknown>>
      return { ...fields, [field]: changeQuantity(fields[field] ?? '0x0', change) }
    },
  }
}

export function failMethod(failingMethod: string, message: string, code?: number): Behaviour {
  return {
    forge(method, result) {
      if (method === failingMethod) throw createRpcError(message, code)
      return result
    },
  }
}

function forgeBlock(field: string, change: (value: bigint) => bigint): Behaviour {
  return forgeField('eth_getBlockByNumber', field, change)
}

function changeQuantity(quantity: unknown, change: (value: bigint) => bigint): Hex {
  return `0x${change(BigInt(quantity as Hex)).toString(16)}`
}

const REFUSES_CALLS: Behaviour = { getFailureStatus: (method) => (method === 'eth_call' ? 403 : undefined) }

/** RPC endpoints that serve blocks, but refuse or misreport something else. */
export const BROKEN_ENDPOINTS = {
  'refuses eth_call': REFUSES_CALLS,
  'refuses eth_call, and is two blocks ahead': { ...REFUSES_CALLS, ...forgeBlock('number', (number) => number + 2n) },
  'reports a balance of 0': forgeNumber('eth_getBalance', () => 0n),
  'suggests a tip of 5,000 gwei': { suggestedTip: 5_000n * GWEI },
  'reports a base fee of 5,000 gwei': forgeBlock('baseFeePerGas', () => 5_000n * GWEI),
  'reports fees of 0': { suggestedTip: 0n, ...forgeBlock('baseFeePerGas', () => 0n) },
  'estimates 30,000,000 gas': forgeNumber('eth_estimateGas', () => 30_000_000n),
  'estimates 30,000 gas': forgeNumber('eth_estimateGas', () => 30_000n),
  'estimates 10,000 gas': forgeNumber('eth_estimateGas', () => 10_000n),
  'estimates 0 gas': forgeNumber('eth_estimateGas', () => 0n),
  'says that the call reverts': failMethod('eth_estimateGas', 'execution reverted', 3),
  'reports a nonce of 0': forgeNumber('eth_getTransactionCount', () => 0n),
  'reports a nonce that is 500 too high': forgeNumber('eth_getTransactionCount', (nonce) => nonce + 500n),
  'reports a huge nonce': forgeNumber('eth_getTransactionCount', () => 2n ** 200n),
  'reports a block that is two hours ahead': forgeBlock('timestamp', (time) => time + TWO_HOURS_IN_SECONDS),
  'reports a block that is two hours behind': forgeBlock('timestamp', (time) => time - TWO_HOURS_IN_SECONDS),
  'is 1,000 blocks ahead': forgeBlock('number', (number) => number + 1_000n),
} satisfies Readonly<Record<string, Behaviour>>
