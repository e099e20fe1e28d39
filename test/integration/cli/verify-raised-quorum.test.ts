import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runCli } from '../../helpers/cli/run-cli.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { RAISED_CHAIN, RAISED_QUORUM, toAttestation } from '../../helpers/protocol/raised-quorum.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const { pin, cases } = RAISED_QUORUM

describe('gossip-price verify --pin on a history whose first version has raised the quorum', () => {
  it('reports every other row of a database, and keeps the script from deleting them', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    await table.versions.saveVersions(RAISED_CHAIN)
    // A table can't represent a price that its proposer hasn't signed, because a row's first signer is its proposer.
    const storable = cases.filter(({ row }) => row.signers.includes(row.proposer))
    const rows = storable.map(({ row }) => toAttestation(row))
    await table.write(rows.map((attestation) => ({ attestation, lastSignedAtMs: attestation.statement.observedAt })))

    const args = ['verify', '--pin', pin, '--database', database.url, '--json']
    const { exitCode, stdout } = await runCli(args, { directory: await temporaryDirectory(t) })
    assert.equal(exitCode, 1)
    for (const { name, verdict, row } of storable) assert.equal(stdout.includes(row.id), verdict !== 'valid', name)
    assert.equal(JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '').thresholdAssumed, true)
  })
})
