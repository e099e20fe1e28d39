import type { NetworkSettings } from '../../../src/protocol/network.ts'
import { createConfiguredSigners } from '../../../src/protocol/signer-set.ts'
import { INTERVAL_MS, testSigners } from '../protocol/statements.ts'

/** Creates the settings of a network with these signers and pairs. 0 signers means an open network. */
export function createNetworkSettings(
  overrides: Partial<Omit<NetworkSettings, 'signers' | 'pairs'>> & {
    readonly signers: number
    readonly pairs?: number | readonly string[]
  },
): NetworkSettings {
  const { signers, pairs = 1, ...others } = overrides
  const entries = testSigners(signers).map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
  return {
    network: 'test',
    source: 'coinbase',
    intervalMs: INTERVAL_MS,
    quietPeriodMs: 30_000,
    minimumSigners: 3,
    maximumSigners: 16,
    maxDeviation: 10n ** 7n,
    ...others,
    pairs: typeof pairs === 'number' ? Array.from({ length: pairs }, (_, index) => `C${index}-USD`) : pairs,
    signers: createConfiguredSigners(entries),
  }
}
