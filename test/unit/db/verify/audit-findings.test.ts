import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AuditFindings, REVIEW_INTERVAL_MS } from '../../../../src/db/verify/audit-findings.ts'
import { findInvalidRows } from '../../../../src/db/verify/validate-row.ts'
import type { RawRow } from '../../../../src/db/write/raw-row.ts'
import { REUSED_NAME_SECTION } from '../../../../src/lib/manual-links.ts'
import { REPEAT_ADVICE } from '../../../../src/protocol/network.ts'
import { ANYONE } from '../../../../src/protocol/signer-set.ts'
import { createForgedRow } from '../../../helpers/db/foreign-rows.ts'
import { rawRow } from '../../../helpers/db/verify/raw-rows.ts'
import { RowsInMemory } from '../../../helpers/db/verify/rows-in-memory.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, attest, bob, statement, testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const GENUINE = attest(statement(), alice, bob)
const FORGED = rawRow(createForgedRow(GENUINE).attestation)
const CHANGED = { ...rawRow(GENUINE), price: '1.000000000000000000' }
const UNDERSIGNED = rawRow(attest(statement(), alice))

type DayState = 'is unsigned' | 'includes it' | 'leaves it out' | 'is in an open network'

async function find(row: RawRow, day: DayState, hasCopy = false, hasVersions = false) {
  const clock = new ManualClock()
  const source = new RowsInMemory()
  const options = {
    network: GENUINE.statement.network,
    curve: testCurve,
    expected: () => ({ signers: ANYONE, minimumSigners: 2, feed: { pairs: ['ETH-USD'], source: 'coinbase' } }),
  }
  const signedIds = new Set(day === 'includes it' ? [row.id ?? ''] : [])
  const readIds = async () => (day === 'is unsigned' ? undefined : signedIds)
  const readSignedIds = day === 'is in an open network' ? undefined : readIds
  const findings = new AuditFindings(
    {
      clock,
      logger: new RecordingLogger(),
      source,
      readSignedIds,
      hasCopy: () => hasCopy,
      hasVersions: () => hasVersions,
    },
    options,
  )
  for (const invalidRow of findInvalidRows(source.add(row), options)) findings.add(invalidRow)
  await clock.advance(0)
  return { clock, source, findings }
}

const pointsToRepeats = async (row: RawRow, hasVersions: boolean) =>
  (await find(row, 'is unsigned', false, hasVersions)).findings.getProblem()?.includes(REPEAT_ADVICE)

describe("the audit's findings", () => {
  const cases: [string, RawRow, DayState, hasCopy: boolean, fails: boolean][] = [
    ['a forged row', FORGED, 'is unsigned', false, true],
    ['a forged row', FORGED, 'leaves it out', false, true],
    ['a forged row', FORGED, 'includes it', false, false],
    ['a row that the node can restore', FORGED, 'includes it', true, true],
    ['a changed row', CHANGED, 'includes it', false, true],
    ['a row with too few signers', UNDERSIGNED, 'is unsigned', false, true],
    ['a row with too few signers', UNDERSIGNED, 'leaves it out', false, false],
    ['a row with too few signers', UNDERSIGNED, 'is in an open network', false, false],
    ['a forged row', FORGED, 'is in an open network', false, true],
  ]
  for (const [name, row, day, hasCopy, fails] of cases) {
    it(`${fails ? 'fail' : 'only warn'} for ${name} whose day ${day}`, async () => {
      const { findings } = await find(row, day, hasCopy)
      assert.deepEqual([findings.getProblem() !== undefined, findings.getWarning() !== undefined], [fails, !fails])
    })
  }

  it('point to repeats if a network with versions has a genuine row without a quorum, or from another source', async () => {
    assert.equal(await pointsToRepeats(rawRow(attest(statement({ source: 'kraken' }), alice, bob)), true), true)
    assert.equal(await pointsToRepeats(UNDERSIGNED, true), true)
    assert.equal(await pointsToRepeats(UNDERSIGNED, false), false)
    assert.equal(await pointsToRepeats(FORGED, true), false)
  })

  it('point to a reused name in a network with versions', async () => {
    const { findings } = await find(UNDERSIGNED, 'is unsigned', false, true)
    assert.ok(findings.getProblem()?.includes(REUSED_NAME_SECTION))
  })

  it('accept a row with too few signers that its day lists', async () => {
    const { findings } = await find(UNDERSIGNED, 'includes it')
    assert.deepEqual([findings.getProblem(), findings.getWarning()], [undefined, undefined])
  })

  it('leave the rows of another network to its own nodes', async () => {
    const forged = createForgedRow(attest(statement({ network: 'other-network' }), alice, bob))
    const { findings } = await find(rawRow(forged.attestation), 'is unsigned')
    assert.deepEqual([findings.getProblem(), findings.getWarning()], [undefined, undefined])
  })

  it('stop warning once the rows of a signed day are deleted', async () => {
    const { clock, source, findings } = await find(FORGED, 'includes it')
    await clock.advance(REVIEW_INTERVAL_MS)
    assert.ok(findings.getWarning())

    source.clear()
    await clock.advance(REVIEW_INTERVAL_MS)
    assert.deepEqual([findings.getWarning(), clock.pending], [undefined, 0])
  })

  it('last through an outage, and until no row is left hidden', async () => {
    const { clock, source, findings } = await find(FORGED, 'is unsigned')
    source.clear()
    source.away = true
    await clock.advance(REVIEW_INTERVAL_MS)
    assert.ok(findings.getProblem())

    source.away = false
    source.clashing = [{ row: CHANGED, faults: [{ code: 'hidden', message: '' }] }]
    await clock.advance(REVIEW_INTERVAL_MS)
    assert.ok(findings.getProblem()?.includes(GENUINE.id))

    source.clashing = []
    await clock.advance(REVIEW_INTERVAL_MS)
    assert.deepEqual([findings.getProblem(), clock.pending], [undefined, 0])
  })
})
