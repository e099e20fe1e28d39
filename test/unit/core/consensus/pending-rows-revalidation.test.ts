import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isErr } from '../../../../src/lib/result.ts'
import { revalidatePendingRow } from '../../../../src/core/consensus/pending-rows.ts'
import { type NetworkSettings, createFixedSettings } from '../../../../src/protocol/network.ts'
import type { Attestation } from '../../../../src/protocol/statement.ts'
import { attest, createSettings } from '../../../helpers/core/test-driver.ts'
import { alice, bob, carol, dave, price, round, statement } from '../../../helpers/protocol/statements.ts'

const quorum = attest(statement(), bob, alice, carol)

function createPendingRow(attestation: Attestation, changed: Partial<NetworkSettings> = {}) {
  const today = { ...createSettings([alice, bob, carol, dave]), ...changed }
  return revalidatePendingRow({ attestation, lastSignedAtMs: 7 }, createFixedSettings(today))
}

describe('revalidatePendingRow', () => {
  it('keeps a pending row unchanged if the configuration has not changed', () => {
    assert.deepEqual(createPendingRow(quorum), { attestation: quorum, lastSignedAtMs: 7 })
  })

  it('removes signers that are no longer allowed if a quorum remains', () => {
    const row = createPendingRow(attest(statement(), alice, bob, carol, dave), {
      signers: createSettings([alice, bob, dave]).signers,
    })
    assert.ok(!isErr(row))
    assert.deepEqual(row.attestation, attest(statement(), alice, bob, dave))
  })

  it("puts the proposer's signature first, so that a lower maximum cannot remove it", () => {
    const row = createPendingRow(quorum)
    assert.ok(!isErr(row))
    assert.equal([...row.attestation.signatures.keys()][0], alice.address)
  })

  const { signers } = createSettings([alice, bob])
  const named = {
    network: /GP_NETWORK/,
    pair: /GP_PAIRS/,
    source: /GP_SOURCE/,
    round: /GP_FETCHPRICEINTERVAL/,
    content: /differ from what was signed/,
    quorum: /no quorum/,
  }
  const changes: [keyof typeof named, Attestation, Partial<NetworkSettings>][] = [
    ['network', quorum, { network: 'another' }],
    ['pair', quorum, { pairs: ['BTC-USD'] }],
    ['source', quorum, { source: 'elsewhere' }],
    ['round', quorum, { intervalMs: 60_000 }],
    ['round', attest(statement({ round: round(1) }), alice, bob, carol), {}],
    ['content', { ...quorum, statement: statement({ price: price('3021.456') }) }, {}],
    ['quorum', quorum, { signers }],
    ['quorum', quorum, { minimumSigners: 4 }],
    ['quorum', quorum, { signers: createSettings([bob, carol, dave]).signers }],
  ]
  for (const [field, attestation, changed] of changes) {
    it(`rejects a row whose ${field} does not match the current configuration: ${Object.keys(changed).join()}`, () => {
      const result = createPendingRow(attestation, changed)
      assert.ok(isErr(result))
      assert.match(result.error, named[field])
    })
  }
})
