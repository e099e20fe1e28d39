import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createSignedIdReader } from '../../../../src/agreements/days/signed-ids.ts'
import type { JsonObject } from '../../../../src/lib/json.ts'
import { toStoredDayJson } from '../../../../src/protocol/days/day-json.ts'
import { getDayOfRound } from '../../../../src/protocol/days/day-record.ts'
import type { Round } from '../../../../src/protocol/statement.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, digest, price, statement, testCurve } from '../../../helpers/protocol/statements.ts'

const SETTINGS = { network: 'test-network', intervalMs: INTERVAL_MS }
const { round, pair } = statement()
const DAY = getDayOfRound(round, SETTINGS)
const SIGNED_ID = digest(statement())
const VERIFIED = signDay(DAY, [{ pair, round, ids: [SIGNED_ID] }])
/** Another record of the same day, which is just as well signed. */
const OTHER = signDay(DAY, [{ pair, round, ids: [digest(statement({ price: price('1') }))] }])

function createReader(rows: JsonObject[]) {
  return createSignedIdReader({
    curve: testCurve,
    yieldIfDue: async () => undefined,
    settings: SETTINGS,
    findRecordId: async (day) => (day === DAY ? VERIFIED.id : undefined),
    readRecord: async () => rows,
  })
}

describe('the ids that a signed day lists', () => {
  it('come from the stored rounds of the verified record, which are read only once', async () => {
    const rows = [toStoredDayJson(VERIFIED)]
    const read = createReader(rows)
    assert.deepEqual(await read(round), new Set([SIGNED_ID]))
    rows.pop()
    assert.deepEqual(await read(round), new Set([SIGNED_ID]))
  })

  it('are unknown for a day without a verified record, whatever is stored', async () => {
    assert.equal(await createReader([toStoredDayJson(VERIFIED)])((round + 1_000) as Round), undefined)
  })

  for (const [name, stored] of Object.entries({
    'has another id': [toStoredDayJson(OTHER)],
    'has the rounds of another record': [toStoredDayJson({ ...VERIFIED, rounds: OTHER.rounds })],
    'is malformed': [{ record: 'damaged' }],
    'is missing': [],
  })) {
    it(`are unknown while the stored record ${name}`, async () => {
      const rows: JsonObject[] = [...stored]
      const read = createReader(rows)
      assert.equal(await read(round), undefined)
      rows[0] = toStoredDayJson(VERIFIED)
      assert.deepEqual(await read(round), new Set([SIGNED_ID]))
    })
  }
})
