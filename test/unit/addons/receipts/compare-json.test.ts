import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createPriceProof } from '../../../../src/addons/receipts/create-price-proof.ts'
import {
  toLatestJson,
  toPriceAtJson,
  toProvedPriceJson,
  toProvisionalFields,
  toRoundJson,
  toStatementFields,
} from '../../../../src/api/formats/price-json.ts'
import { getVerdict } from '../../../helpers/addons/receipts/check-files.ts'
import { INTERVAL_MS, alice, attest, bob, carol, statement } from '../../../helpers/protocol/statements.ts'

describe('the readable fields of a JSON proof', () => {
  it('agree with the signed data in everything that we write', async () => {
    const attestation = attest(statement(), alice, bob, carol)
    const { pair, round, observedAt } = attestation.statement
    const later = attest(statement({ proposer: bob.address, observedAt: observedAt + 5_000 }), alice, bob, carol)
    const row = { attestation, excluded: false, lastSignedAtMs: 0, createdAtMs: 0 }
    const roundPrice = {
      network: 'test-network',
      pair,
      round,
      isFinal: true,
      median: '3021.5',
      price: row,
      proposals: [],
    }
    const provisional = { id: attestation.id, ...toProvisionalFields(attestation) }
    const arrivalTime = new Date(observedAt + 700).toISOString()

    const documents = {
      prove: createPriceProof(attestation, 'prices'),
      price: toProvedPriceJson(row),
      priceAt: toPriceAtJson({ price: roundPrice, isFinal: true }),
      round: toRoundJson(roundPrice, { proof: true, intervalMs: INTERVAL_MS }),
      latest: toLatestJson({ ...roundPrice, prices: [{ ...row, attestation: later }, row] }, { proof: true }),
      signatureEvent: { ...provisional, pair, round, signer: carol.address, time: arrivalTime },
      statementEvent: {
        ...provisional,
        ...toStatementFields(attestation.statement),
        signers: [{ signer: alice.address }, { signer: bob.address, time: arrivalTime }],
      },
    }
    for (const [name, json] of Object.entries(documents)) {
      assert.equal(await getVerdict(JSON.stringify(json)), 'valid', name)
    }
  })
})
