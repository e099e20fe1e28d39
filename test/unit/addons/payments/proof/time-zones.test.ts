import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { HOUR_MS, formatLocalTime, listZoneOffsets } from '../../../../../src/lib/time.ts'
import type { MomentsProof } from '../../../../../src/protocol/proofs/verify-moments.ts'
import { createMomentsPage } from '../../../../../src/addons/receipts/write-file.ts'
import { check, edit, getVerdict } from '../../../../helpers/addons/receipts/check-files.ts'
import { createPaymentsProof } from '../../../../helpers/addons/receipts/price-files.ts'

function createPage(proof: MomentsProof): string {
  return createMomentsPage(proof, { nowMs: Date.UTC(2025, 5, 30, 12) })
}

async function readList(html: string) {
  const result = await check(html)
  assert.ok(result.status === 'valid' && result.kind === 'moments')
  return result.list
}

// The file is written as if Vancouver had no daylight saving time.
const createFormer = () =>
  createPage({ ...createPaymentsProof('America/Vancouver'), offsets: [{ from: 0, offset: -8 * HOUR_MS }] })

describe('a proof of payments', () => {
  it('stays valid when the rules of its time zone change, and lists its offsets', async () => {
    const { prices, offsets } = await readList(createFormer())
    assert.deepEqual([prices[0]?.texts[0], offsets], ['2025-06-30 04:00:05', 'UTC-08:00'])
    const { offsets: ofYear } = await readList(createPage(createPaymentsProof('America/Vancouver')))
    assert.match(ofYear, /^UTC-08:00, from 2025-03-09T10:00:00Z on UTC-07:00, from /)
  })

  it('is rejected with an offset that its time zone never had, or with a different time', async () => {
    const other = { ...createPaymentsProof('America/Vancouver'), offsets: [{ from: 0, offset: -3 * HOUR_MS }] }
    assert.throws(() => createPage(other), /Vancouver has never been UTC-03:00/)
    assert.match(await getVerdict(edit(createFormer(), '2025-06-30 04:00:05', '2025-06-30 05:30:05')), /^invalid/)
  })
})

describe('the recorded offsets of a time zone', () => {
  it("give the same times as the zone's name", () => {
    for (const timeZone of ['Europe/Berlin', 'Asia/Kolkata', 'Australia/Lord_Howe', 'UTC']) {
      const offsets = listZoneOffsets(timeZone, Date.UTC(2025), Date.UTC(2026))
      for (let ms = Date.UTC(2025); ms < Date.UTC(2026); ms += 1.75 * HOUR_MS) {
        assert.equal(formatLocalTime(ms, offsets), formatLocalTime(ms, timeZone), timeZone)
      }
    }
  })
})
