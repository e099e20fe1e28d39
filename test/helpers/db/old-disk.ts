import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import { getSecp256k1 } from '../../../src/core/keys/load-secp256k1.ts'
import { NodeDisk } from '../../../src/db/disk/node-disk.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { splitIntoChunks } from '../../../src/lib/lists.ts'
import { type TestSigner, alice, attestBy, round, statement } from '../protocol/statements.ts'
import { RecordingLogger } from '../recorders.ts'

const ROUNDS_PER_WRITE = 250

interface OldRows {
  /** Whether the rows are still waiting for Postgres, or are the node's copies of confirmed ones. */
  readonly state: 'waiting' | 'written'
  readonly network: string
  readonly source: string
  readonly intervalMs: number
  readonly pairs: readonly string[]
  readonly signers: readonly TestSigner[]
  readonly firstRound: number
  readonly roundCount: number
}

/** Adds rows to alice's `node.sqlite`, and returns their number. Each signer proposes every pair in every round, and all sign. */
export function addRowsToDisk(directory: string, options: OldRows): number {
  const { state, network, source, intervalMs, pairs, signers, firstRound, roundCount } = options
  const attest = attestBy(getSecp256k1().curve)

  function createRows(roundNumber: number): PriceRow[] {
    const observedAt = roundNumber * intervalMs
    const common = { network, source, observedAt, round: round(roundNumber) }
    const statements = pairs.flatMap((pair) =>
      signers.map(({ address }) => statement({ ...common, pair, proposer: address })),
    )
    return statements.map((proposal) => ({
      attestation: attest(proposal, ...signers),
      lastSignedAtMs: observedAt + 100,
    }))
  }

  const disk = new NodeDisk({ clock: systemClock, logger: new RecordingLogger() }, { directory })
  try {
    disk.openSigningHistory(alice.address, { isNew: true })
    const roundNumbers = Array.from({ length: roundCount }, (_, index) => firstRound + index)
    for (const batch of splitIntoChunks(roundNumbers, ROUNDS_PER_WRITE)) {
      const rows = batch.flatMap(createRows)
      const changes = state === 'waiting' ? { keep: rows, release: [] } : { keep: [], release: rows }
      disk.pendingRows.write({ ...changes, reject: new Map() })
    }
  } finally {
    disk.close()
  }
  return roundCount * pairs.length * signers.length
}
