import type { PriceRow } from '../src/core/consensus/price-rows.ts'
import { PostgresPriceTable } from '../src/db/write/price-table.ts'
import { splitIntoChunks } from '../src/lib/lists.ts'
import { noopMetrics } from '../src/lib/measurements.ts'
import { getFirstRoundOfDay } from '../src/protocol/days/day-record.ts'
import { INTERVAL_MS, type TestSigner, statement } from '../test/helpers/protocol/statements.ts'
import { SETTINGS, SIGNERS, type SampleDays, attest } from './days-server.ts'
import { logger } from './workbench.ts'

const ROUNDS_PER_BATCH = 500
const ROWS_PER_BATCH = 2_000

interface SignedRowsOptions {
  readonly signers: readonly TestSigner[]
  readonly rounds: number
  /** The newest round is the last one that ends by this time. */
  readonly untilMs: number
}

/** Inserts valid rows. In each round, every signer proposes one statement, and all signers sign it. */
export async function insertSignedRows(url: string, { signers, rounds, untilMs }: SignedRowsOptions): Promise<void> {
  const createRoundRows = (round: number): PriceRow[] =>
    signers.map(({ address: proposer }, index) => {
      const observedAt = round * INTERVAL_MS + index
      const attestation = attest(statement({ proposer, observedAt }), ...signers)
      return { attestation, lastSignedAtMs: observedAt + 100 }
    })

  const lastRound = Math.floor(untilMs / INTERVAL_MS) - 1
  const roundNumbers = Array.from({ length: rounds }, (_, age) => lastRound - age)
  const options = { url, network: statement().network, intervalMs: INTERVAL_MS }
  const table = new PostgresPriceTable({ logger, counters: noopMetrics.counters }, options)
  for (const batch of splitIntoChunks(roundNumbers, ROUNDS_PER_BATCH)) {
    await table.write(batch.flatMap(createRoundRows))
  }
  await table.close()
}

/** Inserts the sample's signed days, and all their rows. */
export async function insertSample(url: string, { days, statements }: SampleDays): Promise<void> {
  const table = new PostgresPriceTable({ logger, counters: noopMetrics.counters }, { url, ...SETTINGS })
  const rows = Array.from(statements.values(), (proposal) => ({
    attestation: attest(proposal, ...SIGNERS),
    lastSignedAtMs: proposal.observedAt + 100,
  }))
  for (const batch of splitIntoChunks(rows, ROWS_PER_BATCH)) await table.write(batch)

  for (const signedDay of days) {
    const from = getFirstRoundOfDay(signedDay.record.day, SETTINGS)
    const before = getFirstRoundOfDay(signedDay.record.day + 1, SETTINGS)
    await table.days.saveDay(signedDay, { from, before })
  }
  await table.close()
}
