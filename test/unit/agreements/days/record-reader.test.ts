import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RecordReader } from '../../../../src/agreements/days/record-reader.ts'
import { type StoredDay, toSignedDayJson } from '../../../../src/protocol/days/day-json.ts'
import { type DayNumber, getFirstRoundOfDay } from '../../../../src/protocol/days/day-record.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { signDay, signDayChain } from '../../../helpers/protocol/signed-days.ts'
import {
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  round,
  testCurve,
  testSigner,
} from '../../../helpers/protocol/statements.ts'

const SETTINGS = { ...createSettings([alice, bob, carol, dave]), minimumSigners: 3 }
const [FIRST, DECIDED, UNDECIDED, NEWEST] = signDayChain([100, 112, 113, 120]) as [
  StoredDay,
  StoredDay,
  StoredDay,
  StoredDay,
]
const STRANGER = testSigner(9)

function createReader(rows: StoredDay[], settings = createFixedSettings(SETTINGS)) {
  const listsRead: number[] = []
  const reader = new RecordReader({
    curve: testCurve,
    settings,
    yieldIfDue: async () => undefined,
    table: {
      listRecordIds: async () => rows.map(({ id }) => id),
      readSignedDays: async () => rows.map((row) => ({ ...toSignedDayJson(row), historyDays: undefined })),
      async readHistoryDays(day) {
        listsRead.push(day)
        return rows.find(({ record }) => record.day === day)?.historyDays
      },
    },
  })
  return {
    reader,
    listsRead,
    readDays: async () => (await reader.read()).map(({ record }) => record.day).toSorted((a, b) => a - b),
    listCauses: () => reader.ignoredRecords.map(({ cause }) => cause),
  }
}

function keepSignatures(day: StoredDay, ...signers: readonly TestSigner[]): StoredDay {
  const kept = [...day.signatures].filter(([signer]) => signers.some(({ address }) => address === signer))
  return { ...day, signatures: new Map(kept) }
}

function signEmptyDay(day: number, signers: readonly TestSigner[]): StoredDay {
  return signDay(day as DayNumber, [{ pair: 'ETH-EUR', round: round(1), ids: [] }], { signers })
}

describe('RecordReader', () => {
  it('reads the lists of only those records that are too new to be ancestors', async () => {
    const { reader, listsRead } = createReader([FIRST, DECIDED, UNDECIDED, NEWEST])
    const records = await reader.read()
    assert.deepEqual(
      records.map(({ historyDays }) => historyDays),
      [undefined, undefined, [100], [100, 112]],
    )
    assert.deepEqual([listsRead, reader.ignoredRecords], [[120, 113], []])
  })

  for (const [cause, last] of [
    ['undersigned', keepSignatures(NEWEST, alice, bob)],
    ['malformed', { ...NEWEST, historyDays: [-1 as DayNumber] }],
    ['malformed', { ...NEWEST, signatures: FIRST.signatures }],
  ] as const) {
    it(`reads earlier lists if the last row is ${cause}`, async () => {
      const { reader, listCauses } = createReader([FIRST, DECIDED, last])
      assert.deepEqual(
        (await reader.read()).map(({ historyDays }) => historyDays),
        [undefined, [100]],
      )
      assert.deepEqual(listCauses(), [cause])
    })
  }

  it('accepts a record with too few signatures only if the hash in the newest record proves it', async () => {
    const undersigned = keepSignatures(FIRST, alice)
    assert.deepEqual(await createReader([undersigned, DECIDED, UNDECIDED, NEWEST]).readDays(), [100, 112, 113, 120])
    assert.deepEqual(
      await createReader([keepSignatures(DECIDED, alice), FIRST, NEWEST].toReversed()).readDays(),
      [100, 112, 120],
    )
    assert.deepEqual(await createReader([undersigned, NEWEST]).readDays(), [120])
    assert.deepEqual(await createReader([signEmptyDay(100, [alice]), DECIDED, NEWEST]).readDays(), [112, 120])
    assert.deepEqual(await createReader([undersigned, keepSignatures(DECIDED, alice)]).readDays(), [])
  })

  it("does not count strangers' signatures, and tells why a record has too few", async () => {
    // A day is signed by the signers of the first round after it.
    const lastRoundOfDay3 = round(getFirstRoundOfDay(4, SETTINGS) - 1)
    const entries = SETTINGS.signers.entries.map((entry) =>
      entry.address === dave.address ? { ...entry, toRound: lastRoundOfDay3 } : entry,
    )
    const settings = createFixedSettings({ ...SETTINGS, signers: createSignerSet(entries) })
    const rows = [
      signEmptyDay(1, [STRANGER]),
      signEmptyDay(2, [alice, bob, STRANGER]),
      signEmptyDay(3, [alice, bob, dave]),
    ]
    const { readDays, listCauses } = createReader(rows, settings)
    assert.deepEqual(await readDays(), [])
    assert.deepEqual(listCauses(), ['unlisted', 'undersigned', 'revoked'])
  })

  it('notices removed records, and added ones that the caller does not have', async () => {
    const rows = [FIRST, DECIDED]
    const { reader } = createReader(rows)
    await reader.read()
    assert.equal(await reader.hasChanged(new Set()), false)
    rows.push(NEWEST)
    assert.equal(await reader.hasChanged(new Set()), true)
    assert.equal(await reader.hasChanged(new Set([NEWEST.id])), false)
    rows.shift()
    assert.equal(await reader.hasChanged(new Set([NEWEST.id])), true)
  })

  it('notices when a record with too few signatures may have become valid', async () => {
    let current = SETTINGS
    const rows = [keepSignatures(FIRST, alice, bob), signEmptyDay(101, [STRANGER])]
    const { reader } = createReader(rows, { ...createFixedSettings(SETTINGS), at: () => current })
    await reader.read()
    assert.equal(await reader.hasChanged(new Set()), false)
    rows.push(DECIDED)
    assert.equal(await reader.hasChanged(new Set([DECIDED.id])), true)
    rows.pop()
    current = { ...createSettings([alice, bob]), minimumSigners: 2 }
    assert.equal(await reader.hasChanged(new Set()), true)
  })
})
