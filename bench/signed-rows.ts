import type { PriceRow } from '../src/core/consensus/price-rows.ts'
import { PostgresPriceTable } from '../src/db/write/price-table.ts'
import { getSecp256k1 } from '../src/core/keys/load-secp256k1.ts'
import { splitIntoChunks } from '../src/lib/lists.ts'
import { noopMetrics } from '../src/lib/measurements.ts'
import { INTERVAL_MS, type TestSigner, attestBy, statement } from '../test/helpers/protocol/statements.ts'
import { logger } from './workbench.ts'

const ROUNDS_PER_BATCH = 500

interface SignedRowsOptions {
  readonly signers: readonly TestSigner[]
  readonly rounds: number
  /** The newest round is the last one that ends by this time. */
  readonly untilMs: number
}

/** Inserts valid rows. In each round, every signer proposes one statement, and all signers sign it. */
export async function insertSignedRows(url: string, { signers, rounds, untilMs }: SignedRowsOptions): Promise<void> {
  const attest = attestBy(getSecp256k1().curve)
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
