import type { VerificationBudget } from '../../../src/core/gossip/signature-verifier.ts'

/** A time budget for verifying signatures that is never used up. */
export const UNLIMITED_BUDGET: VerificationBudget = { hasTime: () => true, spend: (work) => work() }
