import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { PriceRow } from '../../../../src/core/consensus/price-rows.ts'
import { TableWriter } from '../../../../src/core/write/table-writer.ts'
import { LATE_CHANGE_MESSAGE, skipInvalidRows } from '../../../../src/core/write/valid-rows.ts'
import { createRowRules, createSettingsByRound } from '../../../../src/protocol/trust/round-rules.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { ScriptedTable } from '../../../helpers/core/test-writer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { type TestSigner, alice, bob, carol, dave, statement } from '../../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { NO_VERSION_CHECK } from '../../../helpers/no-guards.ts'

const FIRST = firstVersion([alice, bob, carol, dave].map((signer) => [signer, '']))
const WITHOUT_DAVE = nextVersion(
  FIRST,
  { members: FIRST.version.members.filter(({ signer }) => signer !== dave.address), firstRound: 10 },
  [],
)

function createRow(proposer: TestSigner, ...coSigners: readonly TestSigner[]): PriceRow {
  return {
    attestation: attestFake(statement({ proposer: proposer.address }), proposer, ...coSigners),
    lastSignedAtMs: 0,
  }
}

/** Starts a writer that knows only the first version. */
function startWriter() {
  const chain = [FIRST]
  const settings = createSettingsByRound({ chain: () => chain })
  const written: PriceRow[] = []
  const database = new ScriptedTable()
  const components = { clock: new ManualClock(), logger: new RecordingLogger(), counters: new RecordingCounters() }
  const table = skipInvalidRows(
    { ...components, rowRules: createRowRules(settings, () => true) },
    {
      write(rows) {
        written.push(...rows)
        return database.write(rows)
      },
      readContents: (rounds) => database.readContents(rounds),
      readUndisputedPrices: async () => [],
      findLastFinalRound: async () => undefined,
    },
  )
  const writer = new TableWriter({
    ...NO_VERSION_CHECK,
    ...components,
    random: () => 0,
    settings,
    table,
    onFatal: assert.fail,
  })
  writer.start()
  return { ...components, chain, database, written, writer }
}

describe('a writer that learns of a change late', () => {
  it('judges the rows again that were waiting for the database', async () => {
    const { clock, logger, chain, database, written, writer } = startWriter()
    database.failure = new Error('connection refused')
    for (const row of [
      createRow(alice, bob, carol, dave),
      createRow(bob, carol, dave),
      createRow(dave, alice, bob, carol),
    ]) {
      writer.enqueue(row)
    }
    await clock.advance(10_000)
    chain.push(WITHOUT_DAVE)
    database.failure = undefined
    await clock.advance(60_000)

    assert.deepEqual(written, [createRow(alice, bob, carol)])
    assert.equal(writer.getFirstUnwrittenRound(), Infinity)
    assert.equal(logger.lines.find(({ message }) => message === LATE_CHANGE_MESSAGE)?.facts['rows'], 2)
  })

  it('keeps a valid copy in the queue if an invalid copy of the row arrives from a peer', async () => {
    const { clock, chain, written, writer } = startWriter()
    chain.push(WITHOUT_DAVE)
    writer.enqueue(createRow(alice, bob, carol))
    assert.equal((await writer.write([createRow(alice, bob, dave)])).size, 0)
    await clock.advance(1_000)
    assert.deepEqual(written, [createRow(alice, bob, carol)])
  })

  it('writes a row that a signed day lists', async () => {
    const { chain, written, writer } = startWriter()
    chain.push(WITHOUT_DAVE)
    const row = { ...createRow(alice, bob, dave), isInSignedDay: true }
    await writer.write([row])
    assert.deepEqual(written, [row])
  })
})
