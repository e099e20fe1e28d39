import { DAY_MS, HOUR_MS } from '../../../../src/lib/time.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import type { MomentsProof } from '../../../../src/protocol/proofs/verify-moments.ts'
import { getRoundAt, listSignatures } from '../../../../src/protocol/statement.ts'
import { signDay } from '../../protocol/signed-days.ts'
import { type TestSigner, alice, bob, carol, digest, price, statement } from '../../protocol/statements.ts'

const INTERVAL_MS = 12 * HOUR_MS
const CLOSE_DAY = Date.UTC(2025, 5, 30) / DAY_MS

interface DaySettings {
  readonly intervalMs: number
  readonly signers: readonly TestSigner[]
}

const GENUINE: DaySettings = { intervalMs: INTERVAL_MS, signers: [alice, bob, carol] }

/**
 * Proves the close of 30 June 2025 in a network with rounds of 12 hours. The prices of that day and the next are observed so early
 * in their rounds that the rounds could also be a second shorter. Only the first day in the file determines the length.
 */
export function proveCloseOfLongRounds(firstDay = GENUINE): MomentsProof {
  const signedDays = [
    createDay(CLOSE_DAY - 2, 6 * HOUR_MS, firstDay),
    createDay(CLOSE_DAY, 1_000, GENUINE),
    createDay(CLOSE_DAY + 1, 1_000, GENUINE),
  ]
  return {
    network: 'test-network',
    pair: 'ETH-USD',
    timeZone: 'UTC',
    signed: signedDays.map(({ record, signatures }) => ({ record, signatures })),
    days: signedDays.map(({ record, rounds }, signedBy) => ({
      record,
      historyPath: [],
      signedBy,
      pairPath: [],
      rounds,
    })),
    moments: [{ day: '2025-06-30', rule: 'close' }],
  }
}

/** @param delayMs - how long after midnight and noon the day's two prices are observed */
function createDay(day: number, delayMs: number, { intervalMs, signers }: DaySettings) {
  const rounds = [0, INTERVAL_MS].map((startMs) => {
    const observedAt = day * DAY_MS + startMs + delayMs
    const round = getRoundAt(observedAt, intervalMs)
    const signed = statement({ round, observedAt, price: price(`${round}`) })
    const fields = {
      price: `${signed.price}`,
      observedAt: `${observedAt}`,
      source: signed.source,
      proposer: signed.proposer,
    }
    return { pair: signed.pair, round, ids: [digest(signed)], price: fields }
  })
  const { record, signatures } = signDay(day as DayNumber, rounds, { signers })
  return { record, signatures: listSignatures(signatures), rounds }
}
