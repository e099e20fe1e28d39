import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MultiNetworkReader } from '../../../../src/db/read/multi-network-reader.ts'
import { POLL_INTERVAL_MS, PriceFollower } from '../../../../src/db/read/price-follower.ts'
import { type Clock, systemClock } from '../../../../src/lib/clock.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { INTERVAL_MS, OBSERVED_AT, price, testSigner } from '../../../helpers/protocol/statements.ts'
import { until } from '../../../helpers/until.ts'

/** The row of the signer with this number in the round with this number, both from 1. */
function createRow(round: number, signer: number, priceText: string) {
  const signers = [testSigner(signer), testSigner(8), testSigner(9)]
  const observedAt = OBSERVED_AT + round * INTERVAL_MS
  return priceRow({ proposer: testSigner(signer).address, price: price(priceText), observedAt }, signers)
}

/** The waits of the follower are shorter than in a real one. */
const quickSleep: Clock['sleep'] = (ms, signal) => systemClock.sleep(ms / 10, signal)

async function createFollower(database: TestDatabase, { sleep = quickSleep } = {}) {
  const reported: string[] = []
  const logger = new RecordingLogger()
  const prices = await MultiNetworkReader.open({ logger }, { url: database.url })
  database.defer(() => prices.close())
  let offsetMs = 0
  const follower = new PriceFollower({
    clock: {
      ...systemClock,
      now: () => ({ ...systemClock.now(), monoMs: systemClock.now().monoMs + offsetMs }),
      async sleep(ms, signal) {
        await sleep(ms, signal)
        offsetMs += ms
      },
    },
    logger,
    prices,
    pollIntervalMs: POLL_INTERVAL_MS.command,
    onRounds(rounds) {
      for (const { round, price: median, proposals } of rounds) {
        const number = round - OBSERVED_AT / INTERVAL_MS
        reported.push(`${number}: ${median.attestation.statement.price / 10n ** 18n} of ${proposals.length}`)
      }
    },
    onReset: (reason) => void reported.push(reason),
  })
  database.defer(async () => follower.stop())
  async function* streamExisting() {
    for await (const { price: median } of prices.streamRounds({ limit: 2 })) yield median.attestation
  }
  const untilReported = (count: number) => until(() => reported.length >= count, `${count} rounds are reported`)
  return { start: () => follower.start(streamExisting()), reported, logger, untilReported }
}

describe('following rounds', () => {
  it('reports the price of a round when its rows are written, and again only when it changes', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    await table.write([createRow(1, 1, '1'), createRow(2, 1, '1'), createRow(3, 1, '1')])
    const { start, reported, untilReported } = await createFollower(database)
    await start()
    assert.deepEqual(reported, ['2: 1 of 1', '3: 1 of 1'])

    await table.write([createRow(4, 1, '1'), createRow(4, 2, '2'), createRow(4, 3, '3')])
    await untilReported(3)
    // The lower one of the two in the middle is the same.
    await table.write([createRow(4, 4, '4')])
    await table.write([createRow(5, 1, '7')])
    await untilReported(4)
    await table.write([createRow(4, 5, '5')])
    await untilReported(5)
    // A second statement of its slot takes a row away.
    await table.write([createRow(4, 3, '30')])
    await untilReported(6)
    assert.deepEqual(reported.slice(2), ['4: 2 of 3', '5: 7 of 1', '4: 3 of 5', '4: 2 of 4'])

    await table.write([createRow(5, 1, '70')])
    await untilReported(7)
    assert.match(reported[6] ?? '', /^round \d+ of ETH-USD in test-network no longer has a price: [^\n]+$/)
  })

  it('does not wait for a pause when rounds arrive back to back', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    let written = 0
    const { start, reported, untilReported } = await createFollower(database, {
      // Whenever it looks, it finds another round.
      async sleep(ms, signal) {
        if (ms > 50) await table.write([createRow(++written, 1, '1')])
        signal?.throwIfAborted()
      },
    })
    await start()
    await untilReported(2)
    assert.deepEqual(reported.slice(0, 2), ['1: 1 of 1', '2: 1 of 1'])
    assert.ok(written < 50, `${written} rounds were written meanwhile`)
  })
})
