import { isRecentSignature } from '../../../../protocol/status.ts'
import type { ApiJson } from '../../../schemas/api-schemas.ts'

interface SignedPrices {
  /** Rows of the database. */
  readonly prices: readonly Pick<ApiJson<'Price'>, 'signers' | 'lastSignedTime'>[]
  /** Statements that are not in the database yet. */
  readonly statements: readonly Pick<ApiJson<'Statement'>, 'signers'>[]
}

/** Finds the signers that have just signed, according to a node's API. Both the dashboard and `status` show them as online. */
export function findRecentSigners({ prices, statements }: SignedPrices, nowMs: number): ReadonlySet<string> {
  const isRecent = (time = ''): boolean => isRecentSignature(Date.parse(time), nowMs)
  const recentPrices = prices.filter(({ lastSignedTime }) => isRecent(lastSignedTime))
  const recentSigners = new Set(recentPrices.flatMap(({ signers }) => signers))
  for (const statement of statements) {
    for (const { signer, time } of statement.signers) {
      if (isRecent(time)) recentSigners.add(signer)
    }
  }
  return recentSigners
}
