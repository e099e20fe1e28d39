import type { Knowledge, StoredProposal } from '../../../src/core/finality/finality-rule.ts'
import { type NetworkSettings, createFixedSettings } from '../../../src/protocol/network.ts'
import { type TestSigner, alice, bob, carol, dave, digest, round, statement } from '../protocol/statements.ts'
import { createSettings } from './test-driver.ts'

const INTERVAL_MS = 600_000
export const ROUND = round(1_000)
export const [SHORT_DEADLINE, DEADLINE] = [155, 1_290]

/** Converts seconds since the start of {@link ROUND} to a timestamp. */
export const toTime = (seconds: number): number => ROUND * INTERVAL_MS + seconds * 1_000

export function createNetwork(overrides: Partial<NetworkSettings> = {}, signers = [alice, bob, carol, dave]) {
  return createFixedSettings({
    ...createSettings(signers),
    intervalMs: INTERVAL_MS,
    quietPeriodMs: 30_000,
    ...overrides,
  })
}

export function propose({ address: proposer }: TestSigner, fields: Partial<StoredProposal> = {}): StoredProposal {
  return {
    ...statement(),
    id: digest(statement({ proposer })),
    proposer,
    round: ROUND,
    observedAt: toTime(0),
    isDisputed: false,
    ...fields,
  }
}

export function createKnowledge(overrides: Partial<Knowledge>): Knowledge {
  return {
    settings: createNetwork(),
    nowMs: toTime(30),
    firstUnwrittenRound: Infinity,
    comparisons: [],
    requiredComparisons: 2,
    proposals: [],
    getSignatures: () => undefined,
    contestedRounds: new Set(),
    areSettingsConfirmed: true,
    ...overrides,
  }
}
