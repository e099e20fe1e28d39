import type { PriceRow } from '../src/core/consensus/price-rows.ts'
import { PostgresPriceTable } from '../src/db/write/price-table.ts'
import { loadSecp256k1 } from '../src/keys/native-secp256k1.ts'
import { noopMetrics } from '../src/lib/measurements.ts'
import { INTERVAL_MS, type TestSigner, attestBy, statement } from '../test/helpers/protocol/statements.ts'
import { logger } from './workbench.ts'

const ROUNDS_AT_ONCE = 500

/** Adds valid rows: in each round one of every signer, signed by all. The last round is the one before `untilMs`. */
export async function insertSignedRows(
  url: string,
  {
    signers,
    rounds,
    untilMs,
  }: { readonly signers: readonly TestSigner[]; readonly rounds: number; readonly untilMs: number },
): Promise<void> {
  const attest = attestBy(loadSecp256k1().curve)
  const lastRound = Math.floor(untilMs / INTERVAL_MS) - 1
  const rowsOf = (round: number): PriceRow[] =>
    signers.map(({ address: proposer }, index) => {
      const observedAt = round * INTERVAL_MS + index
      return { attestation: attest(statement({ proposer, observedAt }), ...signers), lastSignedAtMs: observedAt + 100 }
    })
  const options = { url, network: statement().network, intervalMs: INTERVAL_MS }
  const table = new PostgresPriceTable({ logger, counters: noopMetrics.counters }, options)
  for (let count = 0; count < rounds; count += ROUNDS_AT_ONCE) {
    const length = Math.min(ROUNDS_AT_ONCE, rounds - count)
    await table.write(Array.from({ length }, (_, index) => rowsOf(lastRound - count - index)).flat())
  }
  await table.close()
}
