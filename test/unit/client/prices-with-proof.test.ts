import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { Moment, PriceOptions, PricesOfDay } from '../../../src/client/client.d.ts'
import { pricesWithProof } from '../../../src/client/index.ts'
import { type SignedRecord, parseSignedRecord, verifyRecordInclusion } from '../../../src/protocol/days/day-proof.ts'
import { type ListedDay, verifyDay } from '../../../src/protocol/days/verify-day.ts'
import { createArchiveFiles, createSampleDays } from '../../helpers/db/verify/sample-archive.ts'
import { type SimulatedNode, simulateNodes } from '../../helpers/client/simulated-nodes.ts'
import {
  INTERVAL_MS,
  alice,
  attest,
  bob,
  carol,
  price,
  statement,
  testCurve,
} from '../../helpers/protocol/statements.ts'

const DAY_MS = 86_400_000
/** 2025-03-29. */
const FIRST = 20_176
const COUNT = 10
const END = (FIRST + COUNT) * DAY_MS
const NOW = END + 4.5 * INTERVAL_MS
const files = createArchiveFiles(createSampleDays({ first: FIRST, count: COUNT }))
/** Of today, whose day is not signed. */
const rows = [4, 3, 2, 1, 0].map((round) =>
  attest(statement({ observedAt: END + round * INTERVAL_MS, price: price('7') }), alice, bob, carol),
)

async function read(
  t: TestContext,
  moments: readonly Moment[],
  {
    node = { rows, files },
    now = NOW,
    ...options
  }: Partial<PriceOptions> & { node?: SimulatedNode; now?: number } = {},
): Promise<readonly PricesOfDay[]> {
  const run = simulateNodes(t, { node }, now)
  const signers = [alice, bob, carol].map(({ address }) => address)
  const trust = { nodes: ['http://node'], signers, network: 'test-network' }
  return run(pricesWithProof('ETH-USD', moments, { ...trust, ...options } as PriceOptions))
}

const getDates = (days: readonly PricesOfDay[]): readonly string[] =>
  days.map(({ start }) => start.toISOString().slice(0, 10))

describe('pricesWithProof', () => {
  it('returns each required day once, including the day of the price before midnight', async (t) => {
    const days = await read(t, ['2025-04-03T12:00Z', new Date('2025-04-01T00:10Z'), '2025-04-03T13:00Z'])
    assert.deepEqual(getDates(days), ['2025-03-31', '2025-04-01', '2025-04-03'])
    assert.deepEqual(
      days.map(({ prices, error }) => [prices.length, error]),
      days.map(() => [144, undefined]),
    )
  })

  it('returns the UTC days that contain the rounds of a day in another time zone', async (t) => {
    const days = await read(t, ['2025-04-03'], { timeZone: 'Asia/Tokyo' })
    assert.deepEqual(getDates(days), ['2025-04-02', '2025-04-03'])
  })

  it('returns a proof that others can verify', async (t) => {
    const [day = assert.fail('there is a day')] = await read(t, ['2025-04-03T12:00Z'])
    const listed = JSON.parse(day.proof ?? '') as ListedDay & { readonly signed: SignedRecord }
    const { record, signers } = parseSignedRecord(testCurve, listed.signed, 'test-network')
    assert.deepEqual([...signers].toSorted(), [alice, bob, carol].map(({ address }) => address).toSorted())
    const proven = await verifyDay(verifyRecordInclusion(record, listed), listed, { pair: 'ETH-USD' })
    assert.deepEqual(
      proven.map(({ id }) => id),
      day.prices.map(({ id }) => id),
    )
  })

  it('returns the signatures of prices whose day is not signed', async (t) => {
    const [today = assert.fail('there is a day')] = await read(t, [new Date(NOW - 2 * INTERVAL_MS)])
    assert.deepEqual([today.proof, today.error, today.until], [undefined, undefined, today.end])
    assert.deepEqual(
      today.prices.map(({ signatures }) => signatures.length),
      [3, 3, 3, 3, 3],
    )
  })

  it('reports a day that cannot be read, and still returns the others', async (t) => {
    const corrupt = new Map(files)
    corrupt.delete('v1/days/ETH-USD/2025-04-03.json')
    const days = await read(t, ['2025-04-02', '2025-04-03', '2025-04-04'], { node: { files: corrupt } })
    assert.deepEqual(
      days.map(({ prices, until, end, error }) => [prices.length, until.getTime() === end.getTime(), error?.name]),
      [
        [144, true, undefined],
        [0, false, 'PriceError'],
        [144, true, undefined],
      ],
    )
    assert.match(days[1]?.error?.message ?? '', /2025-04-03/)
  })

  it('reports up to when prices exist if the nodes are behind or an archive ends', async (t) => {
    const [, today] = await read(t, [new Date(END + 1)], { now: END + DAY_MS / 2 })
    assert.deepEqual(
      [today?.prices.length, today?.until, today?.error?.code],
      [5, new Date(END + 5 * INTERVAL_MS), 'too-old'],
    )
    t.mock.reset()
    t.mock.timers.reset()
    const [last, missing] = await read(t, [new Date(END + 1)], { node: { files } })
    assert.deepEqual([last?.error, missing?.until, missing?.error?.code], [undefined, new Date(END), 'too-old'])
  })

  it('rejects invalid options and times', async (t) => {
    await assert.rejects(read(t, ['2025-02-30']), { code: 'options' })
  })
})
