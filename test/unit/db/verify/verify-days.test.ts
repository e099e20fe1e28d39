import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import type { SignedRecords } from '../../../../src/db/verify/signed-records.ts'
import { verifyDays } from '../../../../src/db/verify/verify-days.ts'

it('days on which no round starts are not reported as unsigned', async () => {
  const records: Partial<SignedRecords> = {
    network: 'test-network',
    days: [4, 8] as DayNumber[],
    problems: [],
    rules: { network: 'test-network', intervalMs: 2 * 86_400_000, at: () => assert.fail('it needs no signers') },
    readRounds: async () => [],
  }
  const days = await verifyDays(records as SignedRecords, {
    source: { listRecords: async () => [], readRecord: async () => ({}), readRows: async () => [] },
    range: {},
    untrustedRows: new Set<string>(),
    changedRows: new Set(),
    onProblem: () => assert.fail('there are no problems'),
  })
  assert.deepEqual(days.unsigned, [6])
})
