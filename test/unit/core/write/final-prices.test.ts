import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { SimulatedDatabase } from '../../../../simulation/database/database.ts'
import {
  type PriceRow,
  type ReadablePriceTable,
  TableUnavailableError,
} from '../../../../src/core/consensus/price-rows.ts'
import { CATCH_UP_MS, watchFinalPrices } from '../../../../src/core/write/final-prices.ts'
import type { HistorySyncComponents } from '../../../../src/p2p/sync/history-session.ts'
import { computeFinalTimeMs } from '../../../../src/protocol/finality.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { SETTINGS, advanceUntilSettled, createTestSync } from '../../../helpers/p2p/test-sync.ts'
import { ALLOWED } from '../../../helpers/core/test-inbox.ts'
import { INTERVAL_MS, OBSERVED_AT, price, statement } from '../../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'

const METRIC = 'gp_final_price_changes_total'
const OBSERVED_EARLIER = OBSERVED_AT - 10 * INTERVAL_MS
const { round } = statement({ observedAt: OBSERVED_EARLIER })
const FINAL_AT_MS = computeFinalTimeMs(round, INTERVAL_MS, SETTINGS.quietPeriodMs)

/** A row that the signer with this index has proposed. */
function createRow(proposerIndex: number, value: string, suppliedBy?: string): PriceRow {
  const proposer = ALLOWED[proposerIndex] ?? assert.fail()
  const coSigners = ALLOWED.filter((signer) => signer !== proposer).slice(0, 2)
  const proposal = statement({ observedAt: OBSERVED_EARLIER, proposer: proposer.address, price: price(value) })
  return {
    attestation: attestFake(proposal, proposer, ...coSigners),
    lastSignedAtMs: 0,
    ...(suppliedBy && { suppliedBy }),
  }
}

function createWatchedTable({
  wallMs = FINAL_AT_MS,
  pairs = SETTINGS.pairs,
  isBehindCursor = undefined as boolean | undefined,
  lastFinalRound = undefined as number | undefined,
  stored = [createRow(0, '3000'), createRow(1, '3004')],
} = {}) {
  const database = new SimulatedDatabase(() => {})
  database.insert(stored, 0)
  const innerTable: ReadablePriceTable = {
    readContents: async (rounds) => database.readContents(rounds),
    readUndisputedPrices: async (rounds) => database.readUndisputedPrices(rounds),
    findLastFinalRound: async () => lastFinalRound,
    async write(rows) {
      const inserted = database.insert(rows, 0)
      database.insertEquivocations(
        rows.filter(({ attestation }) => !database.contains(attestation.id)),
        0,
      )
      const getKind = (id: StatementId) => {
        if (inserted.includes(id)) return 'written'
        return database.rows.has(id) ? 'present' : 'slot-taken'
      }
      return new Map(rows.map(({ attestation: { id } }) => [id, { kind: getKind(id) }]))
    },
  }
  const components = {
    clock: new ManualClock({ wallMs }),
    logger: new RecordingLogger(),
    counters: new RecordingCounters(),
    settings: createFixedSettings({ ...SETTINGS, pairs }),
    formatPeer: (peerId: string) => `<${peerId}>`,
    mayBeFinal: () => isBehindCursor,
  }
  return { ...components, database, innerTable, table: watchFinalPrices(components, innerTable) }
}

describe('watchFinalPrices', () => {
  test('reports a row from history sync that changes a final price, with the peer and both prices', async () => {
    const { table, logger, counters } = createWatchedTable()
    const [node, liar] = [createTestSync(), createTestSync()]
    // The median of two prices is the lower one, so it takes a higher third price to move it.
    await liar.table.write([createRow(2, '3008')])
    node.streams.connect('liar', (request) => liar.respond(request))
    const history = node.openHistory({ table: table as HistorySyncComponents['table'] })
    await advanceUntilSettled(history.sync(node.peer('liar')), node)

    const [warning = assert.fail(), ...others] = logger.lines
    assert.deepEqual(
      [warning.level, warning.facts['peer'], warning.facts['round'], others],
      ['warn', 'liar', round, []],
    )
    assert.match(warning.message, /3000 .*3004.*<liar>/)
    assert.equal(counters.count(METRIC, { pair: 'ETH-USD', origin: 'peer' }), 1)
  })

  test("reports a late row of the node's own", async () => {
    const { table, counters } = createWatchedTable()
    await table.write([createRow(2, '3008')])
    assert.equal(counters.count(METRIC, { pair: 'ETH-USD', origin: 'local' }), 1)
  })

  test('reports a late dispute that leaves a final round without a price', async () => {
    const { table, counters } = createWatchedTable({ stored: [createRow(0, '3000')] })
    await table.write([createRow(0, '3001', 'liar')])
    assert.equal(counters.count(METRIC, { pair: 'ETH-USD', origin: 'peer' }), 1)
  })

  test('reports a dispute in a round that has become final early', async () => {
    const { table, counters } = createWatchedTable({ wallMs: FINAL_AT_MS - 1, isBehindCursor: true })
    await table.write([createRow(0, '3001', 'liar')])
    assert.equal(counters.count(METRIC, { pair: 'ETH-USD', origin: 'peer' }), 1)
  })

  test('reads the cursor if the node has just started, whether or not the deadline has passed', async () => {
    const cases = [
      { wallMs: FINAL_AT_MS, lastFinalRound: round - 1, changes: 0 },
      { wallMs: FINAL_AT_MS, lastFinalRound: round, changes: 1 },
      { wallMs: FINAL_AT_MS - 1, lastFinalRound: round, changes: 1 },
    ]
    for (const { changes, ...options } of cases) {
      const { table, counters, logger } = createWatchedTable(options)
      await table.write([createRow(2, '3008', 'peer')])
      assert.deepEqual(
        [counters.count(METRIC, { pair: 'ETH-USD', origin: 'peer' }), logger.lines.length],
        [changes, changes],
      )
    }
  })

  test('ignores a change before the round is final', async () => {
    const { table, logger } = createWatchedTable({ wallMs: FINAL_AT_MS - 1 })
    await table.write([createRow(2, '3008')])
    assert.deepEqual(logger.lines, [])
  })

  test('ignores a change after the deadline while the cursor waits for the node to catch up', async () => {
    const { table, logger } = createWatchedTable({ isBehindCursor: false })
    await table.write([createRow(2, '3008')])
    assert.deepEqual(logger.lines, [])
  })

  test('warns about the first price of a round that the cursor has skipped', async () => {
    const { table, logger } = createWatchedTable({ isBehindCursor: true, stored: [] })
    await table.write([createRow(0, '3004', 'peer')])
    assert.deepEqual(
      logger.lines.map(({ level, facts }) => [level, facts['round']]),
      [['warn', round]],
    )
  })

  test('ignores late rows that leave the price unchanged', async () => {
    const { table, logger } = createWatchedTable()
    await table.write([createRow(2, '2990', 'peer'), createRow(0, '3000', 'peer')])
    assert.deepEqual(logger.lines, [])
  })

  test('ignores the rows with which a node fills a gap, but not a row that follows much later', async () => {
    const { table, logger, clock } = createWatchedTable({ stored: [] })
    await table.write([createRow(0, '3004', 'peer')])
    await table.write([createRow(1, '3000', 'peer')])
    assert.deepEqual(logger.lines, [])

    await clock.advance(CATCH_UP_MS)
    await table.write([createRow(2, '3008', 'liar')])
    assert.equal(logger.at('warn').length, 1)
  })

  test('allows more time for filling a gap in a large day', async () => {
    const pairs = Array.from({ length: 64 }, (_, index) => `ETH-Q${index}`)
    const { table, logger, clock } = createWatchedTable({ stored: [], pairs })
    await table.write([createRow(0, '3004', 'peer')])
    await clock.advance(CATCH_UP_MS)
    await table.write([createRow(1, '3000', 'peer')])
    assert.deepEqual(logger.lines, [])
  })

  test('writes the rows and warns if it cannot read the prices', async () => {
    const { table, innerTable, database, logger } = createWatchedTable()
    const error = new TableUnavailableError('no-permission', 'denied')
    innerTable.readUndisputedPrices = () => Promise.reject(error)
    await table.write([createRow(2, '3008')])
    assert.equal(database.rows.size, 3)
    assert.deepEqual(
      logger.lines.map(({ level, facts }) => [level, facts]),
      [['warn', { error }]],
    )
  })
})
