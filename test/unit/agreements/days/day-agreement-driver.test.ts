import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DAY_MS, HOUR_MS } from '../../../../src/lib/time.ts'
import { type StoredDay, toSignedDayJson, toStoredDayJson } from '../../../../src/protocol/days/day-json.ts'
import {
  type DayNumber,
  getAnnouncementDataToSign,
  getConfirmationDataToSign,
} from '../../../../src/protocol/days/day-record.ts'
import { fromHex, toHex } from '../../../../src/protocol/hex.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import {
  TODAY,
  UNTIL_ANNOUNCED_MS,
  UNTIL_IDLE_MS,
  YESTERDAY,
  YESTERDAYS_PRICE_ID,
  createRecord,
  getFirstRound,
  startLoneDayNode,
} from '../../../helpers/agreements/days/lone-day-node.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { type TestSigner, alice, bob, carol, dave, round, testCurve } from '../../../helpers/protocol/statements.ts'

const LATE_PRICE_ID = `0x${'2'.repeat(64)}` as StatementId
const FOUR_SIGNERS = [alice, bob, carol, dave].map(({ address }) => address)

/** Returns the JSON of an announcement or a confirmation of a record. */
function signClaim(getDataToSign: typeof getConfirmationDataToSign, { id, record }: StoredDay, key: TestSigner) {
  const { digest } = getDataToSign(record.network, record.day, id)
  const signature = toHex(testCurve.sign(fromHex(digest), key.privateKey.reveal()))
  return { day: record.day, id, signer: key.address, signature }
}

/** Signs the record of yesterday that the node computes from its initial table. */
function createYesterdaysRecord(signers: readonly TestSigner[]): StoredDay {
  const rounds = [[YESTERDAYS_PRICE_ID], [], [], []].map((ids, index) => {
    return { pair: 'ETH-USD', round: round(getFirstRound(YESTERDAY) + index), ids }
  })
  return signDay(YESTERDAY, rounds, { signers })
}

describe('the record of a day', () => {
  it('is signed, and stored for the rounds of that day', async (t) => {
    const { clock, table } = await startLoneDayNode(t)
    const { mock } = t.mock.method(table, 'saveDay')
    await clock.advance(UNTIL_IDLE_MS)
    assert.deepEqual(
      mock.calls.map((call) => call.arguments),
      [[createYesterdaysRecord([alice]), { from: getFirstRound(YESTERDAY), before: getFirstRound(TODAY) }]],
    )
  })

  it('keeps the prices of a pair that has been removed from GP_PAIRS', async (t) => {
    const { clock, table } = await startLoneDayNode(t, { storedPair: 'BTC-USD' })
    await clock.advance(UNTIL_IDLE_MS)
    assert.match(JSON.stringify(await table.readStoredDays([YESTERDAY])), new RegExp(YESTERDAYS_PRICE_ID))
  })

  it('includes a record that is restored between its announcement and its signature', async (t) => {
    const { clock, table, driver, signed, send } = await startLoneDayNode(t)
    await clock.advance(UNTIL_ANNOUNCED_MS)
    assert.deepEqual([(await send({})).announcements.length, signed.size], [1, 0])

    await table.saveDay(createRecord({ daysAgo: 10 }))
    await clock.advance(HOUR_MS)
    assert.deepEqual([signed.get(YESTERDAY)?.historyDays, driver.getVoidDays()], [[TODAY - 10], []])
  })

  it('is signed for a day without prices if an earlier day has a record', async (t) => {
    const { clock, signed } = await startLoneDayNode(t, { stored: [createRecord({ daysAgo: 3 })] })
    await clock.advance(UNTIL_IDLE_MS)
    assert.deepEqual([...signed.keys()], [TODAY - 2, YESTERDAY])
  })

  it('is signed once the database is back, and not before', async (t) => {
    const { clock, table, signed } = await startLoneDayNode(t)
    await clock.advance(UNTIL_ANNOUNCED_MS)
    table.isDown = true
    await clock.advance(UNTIL_IDLE_MS)
    assert.equal(signed.size, 0)
    table.isDown = false
    await clock.advance(HOUR_MS)
    assert.deepEqual(table.getRecordedDays(), [YESTERDAY])
  })

  it("can't be completed by a peer's rival while the key is signing it", async (t) => {
    const { clock, key, send, listCompleteIds } = await startLoneDayNode(t)
    await clock.advance(UNTIL_ANNOUNCED_MS)
    const keyResponds = Promise.withResolvers<void>()
    const sign = key.sign.bind(key)
    t.mock.method(key, 'sign', (data: Parameters<typeof sign>[0]) => keyResponds.promise.then(() => sign(data)))
    await clock.advance(UNTIL_ANNOUNCED_MS)

    const response = send({ complete: [toStoredDayJson(createRecord({ daysAgo: 1 }))] })
    await clock.advance(0)
    keyResponds.resolve()
    await Promise.all([response, clock.advance(0)])
    assert.deepEqual(listCompleteIds(), [createYesterdaysRecord([]).id])
  })
})

describe('a day is not signed', () => {
  it('if it ended before the signing history began, and the node explains that', async (t) => {
    let hasSeenOtherProcess = false
    const { clock, driver, signed } = await startLoneDayNode(t, {
      stored: [createRecord({ daysAgo: 2 })],
      historyStartMs: TODAY * DAY_MS + 1,
      hasSeenOtherProcess: () => hasSeenOtherProcess,
    })
    await clock.advance(UNTIL_IDLE_MS)
    assert.equal(signed.size, 0)

    const [overdue = assert.fail('yesterday is overdue')] = driver.getOverdueDays()
    assert.equal(overdue.day, YESTERDAY)
    assert.ok(overdue.reason.includes(alice.address))
    assert.doesNotMatch(overdue.reason, /overlap/)
    hasSeenOtherProcess = true
    assert.match(driver.getOverdueDays()[0]?.reason ?? '', /overlap/)
  })

  const ancestor = createRecord({ daysAgo: 12 })
  for (const [condition, options] of Object.entries({
    'while the time is unknown': { getSafeNowMs: () => undefined },
    "while it hasn't ended on the price source's clock": { getSafeNowMs: () => TODAY * DAY_MS - 1 },
    'while it is blocked': { isBlocked: async () => true },
    'while an ancestor of the newest record is missing': {
      stored: [createRecord({ daysAgo: 2, ancestors: [ancestor] })],
    },
    "if that would void a stored record that may be a former signer's": {
      stored: [createRecord({ daysAgo: 12, signers: [bob] })],
    },
    'while a backup may still be restored for a key that is older than its disk': {
      historyStartMs: YESTERDAY * DAY_MS,
    },
    'if only an old record has been restored for such a key': {
      historyStartMs: YESTERDAY * DAY_MS,
      stored: [ancestor],
    },
  })) {
    it(condition, async (t) => {
      const { clock, signed } = await startLoneDayNode(t, options)
      await clock.advance(UNTIL_IDLE_MS)
      assert.equal(signed.size, 0)
    })
  }

  it("before the wait for a backup has ended on the price source's clock", async (t) => {
    let sourceNowMs = (TODAY + 0.5) * DAY_MS
    const options = { historyStartMs: YESTERDAY * DAY_MS, getSafeNowMs: () => sourceNowMs }
    const { clock, signed } = await startLoneDayNode(t, options)
    clock.jumpWall(4 * DAY_MS)
    await clock.advance(UNTIL_IDLE_MS)
    assert.equal(signed.size, 0)

    sourceNowMs = clock.now().wallMs
    await clock.advance(UNTIL_IDLE_MS)
    assert.ok(signed.has(YESTERDAY))
  })
})

describe('a key that is older than its disk', () => {
  it('waits for no backup if the table has a recent record', async (t) => {
    const stored = [createRecord({ daysAgo: 2 })]
    const { clock, signed } = await startLoneDayNode(t, { historyStartMs: YESTERDAY * DAY_MS, stored })
    await clock.advance(UNTIL_IDLE_MS)
    assert.deepEqual([...signed.keys()], [YESTERDAY])
  })
})

describe("a peer's record", () => {
  it('is not stored with the rounds of the local table if those differ', async (t) => {
    const { clock, table, send } = await startLoneDayNode(t, { signers: [bob.address] })
    await send({ incomplete: [toSignedDayJson(createRecord({ daysAgo: 1, signers: [bob] }))] })
    await clock.advance(UNTIL_IDLE_MS)
    assert.deepEqual(table.getRecordedDays(), [])
  })

  it('is not stored with the rounds of a rival', async (t) => {
    const { clock, table, send } = await startLoneDayNode(t, { signers: [bob.address] })
    await send({ incomplete: [toSignedDayJson(createRecord({ daysAgo: 3, signers: [bob] }))] })
    await send({ complete: [toStoredDayJson(createRecord({ daysAgo: 3, signers: [bob], pair: 'BTC-USD' }))] })
    await clock.advance(UNTIL_IDLE_MS)
    assert.deepEqual(table.getRecordedDays(), [])
  })

  it('is stored with the rounds that the local table had before a late row', async (t) => {
    const { clock, table, send } = await startLoneDayNode(t, { signers: [bob.address] })
    await clock.advance(UNTIL_ANNOUNCED_MS)
    table.addStatement(getFirstRound(YESTERDAY), LATE_PRICE_ID)
    await clock.advance(HOUR_MS)

    const record = createYesterdaysRecord([bob])
    await send({ incomplete: [toSignedDayJson(record)] })
    await clock.advance(UNTIL_IDLE_MS)
    assert.deepEqual(await table.readStoredDays([YESTERDAY]), [toStoredDayJson(record)])
  })

  it('is written again if the table loses it', async (t) => {
    const record = createRecord({ daysAgo: 3, signers: [bob] })
    const { clock, table, driver, send } = await startLoneDayNode(t, { signers: [bob.address], stored: [record] })
    await clock.advance(UNTIL_ANNOUNCED_MS)
    table.loseRecord(record.record.day)
    await clock.advance(UNTIL_IDLE_MS)
    assert.deepEqual(driver.getMissingDays(), [record.record.day])

    await send({ complete: [toStoredDayJson(record)] })
    await clock.advance(UNTIL_IDLE_MS)
    assert.deepEqual(table.getRecordedDays(), [record.record.day])
  })

  it('is not endorsed by a key that has stopped signing', async (t) => {
    const record = createYesterdaysRecord([])
    const announcements = [bob, carol, dave].map((key) => signClaim(getAnnouncementDataToSign, record, key))
    async function countEndorsements(historyStartMs: number): Promise<number> {
      const { send } = await startLoneDayNode(t, { signers: FOUR_SIGNERS, historyStartMs })
      await send({ announcements })
      return (await send({})).endorsements.length
    }
    assert.deepEqual([await countEndorsements(0), await countEndorsements(Infinity)], [1, 0])
  })
})

describe('the stored records', () => {
  it('are read again when a backup is restored, long before the next day is signed', async (t) => {
    const { clock, table, listCompleteIds } = await startLoneDayNode(t)
    await clock.advance(UNTIL_IDLE_MS)
    const restored = createRecord({ daysAgo: 3 })
    await table.saveDay(restored)
    await clock.advance(UNTIL_IDLE_MS)
    assert.ok(listCompleteIds().includes(restored.id))
  })

  it('are read again after a failover, even if their ids are the same', async (t) => {
    const { clock, table, driver } = await startLoneDayNode(t)
    await clock.advance(UNTIL_IDLE_MS)
    const { mock } = t.mock.method(table, 'readSignedDays')
    driver.reload()
    await clock.advance(UNTIL_IDLE_MS)
    assert.equal(mock.callCount(), 1)
  })

  it('do not replace a record that the node has verified if somebody stores a rival in the table', async (t) => {
    const genuine = createRecord({ daysAgo: 3, signers: [bob] })
    const options = { signers: [bob.address], stored: [genuine] }
    const { clock, table, listCompleteIds } = await startLoneDayNode(t, options)
    await clock.advance(UNTIL_ANNOUNCED_MS)
    table.loseRecord(genuine.record.day)
    await table.saveDay(createRecord({ daysAgo: 3, signers: [bob], pair: 'BTC-USD' }))
    await clock.advance(UNTIL_IDLE_MS)
    assert.deepEqual(listCompleteIds(), [genuine.id])
  })

  it('count once a peer has sent the ancestor that the table is missing', async (t) => {
    const ancestor = createRecord({ daysAgo: 12 })
    const newest = createRecord({ daysAgo: 2, ancestors: [ancestor] })
    const { clock, signed, send, listCompleteIds } = await startLoneDayNode(t, { stored: [newest] })
    await clock.advance(UNTIL_ANNOUNCED_MS)
    await send({ complete: [toStoredDayJson(ancestor)] })
    await clock.advance(HOUR_MS)
    assert.ok(listCompleteIds().includes(newest.id))
    assert.deepEqual(signed.get(YESTERDAY)?.historyDays, [ancestor.record.day])
  })

  it('do not count if the newest record has left them out', async (t) => {
    const [omitted, newest] = [createRecord({ daysAgo: 12 }), createRecord({ daysAgo: 1 })]
    const { clock, driver, listCompleteIds } = await startLoneDayNode(t, { stored: [omitted, newest] })
    await clock.advance(UNTIL_ANNOUNCED_MS)
    assert.deepEqual([listCompleteIds(), driver.getVoidDays()], [[newest.id], [omitted.record.day]])
  })
})

describe('after the quorum was raised from three to four, a record with three signatures', () => {
  const RAISED = { signers: FOUR_SIGNERS, quorum: 4, acceptedQuorum: 3 }
  const record = createRecord({ daysAgo: 2, signers: [bob, carol, dave] })

  it('counts if it is in the table', async (t) => {
    const { clock, listCompleteIds } = await startLoneDayNode(t, { ...RAISED, stored: [record] })
    await clock.advance(UNTIL_ANNOUNCED_MS)
    assert.deepEqual(listCompleteIds(), [record.id])
  })

  it('counts if a peer has completed it', async (t) => {
    const { send, listCompleteIds } = await startLoneDayNode(t, RAISED)
    await send({ complete: [toStoredDayJson(record)] })
    assert.deepEqual(listCompleteIds(), [record.id])
  })

  it('is not completed by this node', async (t) => {
    const { send, listCompleteIds } = await startLoneDayNode(t, RAISED)
    await send({ incomplete: [toSignedDayJson(record)] })
    assert.deepEqual(listCompleteIds(), [])
  })
})

describe('after alice has replaced bob two days ago', () => {
  const changeRound = getFirstRound(TODAY - 2)
  const signers = [`${bob.address}@-${changeRound - 1}`, `${alice.address}@${changeRound}-`]
  const bobsRecord = createRecord({ daysAgo: 5, signers: [bob] })

  it("bob can't sign a record of a day on which he was the signer", async (t) => {
    const { send, listCompleteIds } = await startLoneDayNode(t, { signers })
    await send({ complete: [toStoredDayJson(bobsRecord)] })
    await send({ incomplete: [toSignedDayJson(bobsRecord)] })
    assert.deepEqual(listCompleteIds(), [])
  })

  it("bob's record counts once alice has confirmed it, and no other record does", async (t) => {
    const { send, listCompleteIds } = await startLoneDayNode(t, { signers })
    const forged = createRecord({ daysAgo: 6, signers: [bob] })
    const confirmations = [signClaim(getConfirmationDataToSign, bobsRecord, alice)]
    await send({ confirmations, complete: [bobsRecord, forged].map(toStoredDayJson) })
    assert.deepEqual(listCompleteIds(), [bobsRecord.id])
  })

  it("bob can't confirm his own record", async (t) => {
    const { send, listCompleteIds } = await startLoneDayNode(t, { signers })
    const confirmations = [signClaim(getConfirmationDataToSign, bobsRecord, bob)]
    await send({ confirmations, complete: [toStoredDayJson(bobsRecord)] })
    assert.deepEqual([listCompleteIds(), (await send({})).confirmations], [[], []])
  })

  it("alice confirms each of bob's records in her table, unless her key has stopped signing", async (t) => {
    const stored = [createRecord({ daysAgo: 6, signers: [bob] }), bobsRecord]
    async function listConfirmedDays(historyStartMs: number): Promise<DayNumber[]> {
      const { clock, send } = await startLoneDayNode(t, { signers, stored, historyStartMs })
      await clock.advance(UNTIL_ANNOUNCED_MS)
      return (await send({})).confirmations.map(({ day }: { day: DayNumber }) => day).toSorted()
    }
    assert.deepEqual([await listConfirmedDays(0), await listConfirmedDays(Infinity)], [[TODAY - 6, TODAY - 5], []])
  })

  it('alice waits three days for the confirmation of an old record before she leaves it out', async (t) => {
    const { clock, signed, send } = await startLoneDayNode(t, { signers })
    await send({ complete: [toStoredDayJson(createRecord({ daysAgo: 10, signers: [bob] }))] })
    clock.jumpWall(2 * DAY_MS)
    await clock.advance(UNTIL_IDLE_MS)
    assert.equal(signed.size, 0)

    clock.jumpWall(DAY_MS)
    await clock.advance(HOUR_MS)
    assert.deepEqual(signed.get(YESTERDAY)?.historyDays, [])
  })
})
